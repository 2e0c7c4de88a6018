using System.Collections.Immutable;
using System.Text.Json.Serialization;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Validation;

namespace Kcore.Daemon.Accounts;

/// <summary>Each role includes the ones before it. The numbers are stored.</summary>
internal enum Role
{
    Viewer = 1,
    Operator = 2,
    Admin = 3,
}

/// <summary>A user or a token. The names of all properties in this file are stored.</summary>
/// <param name="Vms">Patterns in lower case. Null means all VMs.</param>
/// <param name="TokenHash">Null for a user.</param>
/// <param name="Links">The first and the latest login links of a user, oldest first. For a token, see <see cref="BoundTo"/>.</param>
internal sealed record Account(
    string Name, Role Role, ImmutableArray<string>? Vms, DateTimeOffset? ExpiresAt, string? TokenHash, ImmutableArray<LoginLink> Links)
{
    /// <summary>The name is part of the name of a setting, which has at most 63 bytes.</summary>
    public const int NameMax = 48;

    /// <summary>A further link ends the login of the oldest link.</summary>
    public const int LinksMax = 8;

    private const int PatternsMax = 16, DaysMax = 3650, NoSlot = -1;

    /// <summary>
    /// The second factor of a user.
    /// </summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public TotpSecret? Totp { get; init; }

    /// <summary>Returns an account without secrets.</summary>
    /// <exception cref="RefusedException">InvalidArgument.</exception>
    public static Account Of(CreateAccountRequest request, bool isUser, DateTimeOffset now)
    {
        string name = isUser ? UserName.CheckNew(request.Name) : ObjectName.CheckNew(request.Name, "token");
        return name.Length > NameMax
            ? throw Invalid($"the name is longer than {NameMax} characters")
            : new Account(name, RoleOf(request.Role), null, EndOf(request.ExpiresAfterSeconds, now), null, []).With(null, request.Vms);
    }

    /// <exception cref="RefusedException">InvalidArgument.</exception>
    public static DateTimeOffset? EndOf(long? seconds, DateTimeOffset now) => seconds switch
    {
        null => null,
        < 1 or > DaysMax * 86_400L => throw Invalid($"the access must end after 1 second to {DaysMax} days"),
        _ => now.AddSeconds(seconds.Value),
    };

    public static string NameOf(Role role) => role.ToString().ToLowerInvariant();

    /// <summary>
    /// Tells a user from an earlier one with the same name. It is the hash of the first link, because released nodes refuse an account with further members.
    /// </summary>
    public string? Identity() => Links is [var first, ..] ? first.Hash : null;

    /// <summary>
    /// Gives a token the <see cref="Identity"/> of its user, as a link that has expired. So no merge can separate the two, and released
    /// nodes still read the token.
    /// </summary>
    /// <param name="user">Null if the token belongs to no user.</param>
    public Account BoundTo(Account? user) => this with
    {
        Links = user?.Identity() is { } identity ? [new LoginLink(NoSlot, identity, DateTimeOffset.UnixEpoch, "")] : [],
    };

    /// <summary>Returns a token with only those of its rights that a user has too.</summary>
    public Account WithinRightsOf(Account user) => this with { Role = Role < user.Role ? Role : user.Role, Vms = Common(Vms, user.Vms) };

    /// <summary>
    /// Adds a link, and lets the others expire, so that older nodes refuse them too. The first one stays as the <see cref="Identity"/>,
    /// also when it loses its slot.
    /// </summary>
    public Account WithLink(string hash, DateTimeOffset expiresAt, string node)
    {
        var link = new LoginLink(Links is [.., var latest] ? (latest.Slot + 1) % LinksMax : 0, hash, expiresAt, node);
        ImmutableArray<LoginLink> ended = [.. Links.Select(former => former with { ExpiresAt = DateTimeOffset.UnixEpoch })];
        return this with
        {
            Links = ended.Length < LinksMax ? ended.Add(link) : [ended[0] with { Slot = NoSlot }, .. ended.TakeLast(LinksMax - 1), link],
        };
    }

    /// <summary>Changes the rights that are not null.</summary>
    /// <exception cref="RefusedException">InvalidArgument.</exception>
    public Account With(string? role, ImmutableArray<string>? vms)
    {
        Role wanted = role is null ? Role : RoleOf(role);
        ImmutableArray<string>? patterns = vms is { } given ? PatternsOf(given) : wanted == Role.Admin ? null : Vms;
        return wanted == Role.Admin && patterns is not null
            ? throw Invalid("an admin cannot be limited to some VMs, because an admin controls the hosts")
            : this with { Role = wanted, Vms = patterns };
    }

    /// <summary>Equal rights have equal texts.</summary>
    public string Rights() => Vms switch
    {
        null => NameOf(Role),
        [] => $"{NameOf(Role)} of no VM",
        { } vms => $"{NameOf(Role)} of the VMs {string.Join(", ", vms)}",
    };

    /// <summary>Returns the earlier one of a time and the end of the account.</summary>
    public DateTimeOffset Within(DateTimeOffset end) => ExpiresAt is { } last && last < end ? last : end;

    public bool Covers(string? vm) => Vms is not { } patterns || (vm is not null && patterns.Any(p => GuestPattern.Matches(p, vm)));

    public AccountInfo Describe() => new(Name, NameOf(Role), Vms, ExpiresAt);

    /// <summary>Two patterns either match no common name, or one of them includes the other.</summary>
    private static ImmutableArray<string>? Common(ImmutableArray<string>? one, ImmutableArray<string>? other)
    {
        if (one is not { } first || other is not { } second)
        {
            return one ?? other;
        }

        return [.. Included(first, second).Union(Included(second, first), StringComparer.Ordinal).Order(StringComparer.Ordinal)];

        static IEnumerable<string> Included(ImmutableArray<string> patterns, ImmutableArray<string> wider) =>
            patterns.Where(pattern => wider.Any(wide => GuestPattern.Matches(wide, pattern)));
    }

    private static Role RoleOf(string? text) => text?.Trim().ToLowerInvariant() switch
    {
        "viewer" => Role.Viewer,
        "operator" => Role.Operator,
        "admin" => Role.Admin,
        null => throw Invalid("role is required, and is viewer, operator or admin"),
        _ => throw Invalid($"the role is viewer, operator or admin, and not '{text}'"),
    };

    private static ImmutableArray<string>? PatternsOf(ImmutableArray<string> given)
    {
        ImmutableArray<string> patterns = [.. given.Select(p => p.Trim().ToLowerInvariant()).Distinct(StringComparer.Ordinal).Order(StringComparer.Ordinal)];
        return patterns.Length is 0 or > PatternsMax ? throw Invalid($"vms needs 1 to {PatternsMax} patterns")
            : patterns is ["*"] ? null
            : patterns.FirstOrDefault(p => !ObjectName.IsValid(p is [.., GuestPattern.Wildcard] ? p[..^1] : p)) is { } wrong
                ? throw Invalid($"'{wrong}' is neither the name of a VM, nor the beginning of one followed by *")
            : patterns;
    }

    private static RefusedException Invalid(string message) =>
        Errors.Invalid(message, Remedy.Declare("kctl create user --help"));
}

/// <param name="Slot">Selects the setting with the <see cref="LoginSession"/>. Slots are reused, so that the catalog does not grow.</param>
/// <param name="Node">The id of the node that redeems the link while it is alive.</param>
internal sealed record LoginLink(int Slot, string Hash, DateTimeOffset ExpiresAt, string Node);

/// <summary>A link that was used. It is stored apart from its user, so that a login on a node with a stale catalog cannot undo a deletion.</summary>
/// <param name="TokenHash">Null after the logout, and if a new password has ended the link.</param>
internal sealed record LoginSession(string LinkHash, string? TokenHash, DateTimeOffset ExpiresAt);

/// <summary>The password of a user. Like a login, it is stored apart from its user.</summary>
/// <param name="User">The <see cref="Account.Identity"/>.</param>
/// <param name="SetBy">The token hash of the login that has set the password. Only this login outlasts the change.</param>
internal sealed record UserPassword(string User, PasswordHash Hash, string SetBy);

/// <summary>A login with a password.</summary>
/// <param name="Salt">That of the password, so that a new password ends the login.</param>
internal sealed record PasswordLogin(string Salt, string TokenHash, DateTimeOffset ExpiresAt);

/// <summary>A later end of a login. It is stored apart from the login, so that a use on a node with a stale catalog cannot undo a logout.</summary>
internal sealed record LoginExtension(string TokenHash, DateTimeOffset ExpiresAt);

/// <summary>When and where a login began. It is stored apart from the login, because older nodes refuse further members.</summary>
internal sealed record LoginOrigin(string TokenHash, DateTimeOffset StartedAt, string Address);

/// <summary>The latest codes that a user has used.</summary>
/// <param name="Secret">The <see cref="TotpSecret.Id"/>.</param>
/// <param name="Steps">A list instead of the highest step, which would block all logins after a clock was ahead.</param>
internal sealed record UsedCodes(string Secret, ImmutableArray<long> Steps);

/// <summary>Tells another node that a user has entered a code.</summary>
/// <param name="Step">Null if the code is wrong.</param>
internal sealed record CodeAttempt(string User, long? Step);

/// <summary>Who has created a token. It is stored apart from the token, because older nodes refuse an account with more members.</summary>
/// <param name="TokenHash">Tells the token from a later one with the same name, which an older node may create.</param>
/// <param name="CreatedBy">See <see cref="AccountInfo.CreatedBy"/>.</param>
/// <param name="User">See <see cref="AccountInfo.User"/>. Null after <c>--keep-tokens</c>.</param>
internal sealed record TokenOrigin(string TokenHash, string CreatedBy, string? User);

/// <summary>Unknown members are refused, because they may be limits that a newer version has added.</summary>
[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase,
    UnmappedMemberHandling = JsonUnmappedMemberHandling.Disallow,
    RespectNullableAnnotations = true,
    RespectRequiredConstructorParameters = true)]
[JsonSerializable(typeof(Account))]
[JsonSerializable(typeof(LoginSession))]
[JsonSerializable(typeof(UserPassword))]
[JsonSerializable(typeof(PasswordLogin))]
[JsonSerializable(typeof(LoginExtension))]
[JsonSerializable(typeof(LoginOrigin))]
[JsonSerializable(typeof(UsedCodes))]
[JsonSerializable(typeof(CodeAttempt))]
[JsonSerializable(typeof(bool))]
[JsonSerializable(typeof(TokenOrigin))]
internal sealed partial class AccountJson : JsonSerializerContext;

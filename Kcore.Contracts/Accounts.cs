using System.Collections.Immutable;
using System.Text.Json.Serialization;

namespace Kcore.Contracts;

/// <summary>Request of <c>kctl create user</c> and <c>kctl create token</c>. For an existing user, it creates another login link.</summary>
public sealed record CreateAccountRequest
{
    /// <summary>Unique among users and tokens, without regard to case. Only that of a user may have dots and <c>@</c>.</summary>
    public required string Name { get; init; }

    /// <summary><c>viewer</c>, <c>operator</c> or <c>admin</c>. Required unless the user exists.</summary>
    public string? Role { get; init; }

    /// <summary>Names of VMs, which can end with <c>*</c>. Null means all VMs.</summary>
    public ImmutableArray<string>? Vms { get; init; }

    /// <summary>Null means 90 days for a token, and never for a user.</summary>
    public long? ExpiresAfterSeconds { get; init; }
}

/// <summary>Request of <c>kctl set user</c>. Null means no change.</summary>
public sealed record SetUserRequest
{
    /// <summary><c>viewer</c>, <c>operator</c> or <c>admin</c>. An admin gets all VMs.</summary>
    public string? Role { get; init; }

    /// <summary>Names of VMs, which can end with <c>*</c>. A single <c>*</c> means all VMs.</summary>
    public ImmutableArray<string>? Vms { get; init; }

    /// <summary>From now on. 0 means never.</summary>
    public long? ExpiresAfterSeconds { get; init; }

    /// <summary>Removes the second factor.</summary>
    public bool? ResetTotp { get; init; }
}

/// <summary>A user or a token, without its secrets. The rights and the end of a token are those that its user leaves it now.</summary>
/// <param name="Vms">Null means all VMs. Empty if a token has no VM in common with its user.</param>
/// <param name="ExpiresAt">The beginning of 1970 for a token whose user was deleted.</param>
public sealed record AccountInfo(string Name, string Role, ImmutableArray<string>? Vms, DateTimeOffset? ExpiresAt)
{
    /// <summary>The ids of the operations that the caller may use. Only <c>whoami</c> has them.</summary>
    public ImmutableArray<string>? Operations { get; init; }

    /// <summary>Whether a user has set a password. Null for a token.</summary>
    public bool? HasPassword { get; init; }

    /// <summary>Whether a user has a second factor. Null for a token.</summary>
    public bool? HasTotp { get; init; }

    /// <summary>Whether this login may set the password without the current one. Only <c>whoami</c> has it, for a user.</summary>
    public bool? MayResetPassword { get; init; }

    /// <summary>True if this login can do nothing else until its user has a second factor. Only <c>whoami</c> has it.</summary>
    public bool? MustAddTotp { get; init; }

    /// <summary>The creator of a token: a user, a token, or a Unix user such as <c>root@node-a</c>. Null if it is not known.</summary>
    public string? CreatedBy { get; init; }

    /// <summary>The user who has created a token, directly or with other tokens. Null if the token belongs to no user.</summary>
    public string? User { get; init; }
}

/// <summary>The only answer that contains the secret of a user or token.</summary>
/// <param name="Verb"><c>created</c>, or <c>updated</c> if an existing user got another link.</param>
/// <param name="Link">For a user: the address of the login page, with a code that works once.</param>
/// <param name="ExpiresAt">The end of the link or the token.</param>
public sealed record AccountReceipt(string Verb, string Name, string? Link, string? Token, DateTimeOffset ExpiresAt);

/// <summary>Has either a code, or a name and a password.</summary>
/// <param name="Code">The part of a login link after <c>#</c>.</param>
/// <param name="Password">In the Unicode normalization form NFKC.</param>
/// <param name="Totp">The six digits of the second factor, if the user has one.</param>
public sealed record LoginRequest(string? Code = null, string? Name = null, string? Password = null, string? Totp = null);

/// <summary>A valid login of a user.</summary>
/// <param name="Method"><c>password</c> or <c>link</c>.</param>
/// <param name="IsCurrent">Whether the request has come with this login.</param>
/// <param name="StartedAt">Null if an older version has accepted the login.</param>
/// <param name="Address">The address from which the user has logged in. Null like <paramref name="StartedAt"/>.</param>
public sealed record LoginInfo(
    string Id, string User, string Method, DateTimeOffset ExpiresAt, bool IsCurrent, DateTimeOffset? StartedAt, string? Address);

/// <summary>A secret for an authenticator app. It has no effect until a code confirms it.</summary>
/// <param name="Secret">32 characters of Base32.</param>
/// <param name="Link">The <c>otpauth:</c> URI for a QR code.</param>
public sealed record TotpOffer(string Secret, string Link);

/// <param name="Password">The password of the caller.</param>
/// <param name="Totp">The present code of the secret that is added or removed.</param>
/// <param name="Secret">That of a <see cref="TotpOffer"/>. Null removes the second factor.</param>
public sealed record SetTotpRequest([property: JsonRequired] string Password, [property: JsonRequired] string Totp, string? Secret = null);

/// <param name="Password">10 to 128 characters, in the Unicode normalization form NFKC.</param>
/// <param name="CurrentPassword">A login that came from a link may omit it once.</param>
public sealed record SetPasswordRequest([property: JsonRequired] string Password, string? CurrentPassword = null);

/// <param name="Token">For the header <c>Authorization: Bearer TOKEN</c>.</param>
public sealed record LoginReply(string Token, DateTimeOffset ExpiresAt);

/// <summary>Gives a token another end.</summary>
public sealed record RenewTokenRequest
{
    /// <summary>From now on. Null means 90 days.</summary>
    public long? ExpiresAfterSeconds { get; init; }
}

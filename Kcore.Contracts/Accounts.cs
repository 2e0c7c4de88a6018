using System.Collections.Immutable;

namespace Kcore.Contracts;

/// <summary>Request of <c>kctl create user</c> and <c>kctl create token</c>. For an existing user, it creates another login link.</summary>
public sealed record CreateAccountRequest
{
    /// <summary>Unique among users and tokens, without regard to case.</summary>
    public required string Name { get; init; }

    /// <summary><c>viewer</c>, <c>operator</c> or <c>admin</c>. Required unless the user exists.</summary>
    public string? Role { get; init; }

    /// <summary>Names of VMs, which can end with <c>*</c>. Null means all VMs.</summary>
    public ImmutableArray<string>? Vms { get; init; }

    /// <summary>Null means 90 days for a token, and never for a user.</summary>
    public long? ExpiresAfterSeconds { get; init; }
}

/// <summary>A user or a token, without its secrets.</summary>
/// <param name="Vms">Null means all VMs.</param>
public sealed record AccountInfo(string Name, string Role, ImmutableArray<string>? Vms, DateTimeOffset? ExpiresAt)
{
    /// <summary>The ids of the operations that the caller may use. Only <c>whoami</c> has them.</summary>
    public ImmutableArray<string>? Operations { get; init; }

    /// <summary>Whether a user has set a password. Null for a token.</summary>
    public bool? HasPassword { get; init; }

    /// <summary>Whether this login may set the password without the current one. Only <c>whoami</c> has it, for a user.</summary>
    public bool? MayResetPassword { get; init; }

    /// <summary>The creator of a token: a user, a token, or a Unix user such as <c>root@node-a</c>. Null if it is not known.</summary>
    public string? CreatedBy { get; init; }

    /// <summary>The user who has created a token, directly or with other tokens. Null if there is none.</summary>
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
public sealed record LoginRequest(string? Code = null, string? Name = null, string? Password = null);

/// <param name="Password">10 to 128 characters, in the Unicode normalization form NFKC.</param>
/// <param name="CurrentPassword">A login that came from a link may omit it once.</param>
public sealed record SetPasswordRequest(string Password, string? CurrentPassword = null);

/// <param name="Token">For the header <c>Authorization: Bearer TOKEN</c>.</param>
public sealed record LoginReply(string Token, DateTimeOffset ExpiresAt);

/// <summary>Gives a token another end.</summary>
public sealed record RenewTokenRequest
{
    /// <summary>From now on. Null means 90 days.</summary>
    public long? ExpiresAfterSeconds { get; init; }
}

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
public sealed record AccountInfo(string Name, string Role, ImmutableArray<string>? Vms, DateTimeOffset? ExpiresAt);

/// <summary>The only answer that contains the secret of a user or token.</summary>
/// <param name="Verb"><c>created</c>, or <c>updated</c> if an existing user got another link.</param>
/// <param name="Link">For a user: the address of the login page, with a code that works once.</param>
/// <param name="ExpiresAt">The end of the link or the token.</param>
public sealed record AccountReceipt(string Verb, string Name, string? Link, string? Token, DateTimeOffset ExpiresAt);

/// <param name="Code">The part of a login link after <c>#</c>.</param>
public sealed record LoginRequest(string Code);

/// <param name="Token">For the header <c>Authorization: Bearer TOKEN</c>.</param>
public sealed record LoginReply(string Token, DateTimeOffset ExpiresAt);

/// <summary>Gives a token another end.</summary>
public sealed record RenewTokenRequest
{
    /// <summary>From now on. Null means 90 days.</summary>
    public long? ExpiresAfterSeconds { get; init; }
}

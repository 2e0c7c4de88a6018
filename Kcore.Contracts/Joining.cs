using System.Collections.Immutable;

namespace Kcore.Contracts;

/// <param name="Token">One line that starts with <c>kcore2-</c>. Keep it secret, because its holder gets the cluster key.</param>
public sealed record JoinTokenReply(string Token)
{
    /// <summary>Names the invitation in lists and events. Null from version 0.4.0.</summary>
    public string? Id { get; init; }

    /// <summary>Null from version 0.4.0.</summary>
    public DateTimeOffset? ExpiresAt { get; init; }
}

/// <summary>A token with which hosts can join, without its secret.</summary>
/// <param name="State">
/// <c>open</c>, <c>used</c>, <c>expired</c>, <c>revoked</c>, or <c>outdated</c> after a removal or a change of the cluster key.
/// </param>
/// <param name="Node">The node that has printed the token. It must run while a host uses the token.</param>
/// <param name="UsedBy">The names of the hosts that have got the cluster key with it.</param>
public sealed record InvitationInfo(
    string Id, string State, string Node, DateTimeOffset CreatedAt, DateTimeOffset ExpiresAt, ImmutableArray<string> UsedBy)
{
    public const string Open = "open";

    /// <summary>Null if any number of hosts may use it.</summary>
    public int? UsesMax { get; init; }
}

/// <summary>Moves this node to the cluster that issued the token.</summary>
public sealed record JoinClusterRequest
{
    public string? Token { get; init; }
}

/// <summary>Why a node cannot join. It keeps asking, and joins when the cause is gone.</summary>
/// <param name="Reason">
/// <c>name-taken</c>, <c>version-too-old</c>, <c>behind-nat</c>, <c>unreachable</c>, <c>member-behind-nat</c>, <c>member-unreachable</c>,
/// <c>needs-mesh</c>, or <c>other</c> for a cause that may end by itself. After <c>token-expired</c>, <c>token-revoked</c>,
/// <c>token-used-up</c>, <c>token-outdated</c> and <c>token-unknown</c>, the node stops asking, and needs a new token.
/// </param>
/// <param name="Text">The cause and its solution.</param>
/// <param name="Member">The name of the member that was asked.</param>
/// <param name="At">The time of the attempt.</param>
public sealed record JoinRefusalInfo(string Reason, string Text, string Member, DateTimeOffset At)
{
    /// <summary>The advertised address of the node or the member that cannot be used. Null if the reason is not an address.</summary>
    public string? Advertised { get; init; }

    /// <summary>The address under which NAT shows that host to the other one. Null without NAT.</summary>
    public string? Translated { get; init; }
}

/// <summary>The values of <see cref="JoinRefusalInfo.Reason"/>.</summary>
public static class JoinReasons
{
    public const string Other = "other", NameTaken = "name-taken", VersionTooOld = "version-too-old";
    public const string BehindNat = "behind-nat", Unreachable = "unreachable";
    public const string MemberBehindNat = "member-behind-nat", MemberUnreachable = "member-unreachable";
    public const string NeedsMesh = "needs-mesh";
    public const string TokenExpired = "token-expired", TokenRevoked = "token-revoked", TokenUsedUp = "token-used-up";
    public const string TokenOutdated = "token-outdated", TokenUnknown = "token-unknown";

    public static bool EndsToken(string reason) => reason is TokenExpired or TokenRevoked or TokenUsedUp or TokenOutdated or TokenUnknown;
}

/// <summary>A node that announces itself on the LAN. The announcement is not authenticated, so treat the values as hints.</summary>
/// <param name="Fingerprint">Fingerprint of the key with which the node encrypts.</param>
/// <param name="SharesKey">True if the serving node holds the announced key as well.</param>
/// <param name="ClusterId">Null if the node belongs to no cluster.</param>
/// <param name="Heard">Time of the last announcement.</param>
public sealed record LanNeighbour(
    string Id, ImmutableArray<string> Addresses, int GossipPort, string Fingerprint, bool SharesKey, string? ClusterId, bool SameCluster, DateTimeOffset Heard);

using System.Collections.Immutable;

namespace Kcore.Contracts;

/// <param name="Token">One line that starts with <c>kcore1-</c>. It contains the cluster key and must be kept secret.</param>
public sealed record JoinTokenReply(string Token);

/// <summary>Moves this node to the cluster that issued the token.</summary>
public sealed record JoinClusterRequest
{
    public string? Token { get; init; }
}

/// <summary>Why a node cannot join. It keeps asking, and joins when the cause is gone.</summary>
/// <param name="Reason">
/// <c>name-taken</c>, <c>version-too-old</c>, <c>behind-nat</c>, <c>unreachable</c>, <c>member-behind-nat</c>, <c>member-unreachable</c>,
/// <c>needs-mesh</c>, or <c>other</c> for a cause that may end by itself.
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
}

/// <summary>A node that announces itself on the LAN. The announcement is not authenticated, so treat the values as hints.</summary>
/// <param name="Fingerprint">Fingerprint of the key with which the node encrypts.</param>
/// <param name="SharesKey">True if the serving node holds the announced key as well.</param>
/// <param name="ClusterId">Null if the node belongs to no cluster.</param>
/// <param name="Heard">Time of the last announcement.</param>
public sealed record LanNeighbour(
    string Id, ImmutableArray<string> Addresses, int GossipPort, string Fingerprint, bool SharesKey, string? ClusterId, bool SameCluster, DateTimeOffset Heard);

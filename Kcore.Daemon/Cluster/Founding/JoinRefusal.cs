using System.Net;
using Kcore.Daemon.Cluster.Addressing;

namespace Kcore.Daemon.Cluster.Founding;

/// <summary>The numbers are part of the wire format.</summary>
internal enum RefusalReason
{
    /// <summary>A cause that may end by itself, or one that only a newer member knows.</summary>
    Other = 0,

    NameTaken = 1,

    /// <summary>The new node is older than the last release, or cannot read the Raft log of the cluster.</summary>
    VersionTooOld = 2,

    /// <summary>The connections of the new node arrive from the address of a NAT router.</summary>
    BehindNat = 3,

    /// <summary>The member cannot connect to the advertised address of the new node, and there is no NAT.</summary>
    Unreachable = 4,

    /// <summary>The member answers at the address of a NAT router, but not at its advertised address.</summary>
    MemberBehindNat = 5,

    /// <summary>The member answers at one of its addresses, but not at the advertised one.</summary>
    MemberUnreachable = 6,
}

/// <summary>Why a node cannot join through a member.</summary>
/// <param name="Text">The cause and its solution, for people. At most 512 bytes.</param>
internal sealed record JoinRefusal(RefusalReason Reason, string Text)
{
    private const string UseMesh = "The mesh passes NAT, if the WireGuard port of one host is open (UDP 51820 by default). "
        + "On a member, run: kctl set cluster --mesh on";

    /// <summary>The advertised address that cannot be used. Null if the reason is not an address.</summary>
    public IPAddress? Advertised { get; init; }

    /// <summary>The address under which NAT shows that node to the other one. Null without NAT.</summary>
    public IPAddress? Translated { get; init; }

    /// <summary>Whether the cause lies between the two hosts, so that another member may admit the node.</summary>
    public bool ConcernsPath => Advertised is not null;

    /// <summary>Whether the only evidence is a failed connection, which lost packets or a busy host can cause too.</summary>
    public bool NeedsConfirmation => Reason is RefusalReason.Unreachable or RefusalReason.MemberUnreachable;

    public static JoinRefusal Other(string text) => new(RefusalReason.Other, text);

    /// <summary>Returns null if the version of the new node suffices.</summary>
    /// <param name="logLevel">The feature level that a node needs to read the Raft log.</param>
    public static JoinRefusal? ForVersion(JoinRequest request, int logLevel)
    {
        int needed = Math.Max(FeatureLevel.Oldest, logLevel);
        return request.Software.Level >= needed ? null : new(
            RefusalReason.VersionTooOld,
            $"node {request.Name} runs a version of Kcore that is too old for this cluster "
                + $"(feature level {request.Software.Level}, needed: {needed}); "
                + $"upgrade kcored on {request.Name}, it then joins by itself");
    }

    public static JoinRefusal MemberTooOld(string member) => Other(
        $"member {member} runs a version before 0.4.0, which cannot be in one cluster with this node. Upgrade that cluster to 0.4.0, "
            + "or stop kcored on all its hosts and then install this version. This node then joins by itself");

    public static JoinRefusal BehindNat(string node, IPAddress advertised, IPAddress translated) => new(
        RefusalReason.BehindNat,
        $"node {node} is behind NAT: it advertises {advertised}, but its connection arrives from {translated}. "
            + UseMesh)
    {
        Advertised = advertised,
        Translated = translated,
    };

    /// <param name="source">The address from which the node has connected.</param>
    public static JoinRefusal Unreachable(string node, IPEndPoint advertised, IPAddress source) => new(
        RefusalReason.Unreachable,
        $"the member cannot connect back to node {node} at {advertised}. Allow TCP port {advertised.Port} in the firewalls on the way"
            + (source.Equals(advertised.Address) ? "" : $", or set advertise to {source} on {node}"))
    {
        Advertised = advertised.Address,
    };

    public static JoinRefusal UnreachableInMesh(string node, IPEndPoint advertised) => new(
        RefusalReason.Unreachable,
        $"the member cannot connect back to TCP port {advertised.Port} of node {node} through the mesh. "
            + $"Allow the device {MeshAddresses.Device} in the firewall of {node}")
    {
        Advertised = advertised.Address,
    };

    public static JoinRefusal MemberBehindNat(string member, IPAddress advertised, IPAddress translated) => new(
        RefusalReason.MemberBehindNat,
        $"member {member} is behind NAT: it answers at {translated}, but advertises {advertised}, which this host cannot reach. "
            + UseMesh)
    {
        Advertised = advertised,
        Translated = translated,
    };

    /// <param name="contact">The address at which the member has answered.</param>
    public static JoinRefusal MemberUnreachable(string member, IPEndPoint advertised, IPAddress contact) => new(
        RefusalReason.MemberUnreachable,
        $"member {member} answers at {contact}, but advertises {advertised}, which this host cannot reach. "
            + $"Connect this host to that network, and allow TCP port {advertised.Port} in the firewalls on the way")
    {
        Advertised = advertised.Address,
    };
}

/// <summary>The result of this node's latest attempt to join.</summary>
/// <param name="Member">The name of the member that was asked.</param>
internal sealed record RefusedJoin(JoinRefusal Refusal, string Member, DateTimeOffset At);

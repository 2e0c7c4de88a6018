using System.Collections.Immutable;

namespace Kcore.Contracts;

/// <summary>State of the consensus log, as shown by <c>kctl cluster status</c>: the leader, the voters, and how many more of them may fail.</summary>
public sealed record ClusterReport
{
    /// <summary>The node that answered the request.</summary>
    public required string Node { get; init; }

    public string? ClusterId { get; init; }

    public required uint Epoch { get; init; }

    /// <summary>Null if HTTPS is off.</summary>
    public HttpsInfo? Https { get; init; }

    /// <summary>Null if the cluster has no address of its own.</summary>
    public ClusterAddressInfo? Address { get; init; }

    /// <summary>The further networks between hosts, in the order of preference. Null if there are none.</summary>
    public ImmutableArray<ClusterLink>? Links { get; init; }

    /// <summary>Null if the cluster does not use the mesh, and no change to it has failed.</summary>
    public MeshInfo? Mesh { get; init; }

    /// <summary>True if every user needs a second factor. Null otherwise.</summary>
    public bool? RequiresTotp { get; init; }

    /// <summary>Name of the leader. Null if no leader is known.</summary>
    public string? Leader { get; init; }

    public required ulong Term { get; init; }

    /// <summary>Index of the last log entry that is known to be stored on a majority.</summary>
    public required ulong Commit { get; init; }

    /// <summary>Index of the last log entry that the source has applied.</summary>
    public required ulong Applied { get; init; }

    /// <summary>Index of the last entry in the source's log.</summary>
    public required ulong Last { get; init; }

    /// <summary><c>leader</c> if the numbers come from the leader. <c>local</c> if the leader did not answer and this node reports its own knowledge.</summary>
    public required string Source { get; init; }

    public required bool Quorum { get; init; }

    /// <summary>How many more voters may fail before addresses can no longer be allocated.</summary>
    public required int Margin { get; init; }

    /// <summary>The time at which the quorum was lost. Null while there is a quorum.</summary>
    public DateTimeOffset? Since { get; init; }

    /// <summary>True while the set of voters is being changed.</summary>
    public required bool Changing { get; init; }

    public required ImmutableArray<ClusterMember> Voters { get; init; }

    /// <summary>Nodes that receive the log but do not vote.</summary>
    public required ImmutableArray<ClusterMember> Learners { get; init; }

    /// <summary>Nodes that neither receive the log nor vote.</summary>
    public required ImmutableArray<string> Observers { get; init; }

    /// <summary>The log index at which this node last compared its state with the leader's state. Null before the first comparison.</summary>
    public ulong? StateComparedAt { get; init; }

    /// <summary>
    /// Number of addresses that are not allocated because the cluster was recovered from a copy of its log. That copy may lack the latest allocations. Null if
    /// the cluster was not recovered, if the recovery is finished, or if the serving node has no copy of the log.
    /// </summary>
    public long? HeldBack { get; init; }

    /// <summary>Default encryption of new networks of type <c>vxlan</c>: <c>none</c> or <c>wireguard</c>.</summary>
    public string? DefaultEncryption { get; init; }

    /// <summary>The range from which each node has the address that it uses to route traffic to guests on other nodes.</summary>
    public string? TransitRange { get; init; }

    /// <summary>The size of the largest tunnel packet that nodes send, in bytes. Null if only the MTU of their cards limits it.</summary>
    public int? PathMtu { get; init; }

    /// <summary>
    /// One sentence for each node that runs an older version than others. Features that only the newer version supports stay off until these nodes are
    /// upgraded. Null if there are none.
    /// </summary>
    public ImmutableArray<string>? OlderNodes { get; init; }

    /// <summary>Every known problem of the cluster. If the list is not empty, <c>kctl cluster status</c> exits with code 9.</summary>
    public required ImmutableArray<string> Degraded { get; init; }

    /// <summary>The command that begins or finishes a recovery. Null if none is due.</summary>
    public string? Next { get; init; }
}

/// <summary>A node with a copy of the log. The numbers come from the leader and are null if the leader was not asked.</summary>
/// <param name="Store">Id of the node's log store. A node whose store was erased gets a new id and counts as a new member.</param>
/// <param name="Health">State of the node according to cluster membership: <c>alive</c>, <c>suspect</c>, <c>dead</c>, <c>left</c> or <c>unknown</c>.</param>
/// <param name="Match">The node has durably stored all log entries up to this index.</param>
/// <param name="Lag">Number of log entries that the node lacks.</param>
/// <param name="HeardMilliseconds">Time since the node's last answer.</param>
/// <param name="DurableMilliseconds">Time since the node last showed that its disk keeps up.</param>
/// <param name="State"><c>ok</c>, <c>silent</c>, <c>behind</c> or <c>installing</c> (the node is receiving a snapshot).</param>
public sealed record ClusterMember(
    string Name,
    string NodeId,
    string? Store,
    string Health,
    ulong? Match,
    ulong? Lag,
    long? HeardMilliseconds,
    long? DurableMilliseconds,
    string? State);

/// <summary>How the answering node serves the web page and the API over HTTPS.</summary>
/// <param name="Certificate"><c>cluster</c>, or the path of the user's file. Null if the node does not serve.</param>
/// <param name="Pin">See <see cref="CertificatePin"/>.</param>
/// <param name="Problem">Why the node does not serve, or still uses a former certificate.</param>
public sealed record HttpsInfo(string Address, string? Certificate, string? Pin, string? Problem)
{
    /// <summary>The SHA-256 hash of the certificate, as browsers show it.</summary>
    public string? Fingerprint { get; init; }

    /// <summary>True if this is the certificate that the cluster has stored for all nodes.</summary>
    public bool? IsShared { get; init; }

    /// <summary>The port on which all nodes listen.</summary>
    public int? Port { get; init; }

    /// <summary>The URL that an admin has set, such as that of a reverse proxy.</summary>
    public string? Url { get; init; }
}

/// <summary>The address of the cluster in the LAN of its hosts.</summary>
/// <param name="Node">The node that has it now. Null if none has.</param>
/// <param name="Problem">Why no node has it.</param>
public sealed record ClusterAddressInfo(string Address, string? Node, string? Problem);

/// <summary>Request of <c>kctl cluster set</c>. A request contains exactly one setting.</summary>
public sealed record ClusterSettingsRequest
{
    /// <summary>The TCP port on which all nodes serve HTTPS, or <c>off</c>.</summary>
    public string? Https { get; init; }

    /// <summary>The URL at which users reach the web UI and the API, such as that of a reverse proxy, or <c>off</c>.</summary>
    public string? Url { get; init; }

    /// <summary>A free IPv4 address in the LAN of the hosts, which one live node then has, or <c>off</c>.</summary>
    public string? Address { get; init; }

    /// <summary>The subnets of further networks between hosts, with commas and in the order of preference, or <c>off</c>.</summary>
    public string? Links { get; init; }

    /// <summary>
    /// <c>on</c> lets the nodes reach each other through the mesh, and <c>off</c> ends that. The answer comes before the change ends.
    /// </summary>
    public string? Mesh { get; init; }

    /// <summary>
    /// A private IPv4 range of /17 for the addresses of the nodes in the mesh, or <c>auto</c>. The answer comes before the change ends.
    /// </summary>
    public string? MeshRange { get; init; }

    /// <summary>With <c>on</c>, a user without a second factor can only set one up. <c>off</c> ends that.</summary>
    public string? RequireTotp { get; init; }

    /// <summary>Default encryption of <c>vxlan</c> networks that are created from now on: <c>none</c> or <c>wireguard</c>.</summary>
    public string? Encryption { get; init; }

    /// <summary>The size of the largest packet that all paths between the hosts carry, in bytes, or <c>off</c>. Overlays derive their MTU from it.</summary>
    public string? PathMtu { get; init; }

    /// <summary>A <c>/18</c> range. Each node gets an address from it and uses that address to route traffic to guests on other nodes.</summary>
    public string? TransitRange { get; init; }
}

/// <summary>Request of <c>kctl cluster transfer-leader</c>.</summary>
public sealed record TransferLeaderRequest
{
    /// <summary>Name or id of the voter that becomes the leader. If null, the current leader chooses one.</summary>
    public string? Node { get; init; }
}

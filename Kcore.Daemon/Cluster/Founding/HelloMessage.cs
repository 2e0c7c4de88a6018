using System.Collections.Immutable;
using System.Net;
using Kcore.Gossip;
using Kcore.Gossip.Wire;

namespace Kcore.Daemon.Cluster.Founding;

/// <summary>One start of a node.</summary>
/// <param name="Epoch">Counts the starts. Other nodes ignore messages from earlier epochs.</param>
/// <param name="BootNonce">Identifies this start.</param>
internal readonly record struct KnownStart(uint Epoch, ulong BootNonce)
{
    /// <summary>
    /// Returns whether other nodes know a different start that is not earlier than this one. They then ignore this node until it starts again. The
    /// cause is a copy of the node's disk that ran and is gone.
    /// </summary>
    public bool IsOvertakenBy(KnownStart known) => known.BootNonce != BootNonce && known.Epoch >= Epoch;
}

/// <summary>The greeting between two nodes with the same key. It contains the sender's name and cluster.</summary>
/// <param name="Name">The sender's name.</param>
/// <param name="Cluster">Null while the sender has no cluster.</param>
/// <param name="Virgin">The cluster may dissolve: it is not in use, or its only node moves.</param>
/// <param name="Endpoint">Address and port at which the sender accepts streams, so that the receiver can contact it too.</param>
/// <param name="Ended">Dissolved clusters that the sender knows. Members of such a cluster may have no other way to learn of its end.</param>
internal sealed record HelloMessage(string Name, ClusterRef? Cluster, bool Virgin, IPEndPoint Endpoint, ImmutableArray<UInt128> Ended = default)
{
    /// <summary>Maximum number of dissolved clusters in a message. A node sees fewer while a cluster forms.</summary>
    public const int EndedMax = 32;

    /// <summary>Maximum length of <see cref="GivenUp"/>. The receiver finds further VMs in the log of the later epoch.</summary>
    public const int GivenUpMax = 128;

    /// <summary>Identifies the sender's current start; 0 if it is not given.</summary>
    public ulong BootNonce { get; init; }

    /// <summary>The address of another running copy of the receiver that the sender knows. Null if there is none.</summary>
    public IPEndPoint? Twin { get; init; }

    /// <summary>In an answer: the latest start of the receiver that the sender knows. Null if it knows none.</summary>
    public KnownStart? Known { get; init; }

    /// <summary>The sender's cluster has removed the receiver.</summary>
    public bool Removed { get; init; }

    /// <summary>Several voters of the sender's cluster can allocate addresses, as far as the sender knows.</summary>
    public bool Decides { get; init; }

    /// <summary>The sender received a token of another cluster and is about to move there.</summary>
    public bool Moves { get; init; }

    /// <summary>In an answer to an earlier epoch: the ids of the receiver's VMs that were abandoned, or have failed over.</summary>
    public ImmutableArray<UInt128> GivenUp { get; init; }

    /// <summary>The number of voters in the sender's cluster.</summary>
    public int Voters { get; init; }

    /// <summary>The cluster that the token of the sender names. Null if it has none.</summary>
    public UInt128? Target { get; init; }

    /// <summary>The sender's end of the connection. If the receiver sees another address, NAT is between them.</summary>
    public IPAddress? LocalAddress { get; init; }

    /// <summary>True if <see cref="Endpoint"/> is an address in the mesh.</summary>
    public bool IsInMesh { get; init; }

    public Standing Standing => new(Cluster?.Id ?? 0, IsInUse: !Virgin, Voters, Moves && Virgin, Target);

    /// <summary>Whether the sender is in this cluster, or was in it until it dissolved.</summary>
    public bool Continues(UInt128 cluster) => Cluster?.Id == cluster || (!Ended.IsDefault && Ended.Contains(cluster));

    public ReadOnlyMemory<byte> Encode() => MapFields.Write(this, Fields);

    /// <exception cref="WireFormatException">The bytes are not a valid greeting.</exception>
    public static HelloMessage Decode(ReadOnlyMemory<byte> bytes) => MapFields.ReadMessage<HelloMessage>(bytes, Fields);

    private static HelloMessage Fields(ref MapFields f, HelloMessage? v) => new(
        Name: f.OptionalText(1, v?.Name, WireLimits.NameBytes) ?? "",
        Virgin: f.Flag(2, v?.Virgin),
        Cluster: f.Cluster(3, v?.Cluster),
        Endpoint: f.OptionalEndpoint(5, v?.Endpoint) ?? v?.Endpoint ?? throw new WireFormatException("a hello without an endpoint"))
    {
        BootNonce = f.Number(6, v?.BootNonce),
        Twin = f.OptionalEndpoint(7, v?.Twin),
        Ended = Ids(ref f, 8, v?.Ended, EndedMax),
        Known = f.NumberOrNull(9, v?.Known?.Epoch, uint.MaxValue) is { } epoch && f.NumberOrNull(10, v?.Known?.BootNonce) is { } nonce ? new KnownStart((uint)epoch, nonce) : null,
        Removed = f.OptionalFlag(11, v?.Removed),
        Decides = f.OptionalFlag(12, v?.Decides),
        Moves = f.OptionalFlag(13, v?.Moves),
        GivenUp = Ids(ref f, 14, v?.GivenUp, GivenUpMax),
        Voters = (int)f.OptionalNumber(15, (ulong?)v?.Voters, int.MaxValue),
        Target = f.OptionalId(16, v?.Target),
        LocalAddress = f.OptionalAddress(17, v?.LocalAddress),
        IsInMesh = f.OptionalFlag(18, v?.IsInMesh),
    };

    private static ImmutableArray<UInt128> Ids(ref MapFields f, ulong key, ImmutableArray<UInt128>? ids, int max) =>
        f.List<UInt128>(key, ids is { IsDefaultOrEmpty: false } all ? [.. all.Take(max)] : null, max, MapFields.WriteId, MapFields.ReadId)
            is { } read ? [.. read] : default;
}

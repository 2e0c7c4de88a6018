using System.Net;
using System.Net.Sockets;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Networks;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Gossip;
using Kcore.Gossip.Wire;

namespace Kcore.Daemon.Dataplane.Probes.Mesh;

/// <summary>What a node wants or offers. The numbers are part of the wire format.</summary>
internal enum MeshStance
{
    /// <summary>The sender looks for a cluster.</summary>
    Seeking = 0,

    /// <summary>The sender can join only through the mesh.</summary>
    NeedsMesh = 1,

    /// <summary>The sender's cluster changes to the mesh for a node that needs it.</summary>
    Off = 2,

    /// <summary>The sender's cluster changes to the mesh only on a command.</summary>
    OffUntilTold = 3,
    Changing = 4,
    On = 5,
}

/// <summary>What a node says about itself in each probe.</summary>
/// <param name="Cluster">For a node that seeks, the cluster of its token, or 0 without one.</param>
internal sealed record MeshCard(NodeId Node, string Name, UInt128 Cluster, MeshStance Stance, ushort GossipPort)
{
    /// <summary>The address in <see cref="MeshAddresses.DefaultRange"/>. Null while the node is not in the mesh.</summary>
    public IPAddress? Address { get; init; }

    /// <summary>Null while the node is not in the mesh.</summary>
    public WireguardKey? Key { get; init; }

    /// <summary>The range that the mesh uses.</summary>
    public IPNetwork Range { get; init; } = MeshAddresses.DefaultRange;

    /// <summary>The address that the device of the node has.</summary>
    public IPAddress? AddressInRange => Address is null ? null : MeshAddresses.Moved(Address, Range);

    public bool IsMember => Stance >= MeshStance.Off;

    public bool IsInMesh => Address is not null && Key is not null;
}

/// <summary>
/// A question or an answer at the WireGuard port. An answer repeats the nonce of its question, so only answers prove anything:
/// anybody on the way can replay a question.
/// </summary>
/// <param name="To">
/// Null in a question for any node. Two hosts can have the same private address, so all others name their receiver.
/// </param>
internal sealed record MeshProbe(bool IsAnswer, MeshCard From, NodeId? To, ulong Nonce)
{
    /// <summary>In an answer: where the question has come from.</summary>
    public IPEndPoint? Seen { get; init; }

    /// <summary>
    /// The sender's WireGuard device knows the receiver. An earlier handshake would be lost, and repeated only after 5 s.
    /// </summary>
    public bool IsReady { get; init; }

    /// <summary>In an answer: the sender's cluster has removed the receiver.</summary>
    public bool IsRemoved { get; init; }

    /// <summary>
    /// In a question: the sender looks for a better path, and the receiver should probe these endpoints to open its own NAT.
    /// </summary>
    public ValueList<IPEndPoint> Candidates { get; init; } = [];

    /// <summary>The number of nodes that the sender reaches directly. Nodes with many are good relays.</summary>
    public int DirectPaths { get; init; }

    /// <summary>In a question: the answer should come from another port (<see cref="OpenPaths"/>). In an answer: it does.</summary>
    public bool UsesOtherPort { get; init; }

    public ReadOnlyMemory<byte> Encode() => MapFields.Write(this, Fields);

    /// <exception cref="WireFormatException">The bytes are not a probe.</exception>
    public static MeshProbe Decode(ReadOnlyMemory<byte> bytes) => MapFields.Read<MeshProbe>(bytes, Fields);

    private static MeshProbe Fields(ref MapFields f, MeshProbe? v) => new(
        f.OptionalFlag(1, v?.IsAnswer),
        f.Map(2, v?.From, CardFields) ?? throw new WireFormatException("a probe without a sender"),
        f.OptionalId(3, v?.To?.Value) is { } to ? new NodeId(to) : null,
        f.Number(4, v?.Nonce))
    {
        Seen = f.OptionalEndpoint(5, v?.Seen),
        IsReady = f.OptionalFlag(6, v?.IsReady),
        IsRemoved = f.OptionalFlag(7, v?.IsRemoved),
        Candidates = EndpointList.Field(ref f, 8, v?.Candidates),
        DirectPaths = (int)f.OptionalNumber(9, (ulong?)v?.DirectPaths, ushort.MaxValue),
        UsesOtherPort = f.OptionalFlag(10, v?.UsesOtherPort),
    };

    private static MeshCard CardFields(ref MapFields f, MeshCard? v)
    {
        var card = new MeshCard(
            new NodeId(f.Id(1, v?.Node.Value)),
            f.Text(2, v?.Name),
            f.Id(3, v?.Cluster),
            (MeshStance)f.Number(4, (ulong?)v?.Stance, (ulong)MeshStance.On),
            (ushort)f.Number(5, v?.GossipPort, ushort.MaxValue))
        {
            Address = f.OptionalAddress(6, v?.Address),
            Key = WireguardKey.Field(ref f, 7, v?.Key),
            Range = RangeAt(f.OptionalAddress(8, v?.Range == MeshAddresses.DefaultRange ? null : v?.Range.BaseAddress)),
        };
        return card.Address is null || MeshAddresses.DefaultRange.Contains(card.Address)
            ? card
            : throw new WireFormatException("not an address of the mesh");
    }

    private static IPNetwork RangeAt(IPAddress? first)
    {
        first ??= MeshAddresses.DefaultRange.BaseAddress;
        bool isPossible = first.AddressFamily == AddressFamily.InterNetwork && MeshRanges.FaultOf(MeshAddresses.RangeOf(first)) is null;
        return isPossible ? MeshAddresses.RangeOf(first) : throw new WireFormatException("not a range of the mesh");
    }
}

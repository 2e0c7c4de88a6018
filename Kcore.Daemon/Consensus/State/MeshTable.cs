using System.Net;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Gossip;

namespace Kcore.Daemon.Consensus.State;

/// <summary>
/// Assigns addresses of <see cref="MeshPool"/> to nodes. A node keeps its address until it is removed. A released address is reused as late as possible,
/// because other nodes may still have it in their tables.
/// </summary>
internal sealed class MeshTable
{
    /// <summary>Excludes the network and broadcast addresses.</summary>
    public const uint OrdinalMax = (1u << (32 - MeshPool.PrefixLength)) - 2;

    private static readonly uint Base = Ipv4.ToNumber(MeshPool.Network.BaseAddress);

    private readonly SortedDictionary<NodeId, MeshFact> _rows = [];

    // Addresses are stored as offsets from the base address of the pool, starting at 1.
    private readonly SortedSet<uint> _taken = [];
    private uint _last;

    public IReadOnlyCollection<MeshFact> Rows => _rows.Values;

    public MeshFact? Find(NodeId node) => _rows.GetValueOrDefault(node);

    /// <summary>Returns null if all addresses are in use.</summary>
    public MeshFact? Add(NodeId node, ulong index)
    {
        if (_taken.Count == OrdinalMax)
        {
            return null;
        }

        do
        {
            _last = _last == OrdinalMax ? 1 : _last + 1;
        }
        while (!_taken.Add(_last));

        return _rows[node] = Row(node, _last, index);
    }

    public void Remove(NodeId node)
    {
        if (_rows.Remove(node, out MeshFact? row))
        {
            _taken.Remove(OrdinalOf(row.Address));
        }
    }

    /// <param name="fields">Becomes invalid if the content of a snapshot is inconsistent.</param>
    /// <param name="isNode">Whether the cluster has admitted a node.</param>
    public void Fields(ref ConsensusFields fields, Func<NodeId, bool> isNode)
    {
        _last = fields.U32(_last);
        fields.Rows(
            _rows.Values,
            (int)OrdinalMax,
            28,
            static (ref f, row) => Row(f.Node(row?.Node), f.U32(row is null ? null : OrdinalOf(row.Address)), f.U64(row?.ChangedIndex)),
            row => OrdinalOf(row.Address) is > 0 and <= OrdinalMax && isNode(row.Node) && _taken.Add(OrdinalOf(row.Address)) && _rows.TryAdd(row.Node, row));
        if (_last > OrdinalMax)
        {
            fields.Fail();
        }
    }

    private static MeshFact Row(NodeId node, uint ordinal, ulong index) => new(node, Ipv4.ToAddress(Base + ordinal)) { ChangedIndex = index };

    private static uint OrdinalOf(IPAddress address) => Ipv4.ToNumber(address) - Base;
}

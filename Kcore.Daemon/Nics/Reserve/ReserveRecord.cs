using System.Collections.Immutable;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Consensus.State;

namespace Kcore.Daemon.Nics.Reserve;

/// <summary>What this node did with an address of its emergency reserve. The numbers are stored on disk.</summary>
internal enum ReserveUse : byte
{
    /// <summary>Available: no NIC has used it.</summary>
    Available = 0,

    /// <summary>A NIC uses the address or used it. No other NIC gets it.</summary>
    Used = 1,

    /// <summary>This node will never use the address, and must report that to the log.</summary>
    GivenUp = 2,
}

/// <summary>An address that the log has granted to this node in advance.</summary>
/// <param name="Network">The network's uid.</param>
/// <param name="Address">The address as a number.</param>
/// <param name="GrantIndex">The log index of the grant. If the same address is granted again, the index is higher.</param>
/// <param name="Use">What this node did with the address.</param>
/// <param name="Attachment">The attachment that has the address if it is <see cref="ReserveUse.Used"/>; otherwise 0.</param>
internal sealed record ReserveRow(NetworkUid Network, uint Address, ulong GrantIndex, ReserveUse Use = ReserveUse.Available, AttachmentId Attachment = default);

/// <summary>
/// This node's record of its emergency reserves, with all changes that are possible. Immutable: the caller stores each new version durably.
/// <list type="bullet">
/// <item>An address enters the record only with the log's answer to this node's own request. If the answer is lost, the address is not used, and the next
/// answer contains it again. Therefore it does not matter whether this node applies the log.</item>
/// <item>An available address becomes either used or given up, and this is final. A use is stored before a NIC gets the address. Giving up is stored before the
/// log is informed.</item>
/// <item>Used and given-up addresses stay in the record until the log has confirmed the report. Otherwise an older answer could make them available again. A
/// single loop sends all requests and reports, one after the other.</item>
/// <item>The record has an id, <see cref="Holder"/>. If the record is lost, the node begins a new one with another id. The log then allocates none of the
/// addresses that it had granted under the old id.</item>
/// </list>
/// </summary>
/// <param name="Holder">The id: 128 random bits.</param>
/// <param name="Rows">By network and address.</param>
internal sealed record ReserveRecord(UInt128 Holder, ImmutableSortedDictionary<(NetworkUid Network, uint Address), ReserveRow> Rows)
{
    public static ReserveRecord New(UInt128 holder) => new(holder, ImmutableSortedDictionary<(NetworkUid, uint), ReserveRow>.Empty);

    /// <summary>Number of addresses that count towards the reserve of a network. Used addresses count until the log knows about them.</summary>
    public int CountOf(NetworkUid network) => Rows.Values.Count(r => r.Network == network && r.Use != ReserveUse.GivenUp);

    /// <summary>True if the reserve of the network has an available address.</summary>
    public bool HasAny(NetworkUid network) => Rows.Values.Any(r => r.Network == network && r.Use == ReserveUse.Available);

    /// <summary>Applies an answer of the log, which lists all addresses that are reserved for this node on the network.</summary>
    public ReserveRecord Told(NetworkUid network, IEnumerable<ParkedAddress> parked)
    {
        // The answer comes from another node, so ignore log indexes that are impossible.
        Dictionary<uint, ulong> granted = parked
            .Where(p => p.GrantIndex is > 0 and <= long.MaxValue)
            .GroupBy(p => Ipv4.ToNumber(p.Address))
            .ToDictionary(g => g.Key, g => g.Max(p => p.GrantIndex));
        ImmutableSortedDictionary<(NetworkUid, uint), ReserveRow>.Builder rows = Rows.ToBuilder();
        foreach (ReserveRow row in Rows.Values.Where(r => r.Network == network))
        {
            // Keep a used address until its NIC has a lease or is gone. For all other addresses the log has ended the grant.
            if (row.Use != ReserveUse.Used && granted.GetValueOrDefault(row.Address) != row.GrantIndex)
            {
                rows.Remove((network, row.Address));
            }
        }

        foreach ((uint address, ulong index) in granted)
        {
            // If the log granted a used address again, it had already processed the end of the earlier grant.
            if (!rows.TryGetValue((network, address), out ReserveRow? known) || known.GrantIndex < index)
            {
                rows[(network, address)] = new ReserveRow(network, address, index);
            }
        }

        return this with { Rows = rows.ToImmutable() };
    }

    /// <summary>The highest available address of a network, or null.</summary>
    /// <param name="network">The network.</param>
    /// <param name="wanted">The only acceptable address, or null for any.</param>
    /// <param name="isElsewhere">True for an address that is known to be in use, whatever this record says.</param>
    public ReserveRow? Highest(NetworkUid network, uint? wanted, Func<uint, bool> isElsewhere) => Rows.Values
        .Where(r => r.Network == network && r.Use == ReserveUse.Available && (wanted is null || r.Address == wanted) && !isElsewhere(r.Address))
        .MaxBy(r => r.Address);

    /// <summary>Marks an available address as used by an attachment.</summary>
    public ReserveRecord Taken(ReserveRow row, AttachmentId attachment) => With(row with { Use = ReserveUse.Used, Attachment = attachment });

    /// <summary>Marks all available addresses of a network as given up.</summary>
    public ReserveRecord GivenUp(NetworkUid network) =>
        this with { Rows = Rows.SetItems(Rows.Where(r => r.Value.Network == network && r.Value.Use == ReserveUse.Available).Select(r => KeyValuePair.Create(r.Key, r.Value with { Use = ReserveUse.GivenUp }))) };

    /// <summary>Removes all addresses that no NIC uses, because a recovery has ended all grants.</summary>
    public ReserveRecord Ended() => this with { Rows = Rows.RemoveRange(Rows.Where(r => r.Value.Use != ReserveUse.Used).Select(r => r.Key)) };

    /// <summary>Removes an address after the log has processed its use or return.</summary>
    public ReserveRecord Settled(ReserveRow row) => this with { Rows = Rows.Remove((row.Network, row.Address)) };

    private ReserveRecord With(ReserveRow row) => this with { Rows = Rows.SetItem((row.Network, row.Address), row) };
}

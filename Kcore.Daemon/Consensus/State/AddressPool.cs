using System.Net;
using System.Net.NetworkInformation;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Gossip;

namespace Kcore.Daemon.Consensus.State;

/// <summary>
/// The addresses of one overlay. The cursor moves forward only. Addresses after the cursor that were requested explicitly are remembered until the cursor
/// passes them. Therefore no address is allocated twice, unless the pool reuses released addresses. Released addresses are allocated only after all unused
/// ones.
/// </summary>
internal sealed class AddressPool
{
    private readonly AddressSequence _sequence;

    // Ordinals of the gateway and of the excluded addresses.
    private readonly SortedSet<long> _reserved = [];

    // Ordinals at or after the cursor that were allocated already, because a request named the address.
    private readonly SortedSet<long> _grantedAhead = [];

    // Parked ordinals: addresses in the emergency reserve of a node. The cursor does not pass a parked address that was never allocated, so such an address can
    // be returned as unused.
    private readonly SortedDictionary<long, Parking> _parked = [];

    private readonly SortedDictionary<ulong, AttachmentId> _holderByMac = [];

    // Ordinals that are blocked after a recovery, because the lost voters may have allocated them.
    private readonly SortedSet<long> _heldBack = [];

    // Released ordinals that the NIC with this name can request again.
    private readonly SortedDictionary<long, string> _lastNames = [];

    public AddressPool(ConsensusCommand.CreatePool spec, ulong createdIndex)
    {
        Spec = spec;
        CreatedIndex = createdIndex;
        ChangedIndex = createdIndex;
        _sequence = new AddressSequence(Ipv4.ToNumber(spec.Subnet.BaseAddress), spec.Subnet.PrefixLength);
        foreach (IPAddress address in spec.Exclusions.Add(spec.Gateway))
        {
            long ordinal = _sequence.OrdinalOf(Ipv4.ToNumber(address));
            if (ordinal >= 0)
            {
                _reserved.Add(ordinal);
            }
        }
    }

    public ConsensusCommand.CreatePool Spec { get; }

    public ulong CreatedIndex { get; }

    /// <summary>The log index of the latest change. The catalog uses it as the version of the pool.</summary>
    public ulong ChangedIndex { get; private set; }

    /// <summary>The first ordinal that the sequential allocation has not passed. Never decreases.</summary>
    public long Cursor { get; private set; }

    public IReadOnlyCollection<long> GrantedAhead => _grantedAhead;

    public int LeaseCount => _holderByMac.Count;

    public long Size => _sequence.Count - _reserved.Count;

    /// <summary>Always empty if the pool does not reuse addresses, had no short-lived guests, and no operator reclaimed any.</summary>
    public ReturnedAddresses Returned { get; } = new();

    /// <summary>The addresses in the emergency reserves of nodes, by ordinal.</summary>
    public IEnumerable<(long Ordinal, Parking Parking)> Parked => _parked.Select(row => (row.Key, row.Value));

    public int ParkedCount => _parked.Count;

    /// <summary>Ordinals that are blocked after a recovery, because a NIC may use them.</summary>
    public IReadOnlyCollection<long> HeldBack => _heldBack;

    /// <summary>Released ordinals, with the name of the NIC that can request them again.</summary>
    public IReadOnlyCollection<KeyValuePair<long, string>> LastNames => _lastNames;

    /// <summary>Number of addresses that can be allocated now.</summary>
    public long Free =>
        _sequence.Count - Cursor - _reserved.Count(ordinal => ordinal >= Cursor) - _grantedAhead.Count - _parked.Keys.Count(ordinal => !WasGranted(ordinal)) + Returned.RestedCount;

    /// <summary>The address that the next request without a specific address gets, or null if there is none.</summary>
    public uint? Next => (FirstUnused ?? Returned.Next) is { } ordinal ? _sequence.AddressAt(ordinal) : null;

    private long? FirstUnused
    {
        get
        {
            for (long ordinal = Cursor; ordinal < _sequence.Count; ordinal++)
            {
                if (IsUnused(ordinal))
                {
                    return ordinal;
                }
            }

            return null;
        }
    }

    public bool IsReserved(uint address) => _reserved.Contains(_sequence.OrdinalOf(address));

    public bool IsHostAddress(uint address) => _sequence.OrdinalOf(address) >= 0;

    /// <summary>A released address that is available again, or null. Short-lived guests get it before an unused one.</summary>
    public uint? Recycled => Returned.Next is { } ordinal ? _sequence.AddressAt(ordinal) : null;

    public bool IsRecycled(uint address) => Returned.IsRested(_sequence.OrdinalOf(address));

    /// <summary>True if <paramref name="address"/> can be allocated now.</summary>
    public bool IsGrantable(uint address)
    {
        long ordinal = _sequence.OrdinalOf(address);
        return IsUnused(ordinal) || (Returned.IsRested(ordinal) && FirstUnused is null);
    }

    /// <summary>True if the address is blocked after a recovery, because a NIC may use it.</summary>
    public bool IsHeldBack(uint address) => _heldBack.Contains(_sequence.OrdinalOf(address));

    /// <summary>The name of the NIC that can request the released address again, or null.</summary>
    public string? LastNameOf(uint address) => _lastNames.GetValueOrDefault(_sequence.OrdinalOf(address));

    /// <summary>True if the address was released and can be allocated again later.</summary>
    public bool IsReturned(uint address) => Returned.Contains(_sequence.OrdinalOf(address));

    public bool TryGetHolder(ulong mac, out AttachmentId holder) => _holderByMac.TryGetValue(mac, out holder);

    /// <summary>Allocates an available address to a NIC. The MAC must not be in use in this pool.</summary>
    public void Grant(uint address, ulong mac, AttachmentId holder, ulong index)
    {
        ChangedIndex = index;
        _holderByMac.Add(mac, holder);
        long ordinal = _sequence.OrdinalOf(address);
        _lastNames.Remove(ordinal);
        Returned.Take(ordinal);
        if (!WasGranted(ordinal))
        {
            _grantedAhead.Add(ordinal);
            MoveCursor();
        }
    }

    /// <summary>Transfers the address of a NIC to another attachment of the same NIC.</summary>
    public void Pass(ulong mac, AttachmentId heir, ulong index)
    {
        ChangedIndex = index;
        _holderByMac[mac] = heir;
    }

    /// <summary>Ends a lease. If the pool reuses addresses, the address enters the quarantine. Otherwise it is never allocated again.</summary>
    public void Release(uint address, ulong mac, ulong index)
    {
        ChangedIndex = index;
        _holderByMac.Remove(mac);
        if (Spec.Reuse == AddressReuse.Quarantine)
        {
            Returned.TryAdd(_sequence.OrdinalOf(address), index);
        }
    }

    /// <summary>Allows the NIC with this name to request the address again that has just been released.</summary>
    public void KeepFor(string name, uint address) => _lastNames[_sequence.OrdinalOf(address)] = name;

    /// <summary>Makes an address available at once that has just been released.</summary>
    public void Recycle(uint address) => Returned.Recycle(_sequence.OrdinalOf(address));

    /// <summary>The addresses in the emergency reserve of a node, in descending order.</summary>
    public IEnumerable<(uint Address, ulong GrantIndex)> ParkedOf(NodeId nodeUid) => _parked
        .Where(row => row.Value.NodeUid == nodeUid)
        .Select(row => (Address: _sequence.AddressAt(row.Key), row.Value.GrantIndex))
        .OrderByDescending(row => row.Address);

    public bool IsParked(uint address) => _parked.ContainsKey(_sequence.OrdinalOf(address));

    public bool IsParked(uint address, NodeId nodeUid, ulong grantIndex) =>
        _parked.TryGetValue(_sequence.OrdinalOf(address), out Parking? parking) && parking == new Parking(nodeUid, grantIndex);

    public uint AddressAt(long ordinal) => _sequence.AddressAt(ordinal);

    /// <summary>
    /// Adds one address to the emergency reserve of a node: the highest unused one, or else the highest one that has passed the quarantine. At most half of the
    /// pool can be parked, so that the rest stays available for ordinary requests.
    /// </summary>
    /// <returns>The address, or null if none is available.</returns>
    public uint? Park(NodeId nodeUid, ulong index)
    {
        if (_parked.Count >= Size / 2 || Highest is not { } ordinal)
        {
            return null;
        }

        _lastNames.Remove(ordinal);
        Returned.Take(ordinal);
        _parked.Add(ordinal, new Parking(nodeUid, index));
        ChangedIndex = index;
        return _sequence.AddressAt(ordinal);
    }

    /// <summary>Assigns a parked address to a NIC. The MAC must not be in use in this pool.</summary>
    public void Use(uint address, ulong mac, AttachmentId holder, ulong index)
    {
        Retire(address, index);
        _holderByMac.Add(mac, holder);
    }

    /// <summary>
    /// Returns a parked address that no NIC has used. An address that was never allocated is available again immediately. A formerly released one passes the
    /// quarantine again.
    /// </summary>
    public void Unpark(uint address, ulong index)
    {
        ChangedIndex = index;
        long ordinal = _sequence.OrdinalOf(address);
        _parked.Remove(ordinal);
        if (WasGranted(ordinal))
        {
            Returned.TryAdd(ordinal, index);
        }
    }

    /// <summary>
    /// Removes an address from the emergency reserve and marks it as allocated without a holder. It becomes available again only if it is explicitly returned
    /// or reclaimed.
    /// </summary>
    public void Retire(uint address, ulong index)
    {
        ChangedIndex = index;
        long ordinal = _sequence.OrdinalOf(address);
        _parked.Remove(ordinal);
        if (!WasGranted(ordinal))
        {
            _grantedAhead.Add(ordinal);
            MoveCursor();
        }
    }

    /// <summary>Removes a parked address that a NIC used and no longer uses. The effect is the same as releasing a lease.</summary>
    public void Spend(uint address, ulong index)
    {
        Retire(address, index);
        if (Spec.Reuse == AddressReuse.Quarantine)
        {
            Returned.TryAdd(_sequence.OrdinalOf(address), index);
        }
    }

    /// <summary>
    /// Number of unused addresses that a recovery blocks: a quarter of the pool, at least 256 and at most 65,536. In a small pool it is at most half of the
    /// unused addresses, rounded up, so that the other half can be allocated.
    /// </summary>
    public static long MarginOf(long size, long unused) => Math.Min(Math.Clamp(size / 4, 256, 65_536), (unused + 1) / 2);

    /// <summary>
    /// Blocks all addresses that the lost voters may have allocated: the next unused ones in order, all released ones that any NIC or their last one can get,
    /// and all parked ones.
    /// </summary>
    /// <param name="index">The log index of the recovery.</param>
    /// <param name="reserves">Number of addresses that the lost voters may have added to emergency reserves, counted from the top of the subnet.</param>
    public void SkipAhead(ulong index, long reserves)
    {
        ChangedIndex = index;
        _heldBack.UnionWith(Returned.TakeAll());
        _heldBack.UnionWith(_lastNames.Keys);

        // The node may have reported the fate of the address to the lost voters and deleted its own record.
        foreach (long ordinal in _parked.Keys.ToArray())
        {
            Retire(_sequence.AddressAt(ordinal), index);
            _heldBack.Add(ordinal);
        }

        for (long more = Math.Min(reserves, Size / 2); more > 0 && Highest is { } top; more--)
        {
            _heldBack.Add(top);
            _grantedAhead.Add(top);
        }

        MoveCursor();
        long unused = _sequence.Count - Cursor - _reserved.Count(ordinal => ordinal >= Cursor) - _grantedAhead.Count;
        long left = MarginOf(Size, unused);
        while (left > 0)
        {
            if (IsUnused(Cursor))
            {
                _heldBack.Add(Cursor);
                left--;
            }

            _grantedAhead.Remove(Cursor);
            Cursor++;
        }

        MoveCursor();
    }

    /// <summary>
    /// Registers an address for the NIC that already uses it, although this log did not allocate it. Returns false if another NIC may have the address.
    /// </summary>
    public bool TryAdopt(uint address, ulong mac, AttachmentId holder, ulong index)
    {
        long ordinal = _sequence.OrdinalOf(address);
        if (ordinal < 0 || !(_heldBack.Remove(ordinal) || IsUnused(ordinal)))
        {
            return false;
        }

        ChangedIndex = index;
        _lastNames.Remove(ordinal);
        _holderByMac.Add(mac, holder);
        if (ordinal >= Cursor)
        {
            _grantedAhead.Add(ordinal);
            MoveCursor();
        }

        return true;
    }

    /// <summary>
    /// Makes the blocked addresses available again after a quarantine, because no NIC uses them. If the pool does not reuse addresses, one that belongs to a
    /// name is available for this name only.
    /// </summary>
    public void GiveBackHeld(ulong index)
    {
        ChangedIndex = index;
        foreach (long ordinal in _heldBack.Where(ordinal => Spec.Reuse == AddressReuse.Quarantine || !_lastNames.ContainsKey(ordinal)))
        {
            Returned.TryAdd(ordinal, index);
        }

        _heldBack.Clear();
    }

    /// <summary>Makes every allocated address without a holder available again, at once or after a quarantine.</summary>
    /// <returns>True if there is any such address.</returns>
    public bool Reclaim(IEnumerable<uint> held, bool isImmediate, ulong index)
    {
        HashSet<long> kept = [.. held.Select(_sequence.OrdinalOf), .. _reserved, .. _parked.Keys, .. _heldBack];
        IEnumerable<long> granted = Enumerable.InfiniteSequence(0L, 1L).TakeWhile(ordinal => ordinal < Cursor).Concat(_grantedAhead);
        long[] released = [.. granted.Where(ordinal => !kept.Contains(ordinal) && !Returned.Contains(ordinal))];
        foreach (long ordinal in released)
        {
            ChangedIndex = index;
            if (isImmediate)
            {
                Returned.Recycle(ordinal);
            }
            else
            {
                Returned.TryAdd(ordinal, index);
            }
        }

        return released.Length > 0;
    }

    /// <inheritdoc cref="ReturnedAddresses.Advance"/>
    public bool Advance(ulong seen, ulong clock, ulong index)
    {
        bool isChanged = Returned.Advance(seen, clock);
        ChangedIndex = isChanged ? index : ChangedIndex;
        return isChanged;
    }

    /// <summary>The form in which a pool stores a MAC address.</summary>
    public static ulong MacNumber(PhysicalAddress mac)
    {
        ulong number = 0;
        foreach (byte part in mac.GetAddressBytes())
        {
            number = (number << 8) | part;
        }

        return number;
    }

    /// <summary>Records the log index of a change of the pool or of its leases. The index never decreases.</summary>
    public void NoteChange(ulong index) => ChangedIndex = Math.Max(ChangedIndex, index);

    /// <summary>Restores the cursor and the allocated ordinals from a snapshot. Returns false if they are inconsistent.</summary>
    public bool TryRestoreGrants(long cursor, IEnumerable<long> grantedAhead)
    {
        if (cursor < 0 || cursor > _sequence.Count)
        {
            return false;
        }

        Cursor = cursor;
        foreach (long ordinal in grantedAhead)
        {
            if (ordinal < cursor || ordinal >= _sequence.Count || !_grantedAhead.Add(ordinal))
            {
                return false;
            }
        }

        return true;
    }

    /// <summary>Restores the released addresses from a snapshot. Returns false if they are inconsistent.</summary>
    public bool TryRestoreReturned(long cursor, IEnumerable<(long Ordinal, ulong Index, ulong? Since)> resting, IEnumerable<long> rested, ulong clock) =>
        Returned.TryRestore(cursor, _sequence.Count, resting, rested, clock)
        && Returned.Resting.Select(row => row.Ordinal).Concat(Returned.Rested).All(ordinal => WasGranted(ordinal) && !_reserved.Contains(ordinal));

    /// <summary>Restores a parked address from a snapshot. Returns false if it is inconsistent.</summary>
    public bool TryRestoreParked(long ordinal, NodeId nodeUid, ulong grantIndex) =>
        ordinal >= 0
        && ordinal < _sequence.Count
        && !_reserved.Contains(ordinal)
        && !Returned.Contains(ordinal)
        && _parked.TryAdd(ordinal, new Parking(nodeUid, grantIndex));

    /// <summary>Restores the last name of a released address from a snapshot. Returns false if it is inconsistent.</summary>
    public bool TryRestoreLastName(long ordinal, string name) =>
        ordinal >= 0 && ordinal < _sequence.Count && WasGranted(ordinal) && !_reserved.Contains(ordinal) && !_parked.ContainsKey(ordinal) && _lastNames.TryAdd(ordinal, name);

    /// <summary>Restores the blocked addresses from a snapshot. Returns false if they are inconsistent.</summary>
    /// <param name="ordinals">The blocked ordinals.</param>
    /// <param name="held">The addresses that NICs use.</param>
    public bool TryRestoreHeldBack(IEnumerable<long> ordinals, IReadOnlySet<uint> held) => ordinals.All(ordinal =>
        ordinal >= 0
        && ordinal < _sequence.Count
        && WasGranted(ordinal)
        && !_reserved.Contains(ordinal)
        && !Returned.Contains(ordinal)
        && !held.Contains(_sequence.AddressAt(ordinal))
        && _heldBack.Add(ordinal));

    /// <summary>Restores a lease from a snapshot. Returns false if it is inconsistent.</summary>
    public bool TryRestoreLease(uint address, ulong mac, AttachmentId holder)
    {
        long ordinal = _sequence.OrdinalOf(address);
        return ordinal >= 0
            && WasGranted(ordinal)
            && !Returned.Contains(ordinal)
            && !_parked.ContainsKey(ordinal)
            && _holderByMac.TryAdd(mac, holder);
    }

    // The last ordinal is an exception to the order: it stands for the lowest address of the subnet.
    private long? Highest
    {
        get
        {
            for (long ordinal = _sequence.Count - 2; ordinal >= Cursor; ordinal--)
            {
                if (IsUnused(ordinal))
                {
                    return ordinal;
                }
            }

            return IsUnused(_sequence.Count - 1) ? _sequence.Count - 1
                : Returned.RestedCount == 0 ? null
                : Returned.Rested.MaxBy(_sequence.AddressAt);
        }
    }

    private bool IsUnused(long ordinal) =>
        ordinal >= Cursor && !_reserved.Contains(ordinal) && !_grantedAhead.Contains(ordinal) && !_parked.ContainsKey(ordinal);

    private bool WasGranted(long ordinal) => ordinal < Cursor || _grantedAhead.Contains(ordinal);

    // Moves only past allocated ordinals. A gateway or excluded address in between is passed together with the next allocation. The cursor therefore depends on
    // the allocations alone.
    private void MoveCursor()
    {
        long ordinal = Cursor;
        while (ordinal < _sequence.Count && (_reserved.Contains(ordinal) || _grantedAhead.Contains(ordinal)))
        {
            if (_grantedAhead.Remove(ordinal))
            {
                Cursor = ordinal + 1;
            }

            ordinal++;
        }
    }
}

/// <summary>The node whose emergency reserve contains an address, and the log index at which the address was added.</summary>
internal sealed record Parking(NodeId NodeUid, ulong GrantIndex);

using System.Collections.Immutable;
using System.Net.NetworkInformation;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Naming;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Persistence;
using Microsoft.Data.Sqlite;

namespace Kcore.Daemon.Attachments;

/// <summary>The attachments of this node.</summary>
internal sealed class AttachmentTable(StateDatabase database) : RecordTable<AttachmentSet>(database, Read(database))
{
    /// <param name="decide">Returns the record to store, or null to store nothing.</param>
    public AttachmentRecord? Change(Func<AttachmentSet, AttachmentRecord?> decide) => Change(decide, (now, record) => now.With(record), Put);

    /// <summary>Changes one attachment. Does nothing if it is gone.</summary>
    /// <param name="change">Returns null to change nothing.</param>
    public AttachmentRecord? Change(AttachmentId id, Func<AttachmentRecord, AttachmentRecord?> change) =>
        Change(now => now.Records.TryGetValue(id, out AttachmentRecord? present) ? change(present) : null);

    /// <summary>
    /// Replaces an attachment that has no address by another attachment of the same NIC that has one. The old attachment is marked for release.
    /// </summary>
    /// <param name="id">The old attachment.</param>
    /// <param name="heir">The new attachment.</param>
    /// <param name="also">Further writes in the same transaction.</param>
    /// <returns>False if the old attachment is gone, is being released, or has an address by now. Nothing was stored then.</returns>
    public bool TrySucceed(AttachmentId id, AttachmentRecord heir, Action<SqliteConnection> also) => Change(
        now => now.Records.GetValueOrDefault(id) is { State: NicState.Waiting } old ? old with { Releasing = true } : null,
        (now, released) => now.With(released).With(heir),
        (c, released) =>
        {
            Put(c, released);
            Put(c, heir);
            also(c);
        }) is not null;

    public void Remove(AttachmentId id) => Change(
        _ => id, (now, gone) => now.Without(gone), (c, gone) => SqlStatement.Run(c, "DELETE FROM attachment WHERE id=$0", Uid.Bytes(gone.Value)));

    private static AttachmentSet Read(StateDatabase database) => new(
        Read(database, "attachment", (_, body) => AttachmentJson.Read(body)).DistinctBy(r => r.Id).ToImmutableSortedDictionary(r => r.Id, r => r));

    private static void Put(SqliteConnection connection, AttachmentRecord record) => SqlStatement.Run(
        connection,
        "INSERT INTO attachment (id, body) VALUES ($0, $1) ON CONFLICT (id) DO UPDATE SET body=excluded.body",
        Uid.Bytes(record.Id.Value), AttachmentJson.Write(record));
}

internal sealed record AttachmentSet(ImmutableSortedDictionary<AttachmentId, AttachmentRecord> Records)
{
    /// <summary>Maximum number of NICs with the same name. Each gets its own derived device name and MAC.</summary>
    public const int MaxNicsPerName = 8;

    private static readonly Comparer<AttachmentRecord> _byId = Comparer<AttachmentRecord>.Create((a, b) => a.Id.CompareTo(b.Id));

    /// <summary>The records in the order of their ids. All loops go through them after each change, which is much faster with an array.</summary>
    public ImmutableArray<AttachmentRecord> All { get; private init; } = [.. Records.Values];

    /// <summary>The attachments that are not being released, in the same order.</summary>
    public ImmutableArray<AttachmentRecord> Wanted { get; private init; } = [.. Records.Values.Where(r => !r.Releasing)];

    /// <summary>The attachments that this node may still have to do something for, in the same order.</summary>
    public ImmutableArray<AttachmentRecord> Unsettled { get; private init; } = [.. Records.Values.Where(IsUnsettled)];

    /// <summary>The attachments of guests that end or restart without telling Kcore, in the same order: short-lived guests and those of other programs.</summary>
    public ImmutableArray<AttachmentRecord> Watched { get; private init; } = [.. Records.Values.Where(IsWatched)];

    private ImmutableDictionary<NetworkUid, ImmutableArray<AttachmentRecord>> Networks { get; init; } = IndexOf(Records.Values.Where(r => !r.Releasing), r => r.Network);

    /// <summary>All attachments by name. Names that are the same in the DNS are one key.</summary>
    private ImmutableDictionary<string, ImmutableArray<AttachmentRecord>> Names { get; init; } = IndexOf(Records.Values, r => r.Name, StringComparer.OrdinalIgnoreCase);

    private ImmutableDictionary<string, ImmutableArray<AttachmentRecord>> Devices { get; init; } = IndexOf(Records.Values, r => r.Device, StringComparer.Ordinal);

    private ImmutableDictionary<PhysicalAddress, ImmutableArray<AttachmentRecord>> Macs { get; init; } = IndexOf(Records.Values, r => r.Mac);

    /// <summary>The <see cref="Wanted"/> attachments of one network. The array stays the same object while none of them changes.</summary>
    public ImmutableArray<AttachmentRecord> On(NetworkUid network) => Networks.GetValueOrDefault(network, []);

    /// <summary>Returns the set with a new or changed record.</summary>
    public AttachmentSet With(AttachmentRecord record) => Records.GetValueOrDefault(record.Id) is var old && record.Equals(old) ? this : Replace(old, record);

    public AttachmentSet Without(AttachmentId id) => Records.TryGetValue(id, out AttachmentRecord? old) ? Replace(old, null) : this;

    /// <param name="old">Null for a new attachment.</param>
    /// <param name="now">Null to remove the attachment.</param>
    private AttachmentSet Replace(AttachmentRecord? old, AttachmentRecord? now)
    {
        AttachmentRecord? wasWanted = old is { Releasing: false } ? old : null, isWanted = now is { Releasing: false } ? now : null;
        return this with
        {
            Records = now is null ? Records.Remove(old!.Id) : Records.SetItem(now.Id, now),
            All = Replace(All, old, now),
            Wanted = Replace(Wanted, wasWanted, isWanted),
            Unsettled = Replace(Unsettled, old is not null && IsUnsettled(old) ? old : null, now is not null && IsUnsettled(now) ? now : null),
            Watched = Replace(Watched, old is not null && IsWatched(old) ? old : null, now is not null && IsWatched(now) ? now : null),
            Networks = Replace(Networks, r => r.Network, wasWanted, isWanted),
            Names = Replace(Names, r => r.Name, old, now),
            Devices = Replace(Devices, r => r.Device, old, now),
            Macs = Replace(Macs, r => r.Mac, old, now),
        };
    }

    private static ImmutableDictionary<TKey, ImmutableArray<AttachmentRecord>> IndexOf<TKey>(
        IEnumerable<AttachmentRecord> records, Func<AttachmentRecord, TKey> keyOf, IEqualityComparer<TKey>? comparer = null)
        where TKey : notnull => records.GroupBy(keyOf, comparer).ToImmutableDictionary(g => g.Key, g => g.ToImmutableArray(), comparer);

    private static ImmutableDictionary<TKey, ImmutableArray<AttachmentRecord>> Replace<TKey>(
        ImmutableDictionary<TKey, ImmutableArray<AttachmentRecord>> index, Func<AttachmentRecord, TKey> keyOf, AttachmentRecord? old, AttachmentRecord? now)
        where TKey : notnull
    {
        foreach (TKey key in new[] { old, now }.OfType<AttachmentRecord>().Select(keyOf).Distinct(index.KeyComparer))
        {
            ImmutableArray<AttachmentRecord> records = Replace(index.GetValueOrDefault(key, []), Under(key, old), Under(key, now));
            index = records.IsEmpty ? index.Remove(key) : index.SetItem(key, records);
        }

        return index;

        AttachmentRecord? Under(TKey key, AttachmentRecord? record) => record is not null && index.KeyComparer.Equals(keyOf(record), key) ? record : null;
    }

    private static ImmutableArray<AttachmentRecord> Replace(ImmutableArray<AttachmentRecord> records, AttachmentRecord? old, AttachmentRecord? now) => (old, now) switch
    {
        (null, null) => records,
        (null, _) => records.Insert(~records.BinarySearch(now, _byId), now),
        (_, null) => records.RemoveAt(records.BinarySearch(old, _byId)),
        _ => records.SetItem(records.BinarySearch(old, _byId), now),
    };

    private static bool IsUnsettled(AttachmentRecord record) => record.State is not (NicState.Leased or NicState.Local);

    private static bool IsWatched(AttachmentRecord record) => record.Rest is not null || record.Port is not null;

    /// <summary>Returns the NIC that has this device on the host. Null if there is none.</summary>
    public AttachmentRecord? WithDevice(string device) => Devices.GetValueOrDefault(device, []).FirstOrDefault(r => !r.Releasing);

    /// <summary>
    /// The seed from which the device name and the MAC of another NIC with this name are derived. Null if the name already has the maximum number of NICs.
    /// </summary>
    /// <param name="isMacTaken">
    /// Whether the network has a NIC with the MAC of a seed. A derived MAC has 24 variable bits, so about one of 30 networks with 1,000 NICs has two
    /// names with the same one.
    /// </param>
    public string? FreeSeed(string name, Func<string, bool>? isMacTaken = null)
    {
        for (int i = 0; i < MaxNicsPerName; i++)
        {
            string seed = DerivedNames.NicSeed(name, i), tap = DerivedNames.Tap(seed), port = DerivedNames.NamespacePort(seed);
            if (!Devices.ContainsKey(tap) && !Devices.ContainsKey(port) && isMacTaken?.Invoke(seed) != true)
            {
                return seed;
            }
        }

        return null;
    }

    /// <summary>The NIC of a short-lived guest that has ended, whose address is still resting. Not one whose device another program has created.</summary>
    public AttachmentRecord? Resting(NetworkUid network, string name) => Named(name).FirstOrDefault(
        r => r is { IsResting: true, Port: null } && r.Network == network && string.Equals(r.Name, name, StringComparison.Ordinal) && CanReturn(r));

    /// <summary>False if another NIC got the address of a guest that has ended. On a network of this node, no log prevents this.</summary>
    public bool CanReturn(AttachmentRecord ended) =>
        ended is not { Local: true, Address: { } address }
        || On(ended.Network).All(r => r.Id == ended.Id || (!address.Equals(r.Address) && !address.Equals(r.NextAddress)));

    public AttachmentRecord? Find(NetworkUid network, string name) =>
        Named(name).FirstOrDefault(r => !r.Releasing && r.Network == network && string.Equals(r.Name, name, StringComparison.Ordinal));

    /// <summary>Returns the attachments whose names are the same in the DNS, which ignores case. Includes those that are being released.</summary>
    public ImmutableArray<AttachmentRecord> Named(string name) => Names.GetValueOrDefault(name, []);

    /// <summary>Returns the attachments with a MAC. Includes those that are being released.</summary>
    public ImmutableArray<AttachmentRecord> Owning(PhysicalAddress mac) => Macs.GetValueOrDefault(mac, []);
}

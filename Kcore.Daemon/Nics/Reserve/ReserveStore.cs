using System.Buffers.Binary;
using System.Collections.Immutable;
using System.Net;
using Kcore.Daemon.Attachments;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Persistence;
using Microsoft.Data.Sqlite;

namespace Kcore.Daemon.Nics.Reserve;

/// <summary>Keeps the <see cref="ReserveRecord"/> in the state database.</summary>
internal sealed class ReserveStore(StateDatabase database, MetaStore meta) : RecordTable<ReserveRecord>(database, Read(database, meta))
{
    private const string HolderKey = "reserve.holder";
    private const string EpochKey = "reserve.epoch";

    /// <summary>The epoch of the cluster in which all addresses of the record were granted.</summary>
    public uint Epoch { get; private set; } = (uint)(meta.Number(EpochKey) ?? 1);

    /// <summary>
    /// Applies a recovery of the cluster: removes all addresses that no NIC uses. Addresses of NICs stay in the record, because they must be reported to the
    /// log.
    /// </summary>
    /// <exception cref="StorageException">The result is unknown. Repeating the call is safe.</exception>
    public void Enter(uint epoch)
    {
        if (epoch == Epoch)
        {
            return;
        }

        Change(book => book.Ended());
        meta.Set((EpochKey, (ulong)epoch));
        Epoch = epoch;
    }

    /// <summary>
    /// Gives the highest available address to an attachment that has none. Returns null if there is no such address. The attachment gets a new id, because the
    /// log may already have allocated another address to the old id.
    /// </summary>
    /// <param name="table">The table that contains the attachment.</param>
    /// <param name="attachment">The attachment whose request was not answered.</param>
    /// <param name="isElsewhere">True for an address that is known to be in use.</param>
    /// <exception cref="StorageException">Nothing was changed.</exception>
    public AttachmentRecord? Take(AttachmentTable table, AttachmentId attachment, Func<IPAddress, bool> isElsewhere)
    {
        lock (Turn)
        {
            AttachmentSet now = table.Current.Current;
            if (!now.Records.TryGetValue(attachment, out AttachmentRecord? asked))
            {
                return null;
            }

            HashSet<IPAddress> here = [.. now.Records.Values.Where(r => r.Network == asked.Network).Select(r => r.Address).OfType<IPAddress>()];
            ReserveRecord book = Current.Current;
            uint? wanted = asked.Wanted is { } only ? Ipv4.ToNumber(only) : null;
            if (book.Highest(asked.Network, wanted, a => Ipv4.ToAddress(a) is var address && (here.Contains(address) || isElsewhere(address))) is not { } row)
            {
                return null;
            }

            AttachmentRecord heir = asked with { Id = new AttachmentId(Uid.NewRandom()), Address = Ipv4.ToAddress(row.Address), Grant = row.GrantIndex, Instead = asked.Id };
            ReserveRecord next = book.Taken(row, heir.Id);
            if (!table.TrySucceed(attachment, heir, c => Write(c, next.Rows[(row.Network, row.Address)])))
            {
                return null;
            }

            Current.Replace(next);
            return heir;
        }
    }

    /// <exception cref="StorageException">Nothing was changed.</exception>
    public void Change(Func<ReserveRecord, ReserveRecord> change) => Change(change, (_, after) => after, (c, after) =>
    {
        ReserveRecord before = Current.Current;
        foreach (ReserveRow row in before.Rows.Values.Where(r => !after.Rows.ContainsKey((r.Network, r.Address))))
        {
            SqlStatement.Run(c, "DELETE FROM reserve WHERE network=$0 AND address=$1", Uid.Bytes(row.Network.Value), (long)row.Address);
        }

        foreach (ReserveRow row in after.Rows.Values.Where(r => before.Rows.GetValueOrDefault((r.Network, r.Address)) != r))
        {
            Write(c, row);
        }
    });

    private static ReserveRecord Read(StateDatabase database, MetaStore meta)
    {
        List<(byte[] Holder, ReserveRow? Row)> stored = database.Read(c => SqlStatement.Query(
            c, "SELECT holder, network, address, grant_index, use, attachment FROM reserve", r => (r.GetValue(0) as byte[] ?? [], Read(r))));
        if (meta.Id(HolderKey) is { } holder && stored.TrueForAll(r => r.Row is not null && r.Holder.AsSpan().SequenceEqual(Uid.Bytes(holder))))
        {
            return new ReserveRecord(holder, stored.Select(r => r.Row!).ToImmutableSortedDictionary(r => (r.Network, r.Address), r => r));
        }

        // Part of the record is lost, so the rest cannot be trusted. Begin a new record and never use the addresses of the old one.
        UInt128 next = Uid.NewRandom();
        database.Write(c => SqlStatement.Run(c, "DELETE FROM reserve"));
        meta.Set((HolderKey, next));
        return ReserveRecord.New(next);
    }

    private static ReserveRow? Read(SqliteDataReader reader)
    {
        var use = (ReserveUse)reader.GetInt64(4);
        return reader.GetValue(1) is byte[] { Length: 16 } network
            && reader.GetInt64(2) is >= 0 and <= uint.MaxValue and var address
            && reader.GetInt64(3) is > 0 and var index
            && Enum.IsDefined(use)
            && reader.GetValue(5) is byte[] { Length: 16 } attachment
            ? new ReserveRow(new NetworkUid(BinaryPrimitives.ReadUInt128BigEndian(network)), (uint)address, (ulong)index, use, new AttachmentId(BinaryPrimitives.ReadUInt128BigEndian(attachment)))
            : null;
    }

    private void Write(SqliteConnection connection, ReserveRow row) => SqlStatement.Run(
        connection,
        """
        INSERT INTO reserve (network, address, grant_index, holder, use, attachment) VALUES ($0, $1, $2, $3, $4, $5)
        ON CONFLICT (network, address) DO UPDATE SET grant_index=excluded.grant_index, holder=excluded.holder, use=excluded.use, attachment=excluded.attachment
        """,
        Uid.Bytes(row.Network.Value), (long)row.Address, (long)row.GrantIndex, Uid.Bytes(Current.Current.Holder), (long)row.Use, Uid.Bytes(row.Attachment.Value));
}

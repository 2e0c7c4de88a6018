using System.Net;
using Kcore.Daemon.Attachments;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Nics.Reserve;
using Kcore.Daemon.Persistence;
using Kcore.Daemon.Tests.Attachments;
using Kcore.Daemon.Tests.Persistence;

namespace Kcore.Daemon.Tests.Nics.Reserve;

public sealed class ReserveStoreTests : IDisposable
{
    private readonly TestDatabase _test = new();

    [Fact]
    public void A_used_address_is_used_and_its_nic_has_it_also_after_a_crash()
    {
        (ReserveStore store, AttachmentTable table) = Open();
        table.Change(_ => AttachmentTableTests.Record(1));
        Fill(store);
        AttachmentRecord? helped = store.Take(table, new AttachmentId(1), _ => false);

        Assert.Equal(("10.250.0.254", 7ul, new AttachmentId(1)), (helped!.Address!.ToString(), helped.Grant, helped.Instead));
        Assert.NotEqual(new AttachmentId(1), helped.Id);
        Assert.Equal(helped, Assert.Single(table.Current.Current.Wanted));
        Assert.True(table.Current.Current.Records[new AttachmentId(1)].Releasing);

        (ReserveStore again, AttachmentTable stored) = Open(_test.Reopen());
        Assert.Equal(store.Current.Current.Holder, again.Current.Current.Holder);
        Assert.Equal(store.Current.Current.Rows, again.Current.Current.Rows);
        Assert.Equal(helped, stored.Current.Current.Records[helped.Id]);
        stored.Change(_ => AttachmentTableTests.Record(2, "web-02"));
        Assert.Equal("10.250.0.253", again.Take(stored, new AttachmentId(2), _ => false)!.Address!.ToString());
        stored.Change(_ => AttachmentTableTests.Record(3, "web-03"));
        Assert.Null(again.Take(stored, new AttachmentId(3), _ => false));
    }

    [Fact]
    public void Nothing_is_used_when_the_disk_refuses_it()
    {
        (ReserveStore store, AttachmentTable table) = Open();
        table.Change(_ => AttachmentTableTests.Record(1));
        Fill(store);
        _test.Database.Write(c => SqlStatement.Run(c, "ALTER TABLE reserve RENAME TO hidden"));

        Assert.Throws<StorageException>(() => store.Take(table, new AttachmentId(1), _ => false));
        Assert.Throws<StorageException>(() => store.Change(b => b.GivenUp(new NetworkUid(1))));

        Assert.True(store.Current.Current.HasAny(new NetworkUid(1)));
        Assert.Equal(AttachmentTableTests.Record(1), Assert.Single(table.Current.Current.Records.Values));
        Assert.Equal(AttachmentTableTests.Record(1), Assert.Single(new AttachmentTable(_test.Reopen()).Current.Current.Records.Values));
    }

    [Fact]
    public void A_NIC_that_is_released_or_has_an_address_takes_none_from_the_reserve()
    {
        (ReserveStore store, AttachmentTable table) = Open();
        Fill(store);
        table.Change(_ => AttachmentTableTests.Record(1) with { Releasing = true });
        table.Change(_ => AttachmentTableTests.Record(2, address: "10.250.0.2"));

        Assert.Null(store.Take(table, new AttachmentId(1), _ => false));
        Assert.Null(store.Take(table, new AttachmentId(2), _ => false));
        Assert.Null(store.Take(table, new AttachmentId(3), _ => false));
        Assert.All(store.Current.Current.Rows.Values, r => Assert.Equal(ReserveUse.Available, r.Use));
    }

    [Fact]
    public void A_NIC_gets_only_the_address_that_it_requested_and_never_one_that_another_NIC_has()
    {
        (ReserveStore store, AttachmentTable table) = Open();
        Fill(store);
        table.Change(_ => AttachmentTableTests.Record(1) with { Wanted = IPAddress.Parse("10.250.0.9") });
        Assert.Null(store.Take(table, new AttachmentId(1), _ => false));
        table.Change(_ => AttachmentTableTests.Record(2) with { Wanted = IPAddress.Parse("10.250.0.253") });
        Assert.Equal("10.250.0.253", store.Take(table, new AttachmentId(2), _ => false)!.Address!.ToString());
        table.Change(_ => AttachmentTableTests.Record(3, address: "10.250.0.254"));
        table.Change(_ => AttachmentTableTests.Record(4));
        Assert.Null(store.Take(table, new AttachmentId(4), _ => false));
    }

    [Fact]
    public void A_record_of_which_a_part_is_lost_is_followed_by_an_empty_one_of_another_name()
    {
        (ReserveStore store, _) = Open();
        Fill(store);
        UInt128 before = store.Current.Current.Holder;
        _test.Database.Write(c => SqlStatement.Run(c, "UPDATE reserve SET network=x'01' WHERE address=(SELECT max(address) FROM reserve)"));

        ReserveRecord after = Open(_test.Reopen()).Store.Current.Current;
        Assert.NotEqual(before, after.Holder);
        Assert.Empty(after.Rows);
        Assert.Equal(after.Holder, Open(_test.Reopen()).Store.Current.Current.Holder);
    }

    [Theory]
    [InlineData("DELETE FROM meta WHERE key='reserve.holder'")]
    [InlineData("UPDATE reserve SET use=9")]
    [InlineData("UPDATE reserve SET grant_index=0")]
    [InlineData("UPDATE reserve SET holder=zeroblob(16)")]
    [InlineData("UPDATE reserve SET attachment=x''")]
    [InlineData("UPDATE reserve SET address=-1")]
    public void Whatever_is_damaged_nothing_of_it_is_used(string damage)
    {
        (ReserveStore store, _) = Open();
        Fill(store);
        _test.Database.Write(c => SqlStatement.Run(c, damage.Replace("address=-1", "address=-address", StringComparison.Ordinal)));

        ReserveRecord after = Open(_test.Reopen()).Store.Current.Current;
        Assert.NotEqual(store.Current.Current.Holder, after.Holder);
        Assert.Empty(after.Rows);
    }

    [Fact]
    public void A_copied_disk_and_a_reset_leave_no_reserve()
    {
        (ReserveStore store, _) = Open();
        Fill(store);
        new MetaStore(_test.Database).StartAfresh();

        ReserveRecord after = Open(_test.Reopen()).Store.Current.Current;
        Assert.NotEqual(store.Current.Current.Holder, after.Holder);
        Assert.Empty(after.Rows);
    }

    [Fact]
    public void What_is_settled_is_gone_from_the_disk()
    {
        (ReserveStore store, _) = Open();
        Fill(store);
        store.Change(b => b.Settled(b.Rows.Values.First()));
        store.Change(b => b.GivenUp(new NetworkUid(1)));

        ReserveRow left = Assert.Single(Open(_test.Reopen()).Store.Current.Current.Rows.Values);
        Assert.Equal(ReserveUse.GivenUp, left.Use);
    }

    public void Dispose() => _test.Dispose();

    [Fact]
    public void A_recovery_of_the_cluster_ends_what_no_nic_has_also_after_a_restart()
    {
        (ReserveStore store, AttachmentTable table) = Open();
        table.Change(_ => AttachmentTableTests.Record(1));
        Fill(store);
        store.Enter(1);
        Assert.Equal(2, store.Current.Current.Rows.Count);
        AttachmentRecord helped = store.Take(table, new AttachmentId(1), _ => false)!;

        store.Enter(2);
        Assert.Equal(helped.Id, Assert.Single(store.Current.Current.Rows.Values).Attachment);
        (ReserveStore again, _) = Open(_test.Reopen());
        Assert.Equal(2u, again.Epoch);
        Assert.Equal(store.Current.Current.Rows, again.Current.Current.Rows);
        Fill(again);
        again.Enter(2);
        Assert.True(again.Current.Current.HasAny(new NetworkUid(1)));
    }

    private static void Fill(ReserveStore store) => store.Change(b => b.Told(new NetworkUid(1), [ReserveRecordTests.Grant(254, 7), ReserveRecordTests.Grant(253, 7)]));

    private (ReserveStore Store, AttachmentTable Table) Open(StateDatabase? database = null)
    {
        database ??= _test.Database;
        return (new ReserveStore(database, new MetaStore(database)), new AttachmentTable(database));
    }
}

using System.Net;
using Kcore.Daemon.Attachments;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Dataplane.Facts;
using Kcore.Daemon.Nics;
using Kcore.Daemon.Nics.Reserve;
using Kcore.Daemon.Persistence;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Tests.Attachments;
using Kcore.Daemon.Tests.Catalog;
using Kcore.Daemon.Tests.Consensus.State;
using Kcore.Daemon.Tests.Persistence;
using Kcore.Gossip;
using Kcore.TestKit;
using Microsoft.Data.Sqlite;

namespace Kcore.Daemon.Tests.Nics;

/// <summary>How many log entries and journal lines a lasting failure causes. The log is real, but the clock of the loop is simulated.</summary>
public sealed class NicLoopTests
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(30);

    [Fact]
    public async Task A_full_disk_costs_one_entry_and_one_line_and_the_nic_gets_its_address_afterwards()
    {
        await using var lab = new Lab();
        await lab.StartAsync();
        await lab.Node.Proposals.ProposeAsync(Commands.Pool(network: 1, gateway: "10.88.0.1", subnet: "10.88.0.0/24"), Timeout, default);
        lab.Attach(7);
        lab.FillDisk();
        _ = lab.Run();
        await Until.SeenAsync(Timeout, "the fault is named", () => Task.FromResult(lab.Faults.StorageFaultOf(new AttachmentId(7)) is null ? "no fault" : null));

        ulong entries = await lab.PassAsync(TimeSpan.FromMinutes(5));

        Assert.Equal(0UL, entries);
        Assert.Contains("disk is full", Assert.Single(lab.Log.Lines), StringComparison.Ordinal);

        lab.EmptyDisk();
        await lab.PassAsync(TimeSpan.FromSeconds(10));
        await lab.Table.Current.WhenAsync(s => s.Records[new AttachmentId(7)].Address is not null, default).WaitAsync(Timeout);
        Assert.Equal(IPAddress.Parse("10.88.0.2"), lab.Table.Current.Current.Records[new AttachmentId(7)].Address);
        Assert.Null(lab.Faults.StorageFaultOf(new AttachmentId(7)));
    }

    [Fact]
    public async Task A_network_that_never_gets_a_pool_costs_two_entries_a_minute()
    {
        await using var lab = new Lab();
        await lab.StartAsync();
        lab.Attach(7);
        _ = lab.Run();

        ulong entries = await lab.PassAsync(TimeSpan.FromMinutes(5));

        Assert.InRange(entries, 5UL, 20UL);
        Assert.Single(lab.Log.Lines);
    }

    [Fact]
    public async Task A_nic_whose_network_gets_its_pool_late_gets_its_address_soon_afterwards()
    {
        await using var lab = new Lab();
        await lab.StartAsync();
        lab.Attach(7);
        _ = lab.Run();
        await lab.PassAsync(TimeSpan.FromMinutes(5));

        // The pauses between two attempts are up to half a minute long by now.
        await lab.Node.Proposals.ProposeAsync(Commands.Pool(network: 1, gateway: "10.88.0.1", subnet: "10.88.0.0/24"), Timeout, default);
        await lab.Node.Catalog.Current.WhenAsync(s => s.View.Pools.Count > 0, default).WaitAsync(Timeout);
        await lab.PassAsync(TimeSpan.FromSeconds(3));
        await lab.Table.Current.WhenAsync(s => s.Records[new AttachmentId(7)].Address is not null, default).WaitAsync(Timeout);
    }

    [Fact]
    public async Task A_nic_local_to_the_node_that_cannot_be_removed_from_a_full_disk_does_not_end_the_daemon()
    {
        await using var lab = new Lab();
        await lab.StartAsync();
        lab.Attach(7, local: true);
        lab.FillDisk();
        Task running = lab.Run();
        await lab.PassAsync(TimeSpan.FromMinutes(1));
        Assert.False(running.IsCompleted, running.Exception?.Message);

        lab.EmptyDisk();
        await lab.PassAsync(TimeSpan.FromMinutes(1));
        await lab.Table.Current.WhenAsync(s => s.Records.IsEmpty, default).WaitAsync(Timeout);
        Assert.Single(lab.Log.Lines);
    }

    [Fact]
    public async Task The_address_of_an_ended_guest_does_not_rest_while_another_guest_gets_none()
    {
        await using var lab = new Lab();
        await lab.StartAsync();
        await lab.Node.Proposals.ProposeAsync(Commands.Pool(network: 1, gateway: "10.88.0.1", subnet: "10.88.0.0/30"), Timeout, default);
        _ = lab.Run();
        foreach (uint id in new uint[] { 7, 8, 9 })
        {
            lab.Table.Change(_ => AttachmentTableTests.Record(id) with { Network = new NetworkUid(Commands.Id(1)), Mac = Commands.Mac(id), Rest = TimeSpan.FromHours(1) });
            AttachmentSet set = await lab.Table.Current.WhenAsync(s => s.Records[new AttachmentId(id)].Address is not null, default).WaitAsync(Timeout);
            Assert.Equal(IPAddress.Parse("10.88.0.2"), set.Records[new AttachmentId(id)].Address);
            lab.Table.Change(new AttachmentId(id), r => r with { Releasing = true });
        }
    }

    [Fact]
    public async Task On_a_full_network_the_guest_that_ended_last_keeps_its_address_although_it_started_first()
    {
        await using var lab = new Lab();
        await lab.StartAsync();
        await lab.Node.Proposals.ProposeAsync(Commands.Pool(network: 1, gateway: "10.88.0.1", subnet: "10.88.0.0/29"), Timeout, default);
        _ = lab.Run();
        async Task<IPAddress> StartAsync(uint id)
        {
            lab.Table.Change(_ => AttachmentTableTests.Record(id) with { Network = new NetworkUid(Commands.Id(1)), Mac = Commands.Mac(id), Rest = TimeSpan.FromHours(1) });
            return (await lab.Table.Current.WhenAsync(s => s.Records[new AttachmentId(id)].Address is not null, default).WaitAsync(Timeout)).Records[new AttachmentId(id)].Address!;
        }

        IPAddress[] addresses = [await StartAsync(1), await StartAsync(2), await StartAsync(3)];
        lab.Table.Change(new AttachmentId(3), r => r with { Releasing = true });
        await StartAsync(4);
        lab.Table.Change(new AttachmentId(1), r => r with { Releasing = true });
        await StartAsync(5);

        Assert.Equal(addresses[2], await StartAsync(6));
        Assert.True(lab.Table.Current.Current.Records[new AttachmentId(1)].IsResting);
    }

    [Fact]
    public async Task A_drained_node_takes_back_the_nic_of_a_vm_that_has_stayed_on_it()
    {
        var catalog = new GivenCatalog();
        await using var lab = new Lab(catalog);
        await lab.StartAsync();
        lab.Node.Identity.Duty = Duty.Drained;
        NodeId self = lab.Node.Self.Id;
        catalog.Current.Replace(TestFacts.Snapshot(
        [
            TestFacts.Node(TestFacts.A), TestFacts.Node(self, "node-b", "192.0.2.11"), TestFacts.Claim(TestFacts.Created(TestFacts.A, "prod", 1, 5)),
            TestFacts.Move(9, 5, begun: 3, to: self), TestFacts.Vm(self, TestFacts.VmFact(7, "web-01")),
        ]));

        _ = lab.Run();

        AttachmentSet set = await lab.Table.Current.WhenAsync(s => !s.Records.IsEmpty, default).WaitAsync(Timeout);
        Assert.Equal(new MoveId(9), Assert.Single(set.Records.Values).PreparedFor);
    }

    [Fact]
    public async Task A_new_move_keeps_nothing_of_the_namespace_of_an_aborted_one()
    {
        var catalog = new GivenCatalog();
        await using var lab = new Lab(catalog);
        await lab.StartAsync();
        NodeId self = lab.Node.Self.Id;
        lab.Table.Change(_ => AttachmentTableTests.Record(1, address: "10.88.0.2") with
        {
            Network = new NetworkUid(5),
            PreparedFor = new MoveId(8),
            Netns = "/run/netns/first",
            NetnsIdentity = "first",
        });
        catalog.Current.Replace(TestFacts.Snapshot(
        [
            TestFacts.Node(TestFacts.A), TestFacts.Node(self, "node-b", "192.0.2.11"),
            TestFacts.Claim(TestFacts.Created(TestFacts.A, "prod", 1, 5)), TestFacts.Move(9, 5, begun: 3, to: self),
        ]));

        _ = lab.Run();

        AttachmentSet set =
            await lab.Table.Current.WhenAsync(s => s.Wanted.Any(r => r.PreparedFor == new MoveId(9)), default).WaitAsync(Timeout);
        Assert.Null(Assert.Single(set.Wanted).NetnsIdentity);
    }

    private sealed class Lab : IAsyncDisposable
    {
        private readonly TestDatabase _test = new();
        private readonly SteppedTime _time = new();
        private readonly CancellationTokenSource _stop = new();
        private readonly IReconciler[] _loops;
        private Task _running = Task.CompletedTask;
        private uint _steps;

        /// <param name="catalog">Replaces the catalog of the node for the moves of NICs.</param>
        public Lab(ICatalog? catalog = null)
        {
            Table = new AttachmentTable(_test.Database);
            var reserve = new ReserveStore(_test.Database, new MetaStore(_test.Database));
            var help = new ReserveHelp(Node.Self, Table, reserve, Node.Quorum, Node.Consensus, Node.Catalog, Node.Events, _time, Log);
            var kernel = new DataplaneReports(Node.Self, Node.Events, _time, Log);
            _loops =
            [
                new LeaseLoop(Node.Self, Table, help, Node.Proposals, Node.Consensus, Node.Catalog, Faults, Node.Events, _time, Log),
                new NicLoop(Node.Self, Node.Identity, Table, catalog ?? Node.Catalog, kernel, Node.Proposals, Node.Events, _time, Log),
            ];
        }

        public LoneNode Node { get; } = new();

        public AttachmentTable Table { get; }

        public NicFaults Faults { get; } = new();

        public RecordedLog Log { get; } = new();

        public Task StartAsync() => Node.StartAsync();

        public void Attach(UInt128 id, bool local = false) => Table.Change(
            _ => AttachmentTableTests.Record(id) with { Network = new NetworkUid(Commands.Id(1)), Local = local, Releasing = local });

        /// <returns>Ends with the first of the loops.</returns>
        public Task Run()
        {
            Task[] running = [.. _loops.Select(l => l.RunAsync(_stop.Token))];
            _running = Task.WhenAll(running);
            return Task.WhenAny(running).Unwrap();
        }

        /// <summary>Makes every write to the table fail, as SQLite does on a full disk.</summary>
        public void FillDisk() => Each("CREATE TRIGGER full_{0} BEFORE {0} ON attachment BEGIN SELECT RAISE(ABORT, 'database or disk is full'); END");

        public void EmptyDisk() => Each("DROP TRIGGER full_{0}");

        /// <summary>Advances the clock of the loop. In every second, the test adds one command to the log, which gives the loop time to add its own.</summary>
        /// <returns>The number of entries that the loop has added.</returns>
        public async Task<ulong> PassAsync(TimeSpan time)
        {
            ulong before = Node.Consensus.Status!.AppliedIndex;
            ulong own = 0;
            for (var passed = TimeSpan.Zero; passed < time; passed += TimeSpan.FromSeconds(1), own++)
            {
                _time.Advance(TimeSpan.FromSeconds(1));
                await Node.Proposals.ProposeAsync(Commands.Release(100 + _steps++), Timeout, default);
            }

            // The status follows the answer to a proposal.
            await Until.SeenAsync(
                "the status has all proposals",
                () => Task.FromResult(Node.Consensus.Status!.AppliedIndex >= before + own ? null : "not yet"));
            return Node.Consensus.Status!.AppliedIndex - before - own;
        }

        public async ValueTask DisposeAsync()
        {
            await _stop.CancelAsync();
            await _running.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            await Node.DisposeAsync();
            _test.Dispose();
            _stop.Dispose();
        }

        private void Each(string statement) => _test.Database.Write(c =>
        {
            foreach (string change in new[] { "INSERT", "UPDATE", "DELETE" })
            {
                using SqliteCommand command = c.CreateCommand();
                command.CommandText = string.Format(System.Globalization.CultureInfo.InvariantCulture, statement, change);
                command.ExecuteNonQuery();
            }
        });
    }
}

using Kcore.Daemon.Dataplane;
using Kcore.Daemon.Dataplane.Apply;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Dataplane.Observed;
using Kcore.Daemon.Dataplane.Plan;
using Kcore.Daemon.Programs;
using Kcore.Netlink.Namespaces;
using Kcore.Netlink.Route;

namespace Kcore.Daemon.Tests.Dataplane;

/// <summary>Counts the work of passes with the real kernel, on a small and on a large node.</summary>
public sealed class PassCostKernelTests(ITestOutputHelper output)
{
    private const int KiB = 1024;

    /// <param name="Messages">See <see cref="RouteSocket.Messages"/>.</param>
    /// <param name="Bytes">Allocated for the wanted state and for the pass.</param>
    private sealed record Work(long Messages, long Bytes, int Processes);

    /// <param name="CanLock">False on a kernel on which only nft can change the tables.</param>
    private sealed record Costs(Work Idle, Work Repair, Work Rule, Work Overlay, bool CanLock);

    [Fact]
    public async Task A_change_costs_the_same_on_a_large_node_and_an_idle_pass_grows_in_proportion()
    {
        const int Nics = 100, Overlays = 20;
        Costs small = await MeasureAsync(1, 2), manyNics = await MeasureAsync(1, 2 + Nics), wide = await MeasureAsync(1 + Overlays, 2);

        AssertWithin(new Work(140, 120 * KiB, 0), small.Idle);
        AssertWithin(Grown(small.Idle, Nics, messages: 8, 5 * KiB), manyNics.Idle);
        AssertWithin(Grown(small.Idle, Overlays, messages: 16, 10 * KiB), wide.Idle);

        AssertWithin(new Work(28, 110 * KiB, 0), small.Repair);
        AssertWithin(Grown(small.Repair, Nics, messages: 0, 0), manyNics.Repair);
        AssertWithin(Grown(small.Repair, Overlays, messages: 0, 0), wide.Repair);

        AssertWithin(new Work(0, 120 * KiB, 1), small.Rule);
        AssertWithin(Grown(small.Rule, Nics, messages: 0, 64), manyNics.Rule);
        AssertWithin(Grown(small.Rule, Overlays, messages: 0, KiB), wide.Rule);

        // A new overlay is compared with the addresses, routes and VNIs of the host.
        AssertWithin(new Work(90, 240 * KiB, small.CanLock ? 0 : 1), small.Overlay);
        AssertWithin(Grown(small.Overlay, Nics, messages: 0, 0), manyNics.Overlay);
        AssertWithin(Grown(small.Overlay, Overlays, messages: 5, 6 * KiB), wide.Overlay);
    }

    /// <summary>The allowance covers the kernel's own neighbour entries, and buffers that another thread has rented.</summary>
    private static Work Grown(Work work, int objects, int messages, int bytes) =>
        work with { Messages = work.Messages + 4 + (objects * messages), Bytes = work.Bytes + (8 * KiB) + (objects * bytes) };

    private static void AssertWithin(Work limit, Work work) => Assert.True(
        work.Messages <= limit.Messages && work.Bytes <= limit.Bytes && work.Processes <= limit.Processes, $"{work} exceeds {limit}");

    private async Task<Costs> MeasureAsync(int overlays, int nics)
    {
        await using KernelLab lab = new();
        LabNode node = lab.AddNode(1);
        HomeNamespace home = new(NetworkNamespace.Named(node.Namespace));
        using RouteSocket socket = home.OpenRoute();
        NftProcess nft = new(home, TimeProvider.System);
        using LockedTables tables = new(home, nft, isWanted: true);
        using RulesetReader rulesets = new(home, new OnOneThread(tables));
        DataplanePass pass = PassTests.NewPass(lab, home, socket, rulesets);
        OverlayIntent prod = Intents.Prod with { LocalNics = [.. Enumerable.Range(3, nics).Select(host => Filtered(host, 22))] };
        DataplaneIntent intent = Intents.With([prod, .. Enumerable.Range(0, overlays).Select(Intents.Numbered)]) with
        {
            Transit = Intents.Transit(1, 2, 3),
        };
        DesiredState desired = DesiredStateBuilder.From(intent);
        await CompleteAsync(_ => { });

        var costs = new Costs(
            await LeastAsync(_ => { }, IdleAsync),
            await LeastAsync(
                _ => KernelLab.In(node.Namespace, $"bridge fdb del 00:00:00:00:00:00 dev {prod.VxlanDevice} dst {Intents.Vtep(2)}"),
                () => ChangeAsync(pass.RepairOf([prod.VxlanDevice]))),
            await LeastAsync(
                i => intent = intent with
                {
                    Overlays = intent.Overlays.SetItem(0, prod with { LocalNics = prod.LocalNics.SetItem(0, Filtered(3, 80 + i)) }),
                },
                FollowAsync),
            await LeastAsync(i => intent = intent with { Overlays = intent.Overlays.Add(Intents.Numbered(200 + i)) }, FollowAsync),
            tables.Locking == Locking.On);
        output.WriteLine($"{overlays} overlays, {nics} NICs: {costs}");
        rulesets.Invalidate();
        await IdleAsync();
        return costs;

        // The first round also fills caches.
        async Task<Work> LeastAsync(Action<int> prepare, Func<Task> work)
        {
            List<Work> rounds = [];
            for (int i = 0; i < 3; i++)
            {
                prepare(i);
                Work before = Now();
                Task task = work();
                Work after = Now();
                Assert.True(task.IsCompleted, "the pass has left the thread whose allocations are counted");
                await task;
                rounds.Add(new Work(after.Messages - before.Messages, after.Bytes - before.Bytes, after.Processes - before.Processes));
            }

            return new Work(rounds.Min(r => r.Messages), rounds.Min(r => r.Bytes), rounds.Max(r => r.Processes));
        }

        Work Now() => new(socket.Messages, GC.GetAllocatedBytesForCurrentThread(), nft.Starts);

        Task FollowAsync() => ChangeAsync(pass.ChangeUntil(desired = DesiredStateBuilder.From(intent, desired)));

        async Task ChangeAsync(PartialChange? change) =>
            Assert.NotNull(await pass.ChangeAsync(change!, desired, (_, _) => true, _ => { }, () => { }, CancellationToken.None));

        Task IdleAsync() => CompleteAsync(made => Assert.Fail($"left to do: {made.Step}"));

        Task CompleteAsync(Action<StepResult> made) =>
            pass.RunAsync(desired, readNft: true, readForeign: true, _ => TimeSpan.Zero, made, TimeSpan.Zero, CancellationToken.None);
    }

    private static LocalNicIntent Filtered(int host, int port) =>
        Intents.Tap($"vm{host}", host) with { Filter = new([Intents.Allow(port)]) };

    /// <summary>Blocks instead of returning an incomplete task, so that a whole pass runs on the thread of its caller.</summary>
    private sealed class OnOneThread(INftables real) : INftables
    {
        public Task<NftTables?> ReadAsync(CancellationToken cancellationToken) => Ended(Task.Run(() => real.ReadAsync(cancellationToken)));

        public Task<ForeignRuleset> ReadForeignAsync(CancellationToken cancellationToken) =>
            Ended(Task.Run(() => real.ReadForeignAsync(cancellationToken)));

        public Task ReplaceAsync(NftTables? tables, NftTables? before, CancellationToken cancellationToken) =>
            Ended(Task.Run(() => real.ReplaceAsync(tables, before, cancellationToken), cancellationToken));

        public Task ChangeAsync(
            IEnumerable<(string Set, string Element)> gone, IEnumerable<(string Set, string Element)> added,
            CancellationToken cancellationToken) =>
            Ended(Task.Run(() => real.ChangeAsync(gone, added, cancellationToken), cancellationToken));

        private static T Ended<T>(T task)
            where T : Task
        {
            Task.WaitAny(task);
            return task;
        }
    }
}

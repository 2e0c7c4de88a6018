using Kcore.VmSimulation.Nodes;
using Kcore.VmSimulation.Runtime;
using Kcore.VmSimulation.Workload;

namespace Kcore.VmSimulation.Checks;

/// <summary>
/// One of two runs of a seed that differ only in their links. After any one fault, the protected guest with links must be available
/// whenever the one without them is.
/// </summary>
internal sealed class LinkTwin : IDisposable
{
    /// <summary>One of this many seeds has twins.</summary>
    private const int SeedsPerCase = 8;

    private const int SecondsCompared = 60;

    /// <summary>The guests do not write at the same moments, so one may wait for its disk while the other one is idle.</summary>
    private const int SecondsTolerated = 5;

    /// <summary>Enough for a loose cable to cause the verdict, and for a failover after that.</summary>
    private static readonly TimeSpan Reaction = TimeSpan.FromSeconds(120);

    private static readonly TimeSpan LongestWrite = TimeSpan.FromSeconds(5);

    private readonly Scheduler _scheduler;
    private readonly SimulatedCluster _cluster;
    private readonly Promises _promises;
    private readonly Users _users;

    /// <summary>Whether the guest was available, for each second of the comparison.</summary>
    private readonly List<bool> _available = [];

    private LinkTwin(int seed, TextWriter? journal)
    {
        _scheduler = new Scheduler(seed, journal);
        var writes = new WriteHistory(_scheduler);
        _cluster = new SimulatedCluster(_scheduler, writes, hasWitness: _scheduler.OneIn(2), comparesOften: false);
        _promises = new Promises(_cluster, writes);
        _users = new Users(_cluster, _promises, writes);
    }

    private enum Role
    {
        Owner,
        Replica,
        Third,
    }

    private enum Layout
    {
        OwnerToReplica,
        OwnerToThird,
        AllPairs,
        ReplicaToThird,
    }

    /// <returns>The violation. Null if there is none, or if the seed has no twins.</returns>
    public static async Task<string?> CompareAsync(int seed, TextWriter? journal)
    {
        if (seed % SeedsPerCase != 1)
        {
            return null;
        }

        var given = Case.Of(seed / SeedsPerCase);
        using var plain = new LinkTwin(seed, journal);
        await plain.RunAsync(given, hasLinks: false);
        using var linked = new LinkTwin(seed, journal);
        await linked.RunAsync(given, hasLinks: true);

        int worse = plain._available.Zip(linked._available).Count(second => second is (true, false));
        string? violation = plain._scheduler.Violation ?? linked._scheduler.Violation;
        if (violation is null && worse > SecondsTolerated)
        {
            violation = $"a link makes a guest unavailable for {worse} of {SecondsCompared} s in which it works without the link";
        }

        return violation is null ? null : $"{violation} ({given})";
    }

    public void Dispose() => _cluster.Dispose();

    private Task RunAsync(Case given, bool hasLinks) => _scheduler.RunAsync(TellAsync(given, hasLinks), _promises.Check);

    private async Task TellAsync(Case given, bool hasLinks)
    {
        _scheduler.Note($"twin {(hasLinks ? "with" : "without")} links: {given}");
        _cluster.AutomaticMigration = given.Migration;
        Dictionary<Role, SimulatedNode> nodes = await ProtectAsync();
        var faults = new LinkFaults(_cluster, new Random(_scheduler.Random.Next()));
        if (hasLinks)
        {
            _cluster.Cabling.Connect(given.Layout switch
            {
                Layout.OwnerToReplica => [(nodes[Role.Owner], nodes[Role.Replica])],
                Layout.OwnerToThird => [(nodes[Role.Owner], nodes[Role.Third])],
                Layout.ReplicaToThird => [(nodes[Role.Replica], nodes[Role.Third])],
                _ => LinkFaults.AllPairs(_cluster),
            });
        }

        await _scheduler.DelayAsync(LinkFaults.FirstProbes);
        await faults.CauseAsync(given.Fault, nodes[given.Victim], WatchAsync());
    }

    private async Task<Dictionary<Role, SimulatedNode>> ProtectAsync()
    {
        await _scheduler.DelayAsync(TimeSpan.FromSeconds(1.5));
        do
        {
            // A user sometimes cancels a command.
            _users.Create(isProtected: true);
            await _scheduler.DelayAsync(TimeSpan.FromSeconds(5));
        }
        while (!_cluster.Nodes.Exists(node => node.Records.Any()));

        if (!await _scheduler.UntilAsync(() => Protected().Any(), 60))
        {
            throw new TimeoutException("the VM of a twin is never protected");
        }

        (SimulatedNode owner, SimulatedNode replica) = Protected().First();
        SimulatedNode third = _cluster.Nodes.Where(node => node != owner && node != replica).MaxBy(node => node.IsWitness)!;
        return new() { [Role.Owner] = owner, [Role.Replica] = replica, [Role.Third] = third };

        IEnumerable<(SimulatedNode Owner, SimulatedNode Replica)> Protected() =>
            from wish in _promises.Wishes
            from holder in _promises.HoldersOf(wish.Vm)
            where Promises.IsProtected(holder.Node, holder.Vm) && IsAvailableOn(holder.Node)
            select (holder.Node, _cluster[holder.Vm.Protection!.Peer!.Value]);
    }

    private async Task WatchAsync()
    {
        await _scheduler.DelayAsync(Reaction);
        while (_available.Count < SecondsCompared)
        {
            _available.Add(_cluster.Nodes.Exists(IsAvailableOn));
            await _scheduler.DelayAsync(TimeSpan.FromSeconds(1));
        }
    }

    /// <summary>Whether a guest of the node runs, completes its writes, and reaches the router of the LAN.</summary>
    private bool IsAvailableOn(SimulatedNode node) => _cluster.Cabling.HasLan(node)
        && node.Machine.Hypervisors.Exists(qemu => qemu.Runs && !(_scheduler.Now - qemu.Guest.WaitingSince > LongestWrite));

    private sealed record Case(Fault Fault, Role Victim, Layout Layout, AutomaticMigration Migration)
    {
        /// <summary>Consecutive numbers go through all combinations.</summary>
        public static Case Of(int number)
        {
            (int rest, int fault) = Math.DivRem(number, LinkFaults.All.Length);
            (int round, int role) = Math.DivRem(rest, Enum.GetValues<Role>().Length);
            var layout = (Layout)(round % Enum.GetValues<Layout>().Length);
            var migration = (AutomaticMigration)((fault + round) % Enum.GetValues<AutomaticMigration>().Length);

            // Without a link to the replica, the guest goes on degraded. Only a migration can move it then (docs/reference/lan.md).
            bool needsMigration = layout == Layout.OwnerToThird;
            return new Case(LinkFaults.All[fault], (Role)role, layout, needsMigration ? AutomaticMigration.Works : migration);
        }

        public override string ToString() => $"{Fault} of the {Victim}, links {Layout}, migration {Migration}";
    }
}

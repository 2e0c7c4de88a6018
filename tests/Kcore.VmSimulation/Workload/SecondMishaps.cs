using Kcore.Daemon.Catalog;
using Kcore.Daemon.Vms.Commands;
using Kcore.Daemon.Vms.HighAvailability;
using Kcore.Daemon.Vms.Records;
using Kcore.VmSimulation.Checks;
using Kcore.VmSimulation.Nodes;
using Kcore.VmSimulation.Qemu;
using Kcore.VmSimulation.Runtime;

namespace Kcore.VmSimulation.Workload;

/// <summary>Ends a story with a healthy cluster: the failover of a VM is impossible, so it is given up. Its host returns.</summary>
internal sealed class SecondMishaps(SimulatedCluster cluster, Promises promises)
{
    private Scheduler Scheduler => cluster.Scheduler;

    public async Task PlayAsync()
    {
        // Commands and failovers of the story may still be under way.
        await Scheduler.DelayAsync(TimeSpan.FromSeconds(30));
        if (promises.IsRewound || promises.HasLosses || cluster.Nodes.Exists(node => !node.Hears(node) || node.IsFull)
            || promises.Wishes.SelectMany(wish => promises.HoldersOf(wish.Vm)).ToArray() is not [(var owner, var vm)]
            || owner.Machine.Hypervisors is not [{ Runs: true } guest] || (vm.Protection is not null && !Promises.IsProtected(owner, vm)))
        {
            return;
        }

        SimulatedNode? peer = vm.Protection?.Peer is { } id ? cluster[id] : null;
        await (peer is null ? Task.CompletedTask : FailOverInVainAsync(owner, peer, guest));
        owner.Machine.Note("loses its power");
        owner.Machine.PowerOff(isOrderly: false);
        promises.NoteHarm(owner);
        await (peer is null ? Scheduler.DelayAsync(TimeSpan.FromSeconds(20)) : LoseReplicaAsync(peer, vm));

        SimulatedNode survivor = Scheduler.Pick(cluster.Nodes.FindAll(node => node != owner));
        string? refusal = await RefusalAsync(survivor, daemon => daemon.Get<VmAbandonment>().RunAsync(vm.Name, dryRun: false, default));
        Demand(refusal is null, $"a VM that cannot fail over is not abandoned: {refusal}");

        owner.Start();
        await Scheduler.UntilAsync(() => owner.Machine.Hypervisors is not [] || owner.Find(vm.Name) is null, 60);
        Demand(owner.Machine.Hypervisors is [], "a host starts a VM that was given up");
        Demand(owner.Daemon!.Findings.Any(f => f.Key.Kind == "kept-disk"), "no finding names the disk of a VM that was given up");
        cluster.Coverage.Note(Situation.HostOfAbandonedVmReturns);
    }

    private async Task FailOverInVainAsync(SimulatedNode owner, SimulatedNode peer, SimulatedQemu guest)
    {
        peer.Machine.LacksMemory = true;
        string? refusal = await FailOverAsync(owner, guest.Vm, new FailoverConsent(Force: Scheduler.OneIn(2)));
        Demand(refusal is not null && guest.Process.IsAlive, "a failover ends a guest although the other node cannot start it");
        peer.Machine.LacksMemory = false;
        cluster.Coverage.Note(Situation.HopelessFailoverIsRefused);
    }

    private async Task LoseReplicaAsync(SimulatedNode peer, VmRecord vm)
    {
        peer.Machine.Find(peer.Machine.FilesOf(vm.Name).Disk)!.Damage(content => content.Resized(0));
        promises.NoteDamage(peer, vm);
        await Scheduler.DelayAsync(TimeSpan.FromSeconds(20));
        Demand(peer.Daemon!.Findings.Any(f => f.Key.Kind == "replica-unusable"), "no finding says that a short replica is unusable");
        Demand(await FailOverAsync(peer, vm.Name, new(Force: true, OwnerIsOff: true)) is not null, "a failover uses a short replica");
        if (Scheduler.OneIn(2))
        {
            await RefusalAsync(peer, daemon => daemon.Get<VmStandby>().SetAsideUnusableAsync(vm.Name));
            Demand(peer.Find(vm.Name) is null, "a short replica keeps the name that a restore needs");
            cluster.Coverage.Note(Situation.UnusableReplicaIsSetAside);
        }
    }

    private static Task<string?> FailOverAsync(SimulatedNode node, string vm, FailoverConsent consent) =>
        RefusalAsync(node, daemon => daemon.Get<VmFailover>().RunAsync(vm, consent));

    /// <returns>Null if the command has succeeded.</returns>
    private static async Task<string?> RefusalAsync(SimulatedNode node, Func<SimulatedDaemon, Task> command)
    {
        try
        {
            await node.Daemon!.Process.Run(async () => await command(node.Daemon));
            return null;
        }
        catch (RefusedException e)
        {
            return e.Message;
        }
    }

    private void Demand(bool isKept, string violation)
    {
        if (!isKept)
        {
            Scheduler.Fail(violation);
        }
    }
}

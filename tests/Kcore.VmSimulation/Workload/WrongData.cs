using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.HighAvailability;
using Kcore.Daemon.Vms.Records;
using Kcore.VmSimulation.Checks;
using Kcore.VmSimulation.Machines;
using Kcore.VmSimulation.Nodes;
using Kcore.VmSimulation.Runtime;

namespace Kcore.VmSimulation.Workload;

/// <summary>Ends a story with a healthy cluster: the drive of an owner returns old data wrongly, and reports no error.</summary>
internal sealed class WrongData(SimulatedCluster cluster, Promises promises)
{
    /// <summary>No guest writes this block.</summary>
    private const long At = 1004 << 10;

    private const byte Right = 7, Wrong = 9;

    private Scheduler Scheduler => cluster.Scheduler;

    /// <summary>The checksums of an earlier comparison prove that the replica is right.</summary>
    public async Task BeforeComparisonAsync()
    {
        if (await promises.FindHealthyAsync() is not var (owner, peer, vm))
        {
            return;
        }

        Array.ForEach([owner, peer], node => Put(node, vm, Right));
        await Scheduler.DelayAsync(TimeSpan.FromMinutes(3));
        owner.Machine.Note($"returns wrong data for {vm.Name}");
        Put(owner, vm, Wrong);

        // An earlier failover of the story can delay this one.
        bool hasLeft = await Scheduler.UntilAsync(
            () => peer.Find(vm.Name) is { } moved && Promises.IsProtected(peer, moved), (int)StepRule.Pause.TotalSeconds + 180);
        Demand(hasLeft && Has(DiskOf(peer, vm).Content, Right), "a disk with wrong data wins the comparison", vm);
        cluster.Coverage.Note(Situation.VmLeavesWrongData);
    }

    /// <summary>Nothing shows which side is right, so the update of the replica must not destroy its data.</summary>
    public async Task AfterPowerCutAsync(Faults faults)
    {
        if (await promises.FindHealthyAsync() is not var (owner, peer, vm))
        {
            return;
        }

        Array.ForEach([owner, peer], node => Put(node, vm, Right));
        cluster.NoteFault();
        cluster.Nodes.ForEach(faults.CutPower);
        owner.Machine.Note($"returns wrong data for {vm.Name}");
        Put(owner, vm, Wrong);
        cluster.Nodes.FindAll(node => node != peer).ForEach(node => node.Start());
        await Scheduler.DelayAsync(Scheduler.Between(0.1, 120));
        peer.Start();
        await DemandRightDataAsync("a power cut", vm, Right);
        cluster.Coverage.Note(Situation.WrongDataSparesReplica);
    }

    /// <summary>The same for work that spreads the wrong data to another node, and then overwrites or deletes the right one.</summary>
    public async Task BeforeCommandAsync(Users users, Faults faults)
    {
        await BeforeCommandAsync(users, Scheduler.Pick([Command.Move, Command.Failover]), Right);

        // Other data, because the first command has saved its blocks.
        await BeforeCommandAsync(users, Command.Protect, Right + 1);
        await BeforeOwnerFailsAsync(faults, Wrong + 1);
    }

    /// <summary>The replica is wrong. If there is a third server, it has the next one when the owner returns with the right data.</summary>
    private async Task BeforeOwnerFailsAsync(Faults faults, byte right)
    {
        if (await promises.FindHealthyAsync() is not var (owner, peer, vm))
        {
            return;
        }

        Put(owner, vm, right);
        peer.Machine.Note($"returns wrong data for {vm.Name}");
        Put(peer, vm, Wrong);
        cluster.NoteFault();
        faults.CutPower(owner);
        await Scheduler.DelayAsync(TimeSpan.FromSeconds(60));
        owner.Start();
        await Scheduler.DelayAsync(TimeSpan.FromSeconds(10));
        await DemandRightDataAsync("the return of its owner", vm, right);
    }

    /// <param name="wanted">Becomes a failover if the cluster has no third server.</param>
    private async Task BeforeCommandAsync(Users users, Command wanted, byte right)
    {
        if (await promises.FindHealthyAsync() is not var (owner, peer, vm))
        {
            return;
        }

        SimulatedNode? third = cluster.Nodes.Find(node => node != owner && node != peer && !node.IsWitness);
        Command command = third is null ? Command.Failover : wanted;
        SimulatedNode damaged = command == Command.Failover ? peer : owner;
        Array.ForEach([owner, peer], node => Put(node, vm, right));
        damaged.Machine.Note($"returns wrong data for {vm.Name}");
        Put(damaged, vm, Wrong);
        await users.GiveAsync(command, promises.Wishes.Find(w => w.Vm == Wish.FirstNameOf(vm.Name))!, owner, third);
        await Scheduler.DelayAsync(TimeSpan.FromSeconds(10));
        await DemandRightDataAsync($"the command {command}", vm, right);
        cluster.Coverage.Note(Situation.CommandSparesRightData);

        // No write of the guest explains the block, so the damage is proved, and its right data must not expire.
        bool hasReplicaMoved = command == Command.Protect && peer.Find(vm.Name) is null;
        Demand(!hasReplicaMoved || cluster.Nodes.Exists(node => KeepsForGood(node, right)), "the move of a replica hides a damaged disk", vm);
    }

    private static bool KeepsForGood(SimulatedNode node, byte right) => node.Daemon!.Process.Run(() =>
        new DiskStore(Machine.Directories).Kept.All()
            .Any(disk => KeptNote.Read(disk)?.ExpiresAt is null && Has(node.Machine.Find(disk.Path)!.Flushed, right)));

    private async Task DemandRightDataAsync(string cause, VmRecord vm, byte right)
    {
        Demand(await Scheduler.UntilAsync(() => promises.Unsettled() is null, 420), $"after {cause}, {promises.Unsettled()}", vm);

        // A replica that is of no use any more is deleted within this time.
        await Scheduler.DelayAsync(TimeSpan.FromSeconds(40));
        IEnumerable<Inode> files = cluster.Nodes.SelectMany(node => node.Machine.Volumes).SelectMany(volume => volume.Names.Values);
        Demand(files.Any(file => Has(file.Flushed, right)), $"after {cause}, a disk with wrong data has destroyed the right data", vm);
    }

    private static Inode DiskOf(SimulatedNode node, VmRecord vm) => node.Machine.Find(node.Machine.FilesOf(vm.Name).Disk)!;

    private static void Put(SimulatedNode node, VmRecord vm, byte value) =>
        DiskOf(node, vm).Damage(content => content.Written([value], At));

    private static bool Has(FileContent content, byte value) => content.Pages.GetValueOrDefault(At)?[0] == value;

    private void Demand(bool isKept, string violation, VmRecord vm)
    {
        if (!isKept)
        {
            Scheduler.Fail($"{violation} ({vm.Name})");
        }
    }
}

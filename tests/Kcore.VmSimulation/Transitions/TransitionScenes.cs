using Kcore.Daemon.Vms.Records;
using Kcore.VmSimulation.Checks;
using Kcore.VmSimulation.Nodes;
using Kcore.VmSimulation.Runtime;
using Kcore.VmSimulation.Workload;

namespace Kcore.VmSimulation.Transitions;

/// <summary>Five scenes without chance, on two servers and a witness. The text files in this folder have their transcripts.</summary>
internal sealed class TransitionScenes : IDisposable
{
    private static readonly (string File, Func<TransitionScenes, Task> Play)[] All =
    [
        ("power-cut.txt", scenes => scenes.CutPowerAsync()),
        ("partition.txt", scenes => scenes.PartitionAsync()),
        ("silent-replica.txt", scenes => scenes.SilenceReplicaAsync()),
        ("failed-drive.txt", scenes => scenes.HangDriveAsync()),
        ("reboot.txt", scenes => scenes.RebootAsync()),
    ];

    private readonly Scheduler _scheduler = new(seed: 1, journal: null) { IsSteady = true };
    private readonly SimulatedCluster _cluster;
    private readonly Promises _promises;
    private readonly Users _users;
    private readonly Faults _faults;
    private readonly Transcript _transcript;

    private TransitionScenes(TextWriter output)
    {
        var writes = new WriteHistory(_scheduler);
        _cluster = new SimulatedCluster(_scheduler, writes, hasWitness: true, comparesOften: false, hosts: 3);
        _promises = new Promises(_cluster, writes);
        _users = new Users(_cluster, _promises, writes);
        var availability = new Availability(_cluster, _promises);
        _faults = new Faults(_cluster, _promises, availability, new PowerCutCheck(_cluster, _promises), mostAtOnce: 1);
        _transcript = new Transcript(_cluster, output);
    }

    private SimulatedNode N1 => _cluster.Nodes[0];

    private SimulatedNode N2 => _cluster.Nodes[1];

    /// <summary>Prints each transcript after a line with the name of its file.</summary>
    /// <returns>The exit status.</returns>
    public static async Task<int> PrintAsync(TextWriter output)
    {
        foreach ((string file, Func<TransitionScenes, Task> play) in All)
        {
            await output.WriteLineAsync($"=== {file}");
            await output.WriteLineAsync("# A protected VM runs on n1. Its replica is on n2, and n3 is a witness.");
            using var scenes = new TransitionScenes(output);
            await scenes._scheduler.RunAsync(scenes.PlayAsync(play), scenes.Check);
            if (scenes._scheduler.Violation is not null)
            {
                await output.WriteLineAsync(scenes._scheduler.Violation);
                return 1;
            }
        }

        return 0;
    }

    public void Dispose() => _cluster.Dispose();

    private void Check()
    {
        _promises.Check();
        _transcript.Look();
    }

    private async Task PlayAsync(Func<TransitionScenes, Task> play)
    {
        await WaitAsync(2);
        _users.Create(isProtected: true);
        await WaitAsync(20);
        VmRecord? vm = N1.Records.FirstOrDefault();
        if (vm is null || !Promises.IsProtected(N1, vm))
        {
            _scheduler.Fail("the scene does not begin with a protected VM");
        }

        _transcript.IsWriting = true;
        await play(this);
    }

    private Task WaitAsync(int seconds) => _scheduler.DelayAsync(TimeSpan.FromSeconds(seconds));

    private async Task CutPowerAsync()
    {
        _transcript.Announce(
            "n1 loses its power",
            "n2 cannot know whether n1 is dead. So it claims the VM in the Raft log, and n1 can no longer renew its lease.",
            "After 13 s, any lease has ended, and n2 becomes the owner. The guest starts without a replica.");
        _faults.CutPower(N1);
        await WaitAsync(60);
        _transcript.Announce(
            "n1 boots",
            "n1 reads the Raft log before it starts a guest, and gives the VM up. Its old disk is updated, and becomes the replica.",
            "A replica counts from the moment at which the row says so.");
        N1.Start();
        await WaitAsync(60);
    }

    private async Task PartitionAsync()
    {
        _transcript.Announce(
            "n1 is cut off from both other nodes",
            "No write completes without the replica, and only the Raft log could release the guest from it.",
            "n1 pauses the guest when its lease of 10 s ends. n2 waits longer than that after its claim, so two guests never run.");
        N1.Side = 1;
        await WaitAsync(60);
        _transcript.Announce(
            "the partition heals",
            "n1 learns of the new owner, and ends its paused guest. Its old disk becomes the replica.");
        N1.Side = 0;
        await WaitAsync(60);
    }

    private async Task SilenceReplicaAsync()
    {
        _transcript.Announce(
            "n2 loses its power",
            "Writes wait for the replica. After a few seconds, n1 records in the Raft log that the replica does not count.",
            "Only then do the writes complete, so n2 can never start the VM with a replica that lacks one of them.");
        _faults.CutPower(N2);
        await WaitAsync(60);
        _transcript.Announce("n2 boots", "n1 sends the changes, and records that the replica counts again.");
        N2.Start();
        await WaitAsync(60);
    }

    private async Task HangDriveAsync()
    {
        _transcript.Announce(
            "the drive with the disk of the VM hangs on n1",
            "n1 keeps the replica, because it may be the only good disk. After 40 s, the drive counts as failed.",
            "n1 then asks for a failover, and leaves the claim of n2 in place.");
        N1.Machine.Data.IsHanging = true;
        await WaitAsync(90);
        _transcript.Announce(
            "the drive works again", "n1 gets the replica when its drive has worked for 30 s. The VM does not move back.");
        N1.Machine.Data.IsHanging = false;
        await WaitAsync(90);
    }

    private async Task RebootAsync()
    {
        _transcript.Announce(
            "n1 shuts down",
            "systemd shuts the guest down, so the replica stays complete. The daemon tells n2 that it stops in order.",
            "n2 then waits 5 minutes for n1, instead of claiming the VM.");
        await _faults.ShutDownAsync(N1, N1.Daemon!);
        await WaitAsync(60);
        _transcript.Announce(
            "n1 boots after a minute",
            "The guest starts only after the Raft log has confirmed n1 as the owner.",
            "A new hypervisor has no connection with the replica. So the replica stops counting until it has the changes.");
        N1.Start();
        await WaitAsync(60);
    }
}

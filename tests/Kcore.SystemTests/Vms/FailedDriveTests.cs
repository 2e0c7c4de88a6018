using System.Buffers.Binary;
using System.Diagnostics;
using Kcore.Contracts;
using Kcore.SystemTests.Lab;
using Kcore.TestKit;
using Kcore.TestKit.Faults;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;
using Kcore.TestKit.Vms;
using Microsoft.Win32.SafeHandles;
using static Kcore.SystemTests.Vms.ProtectedCluster;

namespace Kcore.SystemTests.Vms;

/// <summary>A drive fails while its host lives. Nobody types a command. The VM begins on the leader.</summary>
[Trait("Category", "slow")]
public sealed class FailedDriveTests(ITestOutputHelper output)
{
    private const string Vm = "db";

    [Fact]
    public Task A_VM_leaves_a_dead_drive_and_its_node_takes_no_new_ones() => RunAsync(hasOneDrive: false, async (owner, replica, _) =>
    {
        await FailsOverAsync(owner, replica.Node, () => Task.Run(owner.Drive.Die), "fails (");
        await ProtectedAsync(replica.Node, Vm);

        KctlResult created = await owner.Node.KctlAsync("create", "vm", "new", "--network", Network, "--image", ImageOf(owner.Node));
        KctlResult moved = await replica.Node.KctlAsync("move", "vm", Vm, "--to", owner.Node.Name);
        Assert.All([created, moved], refusal => Assert.Contains("takes no VMs", refusal.Stderr, StringComparison.Ordinal));

        await owner.Drive.RemountAsync();

        // The daemon has a mount namespace of its own, which may not receive the new mount.
        const string Mount = "nsenter -m -t $0 sh -c \"umount --lazy $1 && mount $(findmnt -no SOURCE --mountpoint $1) $1\"";
        await Command.OutputAsync("sh", "-c", Mount, $"{owner.Node.Pid}", owner.Node.VmDirectory);
        await RecoversAsync(owner.Node, replica.Node);
    });

    [Fact]
    public Task A_VM_leaves_a_leader_whose_only_drive_hangs() => RunAsync(hasOneDrive: true, async (owner, replica, _) =>
    {
        await FailsOverAsync(owner, replica.Node, owner.Drive.FreezeAsync, "does not answer");

        // The former owner cannot vote, so the VM would not survive the loss of its new host.
        await Until.SeenAsync(WaitTimeout, "only the quorum is missing", async () =>
        {
            string? reason = (await replica.Node.VmAsync(Vm)).Copy?.Reason;
            return reason?.Contains("no quorum would be left", StringComparison.Ordinal) == true ? null : reason ?? "protected";
        });
        using SafeFileHandle old = File.OpenHandle(DiskOf(owner.Node, Vm), share: FileShare.ReadWrite);
        int last = LastIn(old);

        await owner.Drive.ThawAsync();

        // The one write that was waiting may still arrive.
        await RecoversAsync(owner.Node, replica.Node);
        Assert.InRange(LastIn(old), last, last + 1);
    });

    [Fact]
    public Task A_replica_on_a_hanging_drive_is_made_anew_elsewhere() => RunAsync(hasOneDrive: false, async (owner, replica, third) =>
    {
        int guest = Assert.Single(await owner.Node.HypervisorsAsync(Vm));

        await replica.Drive.FreezeAsync();

        await IsNamedAsync(replica.Node, owner.Node, "does not answer");
        await Until.SeenAsync(WaitTimeout, "the third node has the replica", async () =>
            (await owner.Node.VmAsync(Vm)).Copy is var copy && copy is { IsComplete: true } && copy.Node == third.Name ? null : $"{copy}");
        await FlushesAsync(owner.Node);
        await replica.Drive.ThawAsync();
        await RecoversAsync(replica.Node, owner.Node);
        Assert.Equal(guest, Assert.Single(await owner.Node.HypervisorsAsync(Vm)));
    });

    private static string ImageOf(LanNode node) => Path.Combine(node.Directory, "sector.raw");

    /// <summary>The guest writes the number of each record to sector 1, after it has flushed the record.</summary>
    private static int LastIn(SafeFileHandle disk) => BinaryPrimitives.ReadUInt16LittleEndian(Read(disk, 512, 2));

    private static byte[] Read(SafeFileHandle disk, long at, int count)
    {
        byte[] bytes = new byte[count];
        RandomAccess.Read(disk, bytes, at);
        return bytes;
    }

    /// <summary>Waits for new records.</summary>
    /// <returns>All flushed ones. They have random bytes, so the guest cannot write a lost one again.</returns>
    private static async Task<byte[]> FlushesAsync(LanNode node)
    {
        const int Page = 4096;
        using SafeFileHandle disk = File.OpenHandle(DiskOf(node, Vm), share: FileShare.ReadWrite);
        int before = LastIn(disk);
        await UntilAsync($"the guest writes on {node.Name}", () => LastIn(disk) > before);
        return Read(disk, 2 * Page, LastIn(disk) * Page);
    }

    private static Task IsNamedAsync(LanNode failed, LanNode asked, string fault) =>
        Until.SeenAsync(WaitTimeout, "the only failure names the drive", async () =>
        {
            KctlResult status = await asked.KctlAsync("status", "-o", "json");
            FindingSummary[] failures =
                [.. (status.Read(ApiJson.Default.StatusReport).Summary ?? []).Where(f => f.Category == FindingSummary.Failure)];
            return failures is [{ Details: [var text] } only] && only.Title == $"a drive of node {failed.Name} has failed"
                && !(only.Consequences ?? []).Any(also => also.Title.Contains("does not run", StringComparison.Ordinal))
                && text.Contains($"{failed.VmDirectory} {fault}", StringComparison.Ordinal) ? null : status.Stdout;
        });

    private static async Task RecoversAsync(LanNode failed, LanNode owner)
    {
        await Until.SeenAsync(WaitTimeout, $"{failed.Name} is healthy", async () =>
            await failed.KctlAsync("status") is { ExitCode: not 0 } status ? status.Stdout : null);
        await UntilAsync("the outdated disk is deleted", () => !File.Exists(DiskOf(failed, Vm)));
        Assert.Empty(await failed.HypervisorsAsync(Vm));
        Assert.Empty(KeptOn(failed));
        await ProtectedAsync(owner, Vm);
    }

    private static async Task<Server> MountAsync(LanNode node, bool hasOneDrive)
    {
        string place = hasOneDrive ? Path.Combine(node.Directory, "drive") : node.VmDirectory;
        SmallDisk drive = await SmallDisk.MountAsync(node, place, mebibytes: 512);
        foreach (string directory in hasOneDrive ? [node.DataDirectory, node.VmDirectory] : (string[])[])
        {
            Directory.CreateSymbolicLink(directory, Directory.CreateDirectory(Path.Combine(place, Path.GetFileName(directory))).FullName);
        }

        return new Server(node, drive);
    }

    private async Task FailsOverAsync(Server owner, LanNode replica, Func<Task> fail, string fault)
    {
        byte[] flushed = await FlushesAsync(owner.Node);
        await fail();
        long begun = Stopwatch.GetTimestamp();

        await UntilAsync("the replica is started", () => File.Exists(Path.Combine(replica.VmDirectory, "vms", Vm, "start.json")));
        Assert.True((await FlushesAsync(replica)).AsSpan().StartsWith(flushed), "a flushed record is lost");
        output.WriteLine($"the guest writes again after {Stopwatch.GetElapsedTime(begun).TotalSeconds:0} s");
        await IsAsync(replica, Vm, "Running");
        await IsNamedAsync(owner.Node, replica, fault);
        EventInfo step = Assert.Single(await replica.EventsAsync(), e => e.Details.GetValueOrDefault("reason") == "DriveFailed");
        Assert.Contains(fault, step.Message, StringComparison.Ordinal);
        output.WriteLine((await replica.KctlAsync("status")).Stdout);
    }

    /// <param name="test">Gets the owner, the node of the replica, and the third node.</param>
    private Task RunAsync(bool hasOneDrive, Func<Server, Server, LanNode, Task> test)
    {
        RequiresVms.Hypervisor();
        return OwnLan.OnAsync(3, output, async lan =>
        {
            List<Server> servers = [];
            try
            {
                foreach (LanNode node in lan.Nodes)
                {
                    servers.Add(await MountAsync(node, hasOneDrive));
                    node.Start(VmNodes.BiosSettings);
                }

                await FaultCourse.VotersAsync(lan, 3);
                string? leader = (await lan.Nodes[0].StatusAsync()).Consensus?.Leader;
                Server owner = servers.MaxBy(s => s.Node.Name == leader)!;
                (await owner.Node.KctlAsync("create", "network", Network, "--type", "vxlan", "--gateway-ip", "10.92.0.1", "--wait"))
                    .OrThrow();
                string image = BootSector.WriteImage(ImageOf(owner.Node), BootSector.WritesRecords(ticks: 9));
                await TestVm.CreateAsync(owner.Node, Vm, Network, image, "--firmware", "bios", "--protect");
                await ProtectedAsync(owner.Node, Vm);
                string? peer = (await owner.Node.VmAsync(Vm)).Copy!.Node;
                await test(owner, servers.Single(s => s.Node.Name == peer), lan.Nodes.Single(n => n != owner.Node && n.Name != peer));
            }
            finally
            {
                await Task.WhenAll(servers.Select(s => s.Drive.WakeAsync()));
                await Task.WhenAll(lan.Nodes.Where(n => n.IsRunning).Select(n => n.KillAsync()));
                await Task.WhenAll(servers.Select(s => s.Drive.DisposeAsync().AsTask()));
            }
        });
    }

    private sealed record Server(LanNode Node, SmallDisk Drive);
}

using System.Diagnostics;
using System.Globalization;
using System.Security.Cryptography;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Vms;
using Microsoft.Win32.SafeHandles;
using static Kcore.SystemTests.Vms.ProtectedCluster;

namespace Kcore.SystemTests.Vms;

/// <summary>Nodes do not send data of a protected VM that the other node has already.</summary>
public sealed class ReusedReplicaTests(ITestOutputHelper output)
{
    private const string Vm = "db";
    private const int DataBytes = 128 << 20;

    [Trait("Category", "slow")]
    [Fact]
    public Task Maintenance_mode_prefers_the_node_of_the_replica_to_one_with_more_capacity() => RunAsync(output, async c =>
    {
        await TestVm.CreateAsync(c.A, Vm, Network, c.Image, ["--firmware", "bios", "--protect"]);
        await ProtectedAsync(c.A, Vm);
        LanNode replica = (await c.A.VmAsync(Vm)).Copy!.Node == c.B.Name ? c.B : c.C;
        (await replica.KctlAsync(
            "create", "vm", "other", "--network", Network, "--image", c.Image, "--firmware", "bios", "--memory", "1G")).OrThrow();
        await IsAsync(replica, "other", "Running");

        (await c.A.KctlAsync("node", "drain", c.A.Name, "--move")).OrThrow();

        await IsAsync(replica, Vm, "Running");
        await ProtectedAsync(replica, Vm);
    });

    [Trait("Category", "slow")]
    [Fact]
    public Task Restarts_and_moves_between_the_two_nodes_send_only_differences() => RunAsync(output, async c =>
    {
        await c.CreateAsync(Vm, "--stopped");
        (await c.A.KctlAsync("attach", "disk", Vm, "--name", "data", "--size", "1G")).OrThrow();
        byte[] data = RandomNumberGenerator.GetBytes(DataBytes);
        Put(c.A, data);
        await UntilAsync("the copy has the data", () => Has(c.B, data));
        await ProtectedAsync(c.A, Vm);

        await CheapAsync("a start", c.A, () => KctlAsync(c.A, "start", "vm", Vm));
        await CheapAsync("a killed hypervisor", c.A, () => KillAsync(c.A));
        await CheapAsync("a live move to the copy", c.B, () => KctlAsync(c.A, "move", "vm", Vm, "--to", c.B.Name));
        await CheapAsync("the way back", c.A, () => KctlAsync(c.B, "move", "vm", Vm, "--to", c.A.Name));
        await CheapAsync("an offline move", c.B, () => KctlAsync(c.A, "move", "vm", Vm, "--to", c.B.Name, "--offline"));
        await CheapAsync("a change while the VM is off, and a move", c.A, async () =>
        {
            await KctlAsync(c.B, "stop", "vm", Vm, "--force");
            RandomNumberGenerator.Fill(data.AsSpan(12_345, 100_000));
            Put(c.B, data.AsSpan(0, 1 << 20));
            await KctlAsync(c.B, "move", "vm", Vm, "--to", c.A.Name);
        });
        Assert.All(c.Lan.Nodes, node => Assert.Empty(KeptOn(node)));

        async Task CheapAsync(string what, LanNode owner, Func<Task> step)
        {
            long before = await SentAsync();
            await step();
            await ProtectedAsync(owner, Vm);
            long sent = await SentAsync() - before;
            output.WriteLine($"{what}: {sent >> 10} KiB");
            Assert.True(sent < DataBytes / 20, $"{what} has sent {sent >> 10} KiB");
            Assert.True(Has(c.A, data) && Has(c.B, data), $"both nodes have the data after {what}");
        }

        async Task<long> SentAsync() => (await Task.WhenAll(c.Lan.Nodes.Select(node => node.SentBytesAsync()))).Sum();
    });

    [Fact]
    public Task A_restart_reads_the_data_only_if_the_hypervisor_was_killed() => RunAsync(output, async c =>
    {
        await c.CreateAsync(Vm, "--stopped");
        await KctlAsync(c.A, "attach", "disk", Vm, "--name", "data", "--size", "1G");
        byte[] data = RandomNumberGenerator.GetBytes(DataBytes / 4);
        Put(c.A, data);
        await KctlAsync(c.A, "start", "vm", Vm);
        await ObeysAsync(c.A);
        await ProtectedAsync(c.A, Vm);

        await KctlAsync(c.A, "restart", "vm", Vm);
        Assert.InRange(await ReadBytesAsync(), 0, data.Length / 4);
        await KillAsync(c.A);
        Assert.InRange(await ReadBytesAsync(), data.Length, long.MaxValue);

        // Returns the bytes that the new hypervisor has read until the VM is protected, including its firmware (proc_pid_io(5)).
        async Task<long> ReadBytesAsync()
        {
            await IsAsync(c.A, Vm, "Running");
            await ProtectedAsync(c.A, Vm);
            Assert.True(Has(c.B, data));
            string[] counters = await File.ReadAllLinesAsync($"/proc/{Assert.Single(await c.A.HypervisorsAsync(Vm))}/io");
            return long.Parse(counters[0]["rchar:".Length..], CultureInfo.InvariantCulture);
        }
    });

    [Fact]
    public Task A_change_by_hand_is_kept_if_the_copy_learns_only_afterwards_that_the_VM_is_off() => RunAsync(output, async c =>
    {
        await c.CreateAsync(Vm);
        await ObeysAsync(c.A);

        // The node writes the label before it reports the stop, and cannot while a directory has the name of the temporary file.
        DirectoryInfo obstacle = Directory.CreateDirectory(Path.Combine(c.A.VmDirectory, "vms", Vm, "disk0.json.new"));
        await KctlAsync(c.A, "stop", "vm", Vm);
        Write(c.A, Vm, "by hand");
        obstacle.Delete();

        await UntilAsync("the copy has the change", () => TextIn(DiskOf(c.B, Vm)) == "by hand");
        await ProtectedAsync(c.A, Vm);
        await KctlAsync(c.A, "move", "vm", Vm, "--to", c.B.Name);
        Assert.Equal("by hand", TextIn(DiskOf(c.B, Vm)));
    });

    private static async Task KillAsync(LanNode node)
    {
        int pid = Assert.Single(await node.HypervisorsAsync(Vm));
        using Process hypervisor = Process.GetProcessById(pid);
        hypervisor.Kill();
        await Until.SeenAsync(WaitTimeout, "the VM runs again", async () =>
            await node.HypervisorsAsync(Vm) is [var next] && next != pid ? null : "not yet");
        await IsAsync(node, Vm, "Running");
    }

    private static Task<TimeSpan> ObeysAsync(LanNode node) => Until.SeenAsync(WaitTimeout, "the guest obeys its power button", async () =>
        (await node.KctlAsync("console", "vm", Vm, "--log")).Stdout is var log && log.Contains("guest: ready", StringComparison.Ordinal)
            ? null
            : log);

    private static async Task KctlAsync(LanNode node, params string[] words) => (await node.KctlAsync(words)).OrThrow();

    private static SafeFileHandle Open(LanNode node, FileAccess access) =>
        File.OpenHandle(Path.Combine(node.VmDirectory, "vms", Vm, "attached-data.raw"), FileMode.Open, access, FileShare.ReadWrite);

    private static void Put(LanNode node, ReadOnlySpan<byte> data)
    {
        using SafeFileHandle file = Open(node, FileAccess.Write);
        RandomAccess.Write(file, data, 0);
    }

    private static bool Has(LanNode node, byte[] data)
    {
        try
        {
            byte[] found = new byte[data.Length];
            using SafeFileHandle file = Open(node, FileAccess.Read);
            return RandomAccess.Read(file, found, 0) == data.Length && found.AsSpan().SequenceEqual(data);
        }
        catch (FileNotFoundException)
        {
            return false;
        }
    }
}

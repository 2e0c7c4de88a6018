using System.Diagnostics;
using System.Text;
using Kcore.SystemTests.Lab;
using Kcore.TestKit;
using Kcore.TestKit.Faults;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Vms;
using Microsoft.Win32.SafeHandles;

namespace Kcore.SystemTests.Vms;

/// <summary>
/// Three nodes with protected VMs whose guest is a boot sector, so that a start costs no time. While a VM is off, a test can write a text into its disk, and
/// find it later.
/// </summary>
internal sealed class ProtectedCluster(NodeLan lan)
{
    public const string Network = "private";

    public static readonly TimeSpan WaitTimeout = TimeSpan.FromMinutes(3);

    private const long TextAt = 1 << 20;

    public NodeLan Lan => lan;

    public LanNode A => lan.Nodes[0];

    public LanNode B => lan.Nodes[1];

    public LanNode C => lan.Nodes[2];

    public string Image => Path.Combine(lan.Directory, "sector.raw");

    public static async Task RunAsync(ITestOutputHelper output, Func<ProtectedCluster, Task> test, DaemonSettings? settings = null)
    {
        RequiresVms.Hypervisor();
        await OwnLan.OnAsync(3, output, async lan =>
        {
            var cluster = new ProtectedCluster(lan);
            foreach (LanNode node in lan.Nodes)
            {
                node.Start(settings ?? VmNodes.BiosSettings);
            }

            BootSector.WriteImage(cluster.Image);
            await FaultCourse.VotersAsync(lan, 3);
            (await cluster.A.KctlAsync("create", "network", Network, "--type", "vxlan", "--gateway-ip", "10.92.0.1", "--wait")).OrThrow();
            await test(cluster);
        });
    }

    public static string DiskOf(LanNode node, string vm) => Path.Combine(node.VmDirectory, "vms", vm, "disk0.raw");

    /// <summary>Returns the text in a disk. Empty if the file is missing.</summary>
    public static string TextIn(string disk)
    {
        byte[] text = new byte[64];
        try
        {
            using SafeFileHandle file = File.OpenHandle(disk, share: FileShare.ReadWrite);
            RandomAccess.Read(file, text, TextAt);
        }
        catch (Exception e) when (e is FileNotFoundException or DirectoryNotFoundException)
        {
            // The text is empty.
        }

        return Encoding.UTF8.GetString(text).TrimEnd('\0');
    }

    public static void Write(LanNode node, string vm, string text)
    {
        using SafeFileHandle file = File.OpenHandle(DiskOf(node, vm), FileMode.Open, FileAccess.Write, FileShare.ReadWrite);
        RandomAccess.Write(file, Encoding.UTF8.GetBytes(text.PadRight(64, '\0')), TextAt);
    }

    /// <summary>Returns the texts in the kept disks of a node, except blocks that expire. Any interrupted write can leave these.</summary>
    public static string[] KeptOn(LanNode node)
    {
        string kept = Path.Combine(node.VmDirectory, "kept");
        return Directory.Exists(kept) ? [.. Directory.GetFiles(kept, "*.raw").Where(disk => !Expires(disk)).Select(TextIn)] : [];

        static bool Expires(string disk)
        {
            string note = Path.ChangeExtension(disk, ".kept.json");
            return File.Exists(note) && File.ReadAllText(note).Contains("\"ExpiresAt\"", StringComparison.Ordinal);
        }
    }

    public static Task UntilAsync(string what, Func<bool> condition) => Until.SeenAsync(WaitTimeout, what, () => Task.FromResult(condition() ? null : "not yet"));

    public static Task StatusSaysAsync(LanNode node, string text) => Until.SeenAsync(WaitTimeout, $"kctl status on {node.Name} says '{text}'", async () =>
        (await node.KctlAsync("status")).Stdout is var status && status.Contains(text, StringComparison.Ordinal) ? null : status);

    /// <summary>Waits until a node lists a VM once, in this state and on this node.</summary>
    public static Task IsAsync(LanNode node, string vm, string state) => Until.SeenAsync(WaitTimeout, $"{vm} is {state} on {node.Name}", async () =>
    {
        string[] found = [.. (await node.VmsAsync()).Where(v => v.Name == vm).Select(v => $"{v.State} on {v.Node}")];
        return found.SequenceEqual([$"{state} on {node.Name}"]) ? null : string.Join(", ", found);
    });

    public static Task ProtectedAsync(LanNode node, string vm) => Until.SeenAsync(WaitTimeout, $"{vm} is protected", async () =>
        (await node.VmAsync(vm)).Copy is var copy && copy is { IsComplete: true, NextNode: null } ? null : $"the replica is {copy}");

    /// <summary>Creates a VM on the first node with its copy on the second one, and waits until it is protected.</summary>
    public async Task CreateAsync(string vm, params string[] more)
    {
        await TestVm.CreateAsync(A, vm, Network, Image, ["--firmware", "bios", "--copy-on", B.Name, .. more]);
        await ProtectedAsync(A, vm);
    }

    /// <summary>Writes a text into the disk of a VM that is off, and waits until its copy has the text and counts.</summary>
    public async Task WriteProtectedAsync(string vm, string text)
    {
        Write(A, vm, text);
        await UntilAsync("the copy has the text", () => TextIn(DiskOf(B, vm)) == text);
        await ProtectedAsync(A, vm);
    }

    /// <summary>Cuts the cable of a node, and ends its daemon and the hypervisors of these VMs.</summary>
    public async Task PowerOffAsync(LanNode node, params string[] vms)
    {
        await lan.PartitionAsync(node);
        await node.KillAsync();
        foreach (int pid in (await Task.WhenAll(vms.Select(node.HypervisorsAsync))).SelectMany(pids => pids))
        {
            using Process hypervisor = Process.GetProcessById(pid);
            hypervisor.Kill();
        }
    }

    /// <summary>Ends a daemon in order, and starts it again.</summary>
    public static async Task RestartAsync(LanNode node, Action? meanwhile = null)
    {
        await node.TerminateAsync();
        meanwhile?.Invoke();
        node.Start();
        await node.AnswersAsync(WaitTimeout);
    }
}

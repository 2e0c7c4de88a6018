using Kcore.TestKit.Lan;
using Kcore.TestKit.Vms;
using static Kcore.SystemTests.Vms.ProtectedCluster;

namespace Kcore.SystemTests.Vms;

/// <summary>The first two nodes have the storage <c>fast</c>, and the third one lacks it.</summary>
public sealed class VmStorageTests(ITestOutputHelper output)
{
    [Fact]
    public Task A_running_VM_migrates_into_a_storage_with_its_snapshot_and_fails_over_within_it() => RunAsync(output, async c =>
    {
        foreach (LanNode node in (LanNode[])[c.A, c.B])
        {
            await node.TerminateAsync();
            string storage = Directory.CreateDirectory(StorageOf(node)).FullName;
            node.Start(VmNodes.BiosSettings with { Variables = VmNodes.BiosSettings.Variables.Add("KCORE_STORAGE__FAST", storage) });
            await NodeLan.OneClusterAsync(c.Lan.Nodes, WaitTimeout);
        }

        await TestVm.CreateAsync(c.B, "db", Network, c.Image, ["--firmware", "bios"]);
        (await c.B.KctlAsync("attach", "disk", "db", "--size", "8M", "--name", "data")).OrThrow();
        (await c.B.KctlAsync("snapshot", "vm", "db", "--name", "one")).OrThrow();
        KctlResult refused = await c.B.KctlAsync("move", "vm", "db", "--to", c.C.Name, "--storage", "fast");
        Assert.Contains($"node {c.C.Name} has no storage 'fast'", refused.Stderr, StringComparison.Ordinal);

        (await c.C.KctlAsync("move", "vm", "db", "--to", c.A.Name, "--storage", "Fast")).OrThrow();
        Assert.Equal(["attached-data.raw", "disk0.raw", "snapshot-one.data.raw", "snapshot-one.raw"], DisksIn(StorageOf(c.A)));
        Assert.Empty(DisksIn(c.A.VmDirectory));

        (await c.A.KctlAsync("set", "vm", "db", "--protect", "--copy-on", c.B.Name)).OrThrow();
        await ProtectedAsync(c.A, "db");
        await c.PowerOffAsync(c.A, "db");
        await IsAsync(c.B, "db", "Running");
        Assert.Equal(["attached-data.raw", "disk0.raw"], DisksIn(StorageOf(c.B)));
        Assert.Empty(DisksIn(c.B.VmDirectory));
    });

    private static string StorageOf(LanNode node) => Path.Combine(node.Directory, "fast");

    private static IEnumerable<string?> DisksIn(string root) =>
        Directory.GetFiles(Path.Combine(root, "vms"), "*.raw", SearchOption.AllDirectories).Select(Path.GetFileName).Order();
}

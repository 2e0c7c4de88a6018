using System.Text.Json.Nodes;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;

namespace Kcore.SystemTests.Vms;

/// <summary><c>kctl cluster test</c> with the tiny guest, whose serial console has a shell without cloud-init.</summary>
[Trait("Category", "long")]
public sealed class ClusterTestTests(VmNodes nodes, ITestOutputHelper output) : VmTest(nodes, output)
{
    private static readonly TimeSpan Timeout = TimeSpan.FromMinutes(8);

    /// <summary>A VM of the first node could not migrate, because the others lack its firmware.</summary>
    private string[] OnTwoNodes => ["--node", Nodes.B.Name, "--node", Nodes.C.Name];

    [Fact]
    public async Task A_healthy_cluster_passes_each_check_and_is_as_before()
    {
        await ReadyAsync();
        string before = await InventoryAsync();

        KctlResult result = await TestAsync([.. OnTwoNodes, "--allow-emulation", "-o", "json"]);

        Assert.True(result.ExitCode == 0, result.ToString());
        JsonNode[] checks = [.. JsonNode.Parse(result.Stdout)!["checks"]!.AsArray().OfType<JsonNode>()];
        Assert.All(checks, check => Assert.Equal("ok", $"{check["result"]}"));
        Assert.Equal(
            "image 1, network 1, vm 2, boot 2, kvm 2, packets 1, names 1, bandwidth 1, "
                + "flush 2, migration 1, replica 1, backup 1, cleanup 1",
            string.Join(", ", checks.CountBy(check => $"{check["check"]}").Select(count => $"{count.Key} {count.Value}")));
        Assert.Equal(before, await InventoryAsync());
    }

    [Theory]
    [InlineData("udp dport 4789 drop", "no packet arrives: .*4789")]
    [InlineData("udp dport 4789 meta length > 1400 drop", "small packets arrive, but those of 1450 bytes do not")]
    public async Task A_broken_path_and_missing_KVM_are_named(string fault, string cause)
    {
        await ReadyAsync();
        string before = await InventoryAsync();
        KctlResult result;
        await Nodes.Lan.FaultAsync(fault);
        try
        {
            result = await TestAsync(OnTwoNodes);
        }
        finally
        {
            await Nodes.Lan.HealAsync();
        }

        Assert.True(result.ExitCode == 9, result.ToString());
        Assert.Matches($@"packets \({Nodes.B.Name}, {Nodes.C.Name}\): {cause}", result.Stdout);
        Assert.Matches("migration +- +skipped", result.Stdout);
        string table = result.Stdout.Replace(" ", "", StringComparison.Ordinal);
        bool isEmulated = !table.Contains($"kvm{Nodes.B.Name}ok", StringComparison.Ordinal);
        Assert.Equal(isEmulated, result.Stdout.Contains($"kvm ({Nodes.B.Name}): VMs run without KVM", StringComparison.Ordinal));
        Assert.Equal(before, await InventoryAsync());
    }

    [Fact]
    public async Task A_killed_test_leaves_nothing()
    {
        await ReadyAsync();
        string before = await InventoryAsync();
        string[] words = ["--socket", Nodes.B.Socket, "cluster", "test", "--image", Nodes.Image, .. OnTwoNodes];
        await using (BackgroundProcess test = BackgroundProcess.Start(Binaries.Ctl, words, Path.Combine(Nodes.Lan.Directory, "test.log")))
        {
            await Until.SeenAsync(Timeout, "a VM of the test", async () =>
                (await Nodes.B.VmsAsync()).Any(vm => vm.Name.StartsWith("kctest-", StringComparison.Ordinal)) ? null : "none");
            (await Command.RunAsync("kill", ["-KILL", $"{test.Pid}"])).OrThrow();
            await Until.SeenAsync(Timeout, "the cluster is as before", async () =>
                await InventoryAsync() is var now && now == before ? null : now);
        }
    }

    private async Task<KctlResult> TestAsync(params string[] options)
    {
        KctlResult result = await Nodes.B.KctlAsync(["cluster", "test", "--image", Nodes.Image, .. options], Timeout);
        Output.WriteLine(result.ToString());
        return result;
    }

    private async Task<string> InventoryAsync()
    {
        string inventory = string.Join('\n', Directory.GetDirectories("/var/tmp", "kctest-*"));
        foreach (string kind in (string[])["networks", "vms", "disks"])
        {
            inventory += (await Nodes.B.KctlAsync("get", kind, "-o", "name")).OrThrow().Stdout;
        }

        return inventory;
    }
}

using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Vms;

namespace Kcore.SystemTests.Vms;

/// <summary>A VM that cannot be created: the message has the cause and the next command, and nothing of the VM remains.</summary>
public sealed class VmRefusalTests(VmNodes nodes, ITestOutputHelper output) : VmTest(nodes, output)
{
    /// <summary>Lines of a snapshot about the image cache, which a failed creation may have filled.</summary>
    private const string ImageCache = "+ file ../data-vm/images/";

    /// <summary>The resolver of an earlier VM ends by itself: after a minute, or when a restarted daemon may delete again.</summary>
    private const string IdleResolver = "- process dnsmasq";

    [Trait("Category", "slow")]
    [Fact]
    public async Task A_name_that_another_node_has_is_refused_with_that_node()
    {
        await ReadyAsync();
        TestVm web = await Nodes.WebAsync();
        KctlResult refused = await Nodes.B.KctlAsync(TestVm.CreateWords(web.Name, VmNodes.Network, Nodes.Sector));
        Assert.True(refused.ExitCode == 4, refused.ToString());
        Assert.All(["Error: AlreadyExists: ", web.Name, Nodes.A.Name, "Next: "], text => Assert.Contains(text, refused.Stderr, StringComparison.Ordinal));
        Assert.Equal("Running", (await web.SummaryAsync()).State);
    }

    [Fact]
    public async Task Without_a_hypervisor_the_packages_to_install_are_named()
    {
        await ReadyAsync();
        await RestartAsync(Nodes.C, VmNodes.BiosSettings with { Absent = [RequiresVms.Qemu] });
        try
        {
            await RefusedAsync(Nodes.C, "bare", Nodes.Sector, "FailedPrecondition", 4, "no hypervisor is installed", "apt-get install qemu-system-x86 ovmf");
        }
        finally
        {
            await RestartAsync(Nodes.C, VmNodes.BiosSettings);
        }
    }

    [Fact]
    public async Task Without_a_quorum_a_VM_on_an_overlay_is_refused_with_the_nodes_that_are_missing()
    {
        await ReadyAsync();

        // Only voters can be missing, and a node that has just joined does not vote yet.
        await Until.SeenAsync(TimeSpan.FromSeconds(60), "all three vote", async () => (await Nodes.C.ClusterAsync()) is { Source: "leader", Changing: false, Voters.Length: 3 } ? null : "not yet");

        // At once, because the other two would take the vote from a dead node.
        await Task.WhenAll(Nodes.A.KillAsync(), Nodes.B.KillAsync());
        try
        {
            await Until.SeenAsync(TimeSpan.FromSeconds(30), "the remaining node has no quorum", async () =>
                (await Nodes.C.StatusAsync()).Consensus.Quorum ? "it has a quorum" : null);
            await RefusedAsync(Nodes.C, "alone", Nodes.Sector, "Unavailable", 11, Nodes.A.Name, Nodes.B.Name);
        }
        finally
        {
            // Start the daemons again for the next test.
            await ReadyAsync();
        }
    }

    private static async Task RestartAsync(LanNode node, DaemonSettings settings)
    {
        await node.KillAsync();
        node.Start(settings);
        await node.AnswersAsync();
    }

    private static async Task RefusedAsync(LanNode node, string vm, string image, string category, int exitCode, params string[] texts)
    {
        HostSnapshot before = await HostSnapshot.TakeAsync(node);
        KctlResult refused = await node.KctlAsync(TestVm.CreateWords(vm, VmNodes.Network, image));
        Assert.True(refused.ExitCode == exitCode, refused.ToString());
        Assert.True(texts.Prepend($"Error: {category}: ").Append("Next: ").All(t => refused.Stderr.Contains(t, StringComparison.Ordinal)), refused.ToString());

        KctlResult list = (await node.KctlAsync("get", "vms", "-o", "name")).OrThrow();
        Assert.DoesNotContain(vm, list.Stdout.Split('\n'));
        Assert.DoesNotContain(await node.NicsAsync(VmNodes.Network), n => n.Name == vm);
        Assert.False(Directory.Exists(Path.Combine(node.VmDirectory, "vms", vm)), $"the directory of {vm} is left");
        Assert.False(Directory.Exists(Path.Combine(node.VmSocketDirectory, vm)), $"the sockets of {vm} are left");
        IReadOnlyList<string> changes = before.DifferencesTo(await HostSnapshot.TakeAsync(node));
        string[] remains = [.. changes.Where(l => l != IdleResolver && !l.StartsWith(ImageCache, StringComparison.Ordinal))];
        Assert.True(remains.Length == 0, $"Expected nothing of VM {vm} to remain on {node.Name}:\n{string.Join('\n', remains)}");
    }
}

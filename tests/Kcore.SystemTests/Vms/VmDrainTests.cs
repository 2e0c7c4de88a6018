using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Vms;

namespace Kcore.SystemTests.Vms;

/// <summary>Moves of stopped VMs for which the user does not choose the node, or names it in a manifest.</summary>
public sealed class VmDrainTests(VmNodes nodes, ITestOutputHelper output) : VmTest(nodes, output)
{
    [Fact]
    public async Task A_drain_moves_the_VMs_of_a_node_and_its_end_brings_them_back()
    {
        await ReadyAsync();
        string[] names = ["drained-1", "drained-2", "local"];
        (await Nodes.B.KctlAsync("create", "network", "lone", "--type", "nat", "--gateway-ip", "10.96.0.1", "--wait")).OrThrow();
        try
        {
            foreach (string name in names)
            {
                await CreateAsync(name, name == "local" ? "lone" : VmNodes.Network, Nodes.B);
            }

            // The user moves this VM himself, so it does not return.
            await CreateAsync("chosen", VmNodes.Network, Nodes.B);

            KctlResult drained = await Nodes.A.KctlAsync("node", "drain", Nodes.B.Name, "--move");
            Output.WriteLine(drained.ToString());
            Assert.Equal(8, drained.ExitCode);
            Assert.Contains("VM 'local' cannot move: its network 'lone' is of type nat", drained.Stderr, StringComparison.Ordinal);
            Assert.DoesNotContain(Nodes.B.Name, (await PlacesAsync(["drained-1", "drained-2", "chosen"])).Values);

            // Every node lists the tasks of the others. The node that has moved a VM knows who has asked for it.
            ImmutableArray<TaskInfo> tasks = (await Nodes.C.KctlAsync("get", "tasks", "-o", "json")).OrThrow().Read(ApiJson.Default.TaskReport).Tasks;
            Assert.Contains(tasks, t => (t.Kind, t.Subject, t.Node, t.State) == ("drain", Nodes.B.Name, Nodes.A.Name, "failed"));
            Assert.Contains(tasks, t => (t.Kind, t.Subject, t.Node, t.State) == ("move", "drained-1", Nodes.B.Name, "done"));
            await Until.SeenAsync("the event of the move names the user", async () =>
                (await Nodes.B.EventsAsync()).LastOrDefault(e => e.Type == "VmMoved" && e.Details["vm"] == "drained-1") is var moved
                && moved?.Details.GetValueOrDefault("userNode") == Nodes.A.Name && moved.Details["user"] == "root" ? null : $"{moved}");
            string events = (await Nodes.C.KctlAsync("events", "--all-nodes")).OrThrow().Stdout;
            Assert.Matches($@"VM drained-1 moved from node {Nodes.B.Name} to node \S+ \(by ", events);
            Assert.DoesNotMatch("(VmArrived|NicMoved|NicHandedOver) .* drained-1 ", events);

            (await Nodes.A.KctlAsync("move", "vm", "chosen", "--to", (await PlacesAsync(["chosen"]))["chosen"] == Nodes.A.Name ? Nodes.C.Name : Nodes.A.Name)).OrThrow();
            Output.WriteLine((await Nodes.C.KctlAsync("node", "drain", Nodes.B.Name, "--undo", "--move")).OrThrow().Stdout);
            Assert.All((await PlacesAsync(names)).Values, place => Assert.Equal(Nodes.B.Name, place));
            Assert.NotEqual(Nodes.B.Name, (await PlacesAsync(["chosen"]))["chosen"]);
        }
        finally
        {
            await Nodes.A.KctlAsync("node", "drain", Nodes.B.Name, "--undo");
            await DeleteAsync([.. names, "chosen"]);
            await Nodes.B.KctlAsync("delete", "network", "lone");
        }
    }

    [Fact]
    public async Task A_manifest_with_another_node_moves_the_VM_and_a_dry_run_says_so()
    {
        await ReadyAsync();
        try
        {
            await CreateAsync("described", VmNodes.Network, Nodes.B);
            string manifest = Path.Combine(Nodes.Lan.Directory, "described.yaml");
            string present = (await Nodes.A.KctlAsync("get", "vm", "described", "-o", "yaml")).OrThrow().Stdout;
            await File.WriteAllTextAsync(manifest, present
                .Replace($"targetNode: {Nodes.B.Name}", $"targetNode: {Nodes.C.Name}", StringComparison.Ordinal)
                .Replace("cpu: 1\n", "cpu: 2\n", StringComparison.Ordinal));

            Assert.Equal($"would update VM 'described' on node {Nodes.B.Name} (changed: cpu, targetNode)\n", (await ApplyAsync(Nodes.A, manifest, "--dry-run")).Stdout);
            Assert.Equal($"updated VM 'described' on node {Nodes.C.Name} (changed: cpu, targetNode)\n", (await ApplyAsync(Nodes.A, manifest)).Stdout);
            Assert.Equal($"unchanged VM 'described' on node {Nodes.C.Name}\n", (await ApplyAsync(Nodes.B, manifest)).Stdout);
            Assert.Equal(2, (await VmsAsync()).Single(v => v.Name == "described").Cpu);
        }
        finally
        {
            await DeleteAsync("described");
        }
    }

    private static async Task<KctlResult> ApplyAsync(LanNode node, string manifest, params string[] flags) => (await node.KctlAsync(["apply", "-f", manifest, .. flags])).OrThrow();

    private Task<TestVm> CreateAsync(string name, string network, LanNode node) => TestVm.CreateAsync(node, name, network, Nodes.Sector, "--stopped");

    private async Task DeleteAsync(params string[] names)
    {
        foreach (string name in names)
        {
            await Nodes.A.KctlAsync("delete", "vm", name, "--force");
        }
    }

    private async Task<Dictionary<string, string>> PlacesAsync(string[] names) =>
        (await VmsAsync()).Where(v => names.Contains(v.Name)).ToDictionary(v => v.Name, v => v.Node, StringComparer.Ordinal);

    private async Task<ImmutableArray<VmSummary>> VmsAsync() => (await Nodes.A.KctlAsync("get", "vms", "-o", "json")).OrThrow().Read(ApiJson.Default.ImmutableArrayVmSummary);
}

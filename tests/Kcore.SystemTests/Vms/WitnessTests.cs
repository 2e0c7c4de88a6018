using Kcore.Contracts;
using Kcore.SystemTests.Lab;
using Kcore.TestKit;
using Kcore.TestKit.Faults;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Vms;
using static Kcore.SystemTests.Vms.ProtectedCluster;

namespace Kcore.SystemTests.Vms;

/// <summary>Two servers, and a witness without a hypervisor. <c>WitnessPowerCutTests</c> lets each of them fail.</summary>
public sealed class WitnessTests(ITestOutputHelper output)
{
    private const string Vm = "db-01";

    [Fact]
    public async Task A_witness_lets_two_servers_protect_a_VM_and_takes_no_guests()
    {
        RequiresVms.Hypervisor();
        await OwnLan.OnAsync(3, output, async lan =>
        {
            (LanNode a, LanNode b, LanNode witness) = (lan.Nodes[0], lan.Nodes[1], lan.Nodes[2]);
            string image = Path.Combine(lan.Directory, "sector.raw");
            BootSector.WriteImage(image);
            a.Start(VmNodes.BiosSettings);
            b.Start(VmNodes.BiosSettings);
            await StatusSaysAsync(a, "--witness");
            await RefusedAsync(a, "--witness", "create", "vm", Vm, "--image", image, "--network", await NetworkAsync(a, "early", "10.93.0.1"), "--protect");

            witness.Start(new DaemonSettings { Extra = ["--witness"], DefaultNetwork = true, Absent = ["/usr/bin/qemu-system-x86_64"] });
            await FaultCourse.VotersAsync(lan, 3);
            TestVm vm = await TestVm.CreateAsync(witness, Vm, await NetworkAsync(witness, Network, "10.92.0.1"), image, "--firmware", "bios", "--protect");
            (LanNode owner, LanNode other) = vm.Created.Vm.Node == a.Name ? (a, b) : (b, a);
            await ProtectedAsync(owner, Vm);
            await StaysEmptyAsync(witness, image);
            await RefusedAsync(witness, "cannot start a backup", "create", "schedule", "nightly", "--to", lan.Directory, "--new", "--boot");

            (await witness.KctlAsync("node", "drain", owner.Name, "--move")).OrThrow();
            await IsAsync(other, Vm, "Running");
            (await witness.KctlAsync("node", "drain", owner.Name, "--undo")).OrThrow();
            await ProtectedAsync(other, Vm);

            // The setting must not take its copy from the VM.
            await owner.TerminateAsync();
            owner.Start(VmNodes.BiosSettings with { Extra = ["--witness"] });
            await StatusSaysAsync(owner, $"in use when kcored started: the replica of VM {Vm}");
            await ProtectedAsync(other, Vm);
        });
    }

    private static async Task<string> NetworkAsync(LanNode node, string name, string gateway)
    {
        (await node.KctlAsync("create", "network", name, "--type", "vxlan", "--gateway-ip", gateway, "--wait")).OrThrow();
        return name;
    }

    private static async Task StaysEmptyAsync(LanNode witness, string image)
    {
        string refusal = $"node {witness.Name} is a witness";

        // On a machine without KVM, the server that runs the VM reports this to all nodes.
        await Until.SeenAsync("the witness is healthy", async () =>
            await witness.StatusAsync() is var status && status is { Findings: [] or [{ Check: "kvm" }], Vms: [{ State: "Running" }] }
                ? null
                : string.Join("; ", status.Findings ?? []));
        (await witness.KctlAsync("doctor")).OrThrow();
        await RefusedAsync(witness, refusal, "move", "vm", Vm, "--to", witness.Name);
        await RefusedAsync(witness, refusal, "set", "vm", Vm, "--copy-on", witness.Name);
        await RefusedAsync(witness, refusal, "attach", "nic", "box", "--network", Network);
        await RefusedAsync(witness, refusal, "create", "network", "own", "--type", "nat", "--gateway-ip", "10.94.0.1");
        await RefusedAsync(witness, refusal, TestVm.CreateWords("web-01", Network, image, "--target-node", witness.Name));
        await RefusedAsync(witness, "exists on node", TestVm.CreateWords(Vm, Network, image));

        NodeDetail node = (await witness.KctlAsync("describe", "node", witness.Name, "-o", "json")).Read(ApiJson.Default.NodeDetail);
        Assert.True(node.Summary is { Witness: true, Role: "voter", Networks: 0 }, node.Summary.ToString());
        Assert.Empty((await Netns.ExecAsync(witness.Namespace, "ip", "link", "show", "type", "vxlan")).OrThrow().Stdout);
    }

    private static async Task RefusedAsync(LanNode node, string cause, params string[] words)
    {
        KctlResult answer = await node.KctlAsync(words);
        Assert.True(answer.ExitCode != 0 && answer.Stderr.Contains(cause, StringComparison.Ordinal), answer.ToString());
    }
}

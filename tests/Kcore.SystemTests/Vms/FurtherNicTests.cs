using Kcore.Contracts;
using Kcore.SystemTests.Lab;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Vms;

namespace Kcore.SystemTests.Vms;

/// <summary>A guest that gets a NIC, moves with it, and loses its first one while it runs.</summary>
public sealed class FurtherNicTests(VmNodes nodes, ITestOutputHelper output) : VmTest(nodes, output)
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(60);
    private static readonly TimeSpan MoveTimeout = TimeSpan.FromMinutes(3);

    [Trait("Category", "slow")]
    [Fact]
    public async Task A_running_guest_changes_its_network_although_the_daemon_is_killed_and_the_VM_moves()
    {
        await ReadyAsync();
        await using TestNetwork network = await TestNetwork.CreateAsync(Nodes.Lan, Nodes.Lan.Nodes, "plugged", "10.96.0", "--dhcp");
        Guest visitor = await network.AttachAsync(Nodes.A, "plugged-visitor");
        TestVm vm = await TestVm.CreateAsync(Nodes.B, "twin", VmNodes.Network, Nodes.Image);
        await vm.ServesAsync(Nodes.Guest, VmTimes.Boot);
        string first = Assert.Single((await vm.DetailAsync()).Nics).Mac;
        using GuestWatch load = await GuestWatch.StartAsync(Nodes.Guest.Namespace, vm.Address);

        // The daemon ends while it attaches the NIC. The next one completes this, and the repeated command returns the same NIC.
        Task<KctlResult> attaching = Nodes.B.KctlAsync("attach", "nic", "--vm", vm.Name, "--network", network.Name);
        await Task.WhenAny(attaching, Until.SeenAsync(Timeout, "the NIC is recorded", async () => (await Nodes.B.VmAsync(vm.Name)).Nics.Length == 2 ? null : "it is not"));
        await RestartAsync(Nodes.B);
        await attaching;
        NicInfo nic = await ChangeAsync(Nodes.A, "attach", "nic", "--vm", vm.Name, "--network", network.Name);
        Assert.Equal("Ready", nic.State);
        await SeesAsync(vm, nic.Mac, isThere: true);
        await AnswersAsync(visitor, nic);

        // A second NIC on the same overlay moves too, and its link stays down.
        NicInfo spare = await ChangeAsync(Nodes.A, "attach", "nic", "--vm", vm.Name, "--network", network.Name, "--mac", "02:00:00:00:68:02");
        (await Nodes.A.KctlAsync("set", "vm", vm.Name, "--link", "down", "--network", spare.Mac)).OrThrow();
        (await Nodes.A.KctlAsync(["move", "vm", vm.Name, "--to", Nodes.C.Name], MoveTimeout)).OrThrow();
        await AnswersAsync(visitor, nic);
        VmDetail there = await Nodes.A.VmAsync(vm.Name);
        Assert.Equal(
            [(VmNodes.Network, "Ready", null), (network.Name, "Ready", null), (network.Name, "Ready", "down")],
            there.Nics.Select(n => (n.Network, n.State, n.Link)));
        Assert.NotEqual(0, (await visitor.ExecAsync("ping", "-n", "-c", "1", "-W", "1", AddressOf(spare))).ExitCode);
        await ChangeAsync(Nodes.A, "detach", "nic", "--vm", vm.Name, spare.Mac);
        await Until.SeenAsync(Timeout, "the second NIC is detached", async () => (await Nodes.A.VmAsync(vm.Name)).Nics.Length == 2 ? null : "it is not");

        // The address is released only after the guest has released the device. The daemon ends in between.
        Task<KctlResult> detaching = Nodes.C.KctlAsync("detach", "nic", "--vm", vm.Name, network.Name);
        await Task.WhenAny(detaching, SeesAsync(vm, nic.Mac, isThere: false));
        await RestartAsync(Nodes.C);
        await detaching;
        await FreeAsync(network.Name, vm);
        await SeesAsync(vm, nic.Mac, isThere: false);
        await load.ReportsAsync(Timeout);
        Assert.Equal((0, 0), (load.EndedConnections, load.FailedWrites));
        KctlResult last = await Nodes.A.KctlAsync("detach", "nic", "--vm", vm.Name, VmNodes.Network);
        Assert.Contains($"only the one on network '{VmNodes.Network}'", last.Stderr, StringComparison.Ordinal);

        // With another NIC, the running guest can lose the first one. It boots with the new network alone.
        nic = await ChangeAsync(Nodes.A, "attach", "nic", "--vm", vm.Name, "--network", network.Name);
        await SeesAsync(vm, nic.Mac, isThere: true);
        Assert.Equal("Detached", (await ChangeAsync(Nodes.A, "detach", "nic", "--vm", vm.Name, first)).State);
        await FreeAsync(VmNodes.Network, vm);
        await AnswersAsync(visitor, nic);
        (await Nodes.A.KctlAsync("restart", "vm", vm.Name, "--force")).OrThrow();
        await Until.SeenAsync(VmTimes.Boot, "the guest has booted", async () =>
        {
            string said = (await visitor.ExecAsync("curl", "--silent", "--noproxy", "*", "--max-time", "2", $"http://{AddressOf(nic)}/")).Stdout.Trim();
            return said == vm.Name ? null : said;
        });
        Assert.Equal([network.Name], (await Nodes.A.VmAsync(vm.Name)).Nics.Select(n => n.Network));
        (await Nodes.A.KctlAsync("delete", "vm", vm.Name, "--force")).OrThrow();
    }

    private static string AddressOf(NicInfo nic) => nic.Address!.Split('/')[0];

    private static async Task<NicInfo> ChangeAsync(LanNode node, params string[] command) =>
        (await node.KctlAsync([.. command, "-o", "json"])).OrThrow().Read(ApiJson.Default.NicInfo);

    private static async Task RestartAsync(LanNode node)
    {
        await node.KillAsync();
        node.Start(node.Settings);
        await node.AnswersAsync();
    }

    private static Task AnswersAsync(Guest visitor, NicInfo nic) => Until.SeenAsync(Timeout, $"{AddressOf(nic)} answers", async () =>
        (await visitor.ExecAsync("ping", "-n", "-c", "1", "-W", "2", AddressOf(nic))) is { ExitCode: not 0 } silent ? silent.Stdout : null);

    /// <summary>Waits until no NIC of the VM has an address on the network.</summary>
    private Task FreeAsync(string network, TestVm vm) => Until.SeenAsync(Timeout, $"{vm.Name} has no address on {network}", async () =>
    {
        NetworkAddresses addresses = (await Nodes.A.KctlAsync("get", "ips", "--network", network, "-o", "json")).OrThrow().Read(ApiJson.Default.NetworkAddresses);
        return addresses.Leases.FirstOrDefault(l => l.Nic == vm.Name)?.Address;
    });

    /// <summary>Waits until the guest has a NIC or has lost it. The guest configures a new one by DHCP.</summary>
    private Task SeesAsync(TestVm vm, string mac, bool isThere) => Until.SeenAsync(Timeout, $"the guest has {(isThere ? "a" : "no")} NIC {mac}", async () =>
    {
        string said = (await vm.GetAsync(Nodes.Guest, "cgi-bin/nic?" + mac, TimeSpan.FromSeconds(15))).Stdout.Trim();
        return said.StartsWith(isThere ? "eth" : "no NIC", StringComparison.Ordinal) ? null : said;
    });
}

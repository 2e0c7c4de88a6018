using System.Diagnostics;
using System.Globalization;
using System.Net;
using System.Net.Sockets;
using Kcore.Contracts;
using Kcore.SystemTests.Lab;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Vms;

namespace Kcore.SystemTests.Vms;

/// <summary>VMs that move to another node while they run. They use the second and the third node, because the first one boots its VMs by UEFI.</summary>
public sealed class LiveMoveTests(VmNodes nodes, ITestOutputHelper output) : VmTest(nodes, output)
{
    private static readonly TimeSpan Timeout = TimeSpan.FromMinutes(3);

    [Fact]
    public async Task A_running_VM_moves_there_and_back_without_losing_a_connection_or_a_write()
    {
        await ReadyAsync();
        TestVm vm = await CreateAsync("mover");
        using GuestWatch watch = await GuestWatch.StartAsync(Nodes.Guest.Namespace, vm.Address);
        string boot = (await watch.AskAsync()).BootId;
        foreach (LanNode to in (LanNode[])[Nodes.C, Nodes.B])
        {
            await MoveAsync(Nodes.A, vm, to, watch);
        }

        Assert.Equal(boot, (await watch.AskAsync()).BootId);
        (int, int, int) wrong = (watch.EndedConnections, watch.FailedWrites, watch.RepeatedBeats);

        // The kernel of the guest gives the reason of a failed write.
        Assert.True(wrong == (0, 0, 0), $"{wrong}:\n{await vm.ConsoleAsync()}");
        await vm.DeleteAsync();
    }

    [Trait("Category", "slow")]
    [Fact]
    public async Task Everything_of_a_VM_with_two_NICs_moves_and_nothing_stays_on_its_old_node()
    {
        await ReadyAsync();
        await using TestNetwork second = await TestNetwork.CreateAsync(Nodes.Lan, Nodes.Lan.Nodes, "second", "10.94.0", "--ipv6");
        Guest visitor = await second.AttachAsync(Nodes.C, "second-visitor");
        HostSnapshot unused = await HostSnapshot.TakeAsync(Nodes.C);
        TestVm vm = await CreateAsync("twofold", "--network", second.Name);
        VmDetail before = await vm.DetailAsync();
        (await Nodes.A.KctlAsync("create", "group", "visitors", "--member", visitor.Name)).OrThrow();
        (await Nodes.A.KctlAsync("create", "group", "twofold", "--member", vm.Name, "--allow", "visitors:9", "--allow", $"{Nodes.Guest.Address}/32:80")).OrThrow();
        using GuestWatch watch = await GuestWatch.StartAsync(Nodes.Guest.Namespace, vm.Address);
        GuestAnswer asked = await watch.AskAsync();
        using Socket open = await ConnectAsync(visitor, before.Nics[1].Ipv6Address!.Split('/')[0]);

        // The setting is for the next start, and must neither prevent the move nor change the guest.
        (await Nodes.A.KctlAsync("set", "vm", vm.Name, "--memory", "256M", "--cpus", "2")).OrThrow();
        foreach (LanNode to in (LanNode[])[Nodes.C, Nodes.B])
        {
            await MoveAsync(Nodes.A, vm, to, watch);
            VmDetail there = await Nodes.A.VmAsync(vm.Name);
            Assert.Equal(to.Name, there.Summary.Node);
            Assert.Equal(before.Nics.Select(n => (n.Network, n.Mac, n.Address)), there.Nics.Select(n => (n.Network, n.Mac, n.Address)));
            Assert.Equal(before.StartedAt, there.StartedAt);
            await visitor.PingAsync(before.Nics[1].Address!.Split('/')[0]);
            await IsClosedAsync(visitor, before.Nics[1].Address!.Split('/')[0], $"[{before.Nics[1].Ipv6Address!.Split('/')[0]}]");
            await open.SendAsync("still here\n"u8.ToArray());
            string log = (await Nodes.A.KctlAsync("console", "vm", vm.Name, "--log")).OrThrow().Stdout;
            Assert.Single(log.Split('\n'), l => l.StartsWith(TestVm.ReadyLine, StringComparison.Ordinal));
        }

        open.Shutdown(SocketShutdown.Send);
        byte[] answer = new byte[100];
        Assert.Equal("received\n"u8.ToArray(), answer[..await open.ReceiveAsync(answer).WaitAsync(Timeout)]);
        GuestAnswer after = await watch.AskAsync();
        Assert.True(after.BootId == asked.BootId && after.Uptime > asked.Uptime, $"{asked} became {after}");
        Assert.Equal((0, 0, 0), (watch.EndedConnections, watch.FailedWrites, watch.RepeatedBeats));

        // The forwarding entries of the nodes change with the place of the VM, and are part of other tests.
        HostSnapshot left = await HostSnapshot.TakeAsync(Nodes.C);
        Assert.DoesNotContain(unused.DifferencesTo(left), d => d.StartsWith("+ link", StringComparison.Ordinal) || d.StartsWith("+ process", StringComparison.Ordinal) || d.StartsWith("+ file", StringComparison.Ordinal));
        await vm.DeleteAsync();
        (await Nodes.A.KctlAsync("delete", "group", "twofold")).OrThrow();
        (await Nodes.A.KctlAsync("delete", "group", "visitors")).OrThrow();
    }

    [Trait("Category", "slow")]
    [Fact]
    public async Task A_move_is_undone_when_the_user_cancels_it_or_its_time_is_over()
    {
        await ReadyAsync();
        TestVm vm = await CreateAsync("hesitant");
        using GuestWatch watch = await GuestWatch.StartAsync(Nodes.Guest.Namespace, vm.Address);
        Task<KctlResult> move = Nodes.A.KctlAsync(["move", "vm", vm.Name, "--to", Nodes.C.Name, "--bandwidth", "1M"], Timeout);
        TransferProgress? first = null;
        await Until.SeenAsync(Timeout, "the disk is copied",
            async () => (first = (await Nodes.B.VmAsync(vm.Name)).Progress) is null && !move.IsCompleted ? "no progress" : null);
        Assert.True(first?.TotalBytes > 0, first?.ToString());
        (await Nodes.A.KctlAsync(["move", "vm", vm.Name, "--to", Nodes.B.Name], Timeout)).OrThrow();
        KctlResult cancelled = await move;
        Assert.True(cancelled.ExitCode != 0 && cancelled.Stderr.Contains("cancelled", StringComparison.Ordinal), cancelled.ToString());

        // The disk and the memory need about a minute at this rate.
        KctlResult late = await Nodes.A.KctlAsync(["move", "vm", vm.Name, "--to", Nodes.C.Name, "--bandwidth", "1M", "--timeout", "4s"], Timeout);
        Assert.True(late.ExitCode != 0 && late.Stderr.Contains("was undone: it took longer than its time-out of 4 s", StringComparison.Ordinal),
            late.ToString());
        VmSummary now = await vm.SummaryAsync();
        Assert.Equal((Nodes.B.Name, "Running"), (now.Node, now.State));
        await watch.ReportsAsync(Timeout);
        Assert.Equal((0, 0, 0), (watch.EndedConnections, watch.FailedWrites, watch.RepeatedBeats));
        await Until.SeenAsync(Timeout, "the other node has nothing of the VM", async () =>
            (await Nodes.C.HypervisorsAsync(vm.Name)).Count == 0 && !Directory.Exists(Path.Combine(Nodes.C.VmDirectory, "vms", vm.Name)) ? null : "it has");
        await vm.DeleteAsync();
    }

    [Fact]
    public async Task A_VM_that_cannot_run_on_the_other_node_is_not_copied()
    {
        await ReadyAsync();
        (await Nodes.B.KctlAsync("create", "network", "house", "--gateway-ip", "10.95.0.1", "--wait")).OrThrow();
        TestVm local = await TestVm.CreateAsync(Nodes.B, "homely", "house", Nodes.Sector);
        await RefusesAsync(local, Nodes.C, "of type nat");
        await local.DeleteAsync();
        (await Nodes.B.KctlAsync("delete", "network", "house")).OrThrow();

        // The other node has less memory than the VM.
        TestVm vm = await TestVm.CreateAsync(Nodes.B, "demanding", VmNodes.Network, Nodes.Sector);
        await RestartAsync(Nodes.C, VmNodes.BiosSettings with { Memory = (200_000, 100_000) });
        await RefusesAsync(vm, Nodes.C, "of memory, and node");
        await RestartAsync(Nodes.C, VmNodes.BiosSettings);
        await vm.DeleteAsync();
    }

    private async Task RestartAsync(LanNode node, DaemonSettings settings)
    {
        await node.TerminateAsync();
        node.Start(settings);
        await NodeLan.OneClusterAsync(Nodes.Lan.Nodes, Timeout);
    }

    private async Task<TestVm> CreateAsync(string name, params string[] more)
    {
        TestVm vm = await TestVm.CreateAsync(Nodes.B, name, VmNodes.Network, Nodes.Image, more);
        await vm.ServesAsync(Nodes.Guest, VmTimes.Boot);
        return vm;
    }

    /// <summary>Opens a connection to the port of the tiny guest that answers when the other side has sent everything.</summary>
    private static async Task<Socket> ConnectAsync(Guest from, string address)
    {
        await Until.SeenAsync(Timeout, $"{address} answers {from.Name}", async () => await from.ExecAsync("ping", "-n", "-c", "1", "-W", "1", address) is { ExitCode: not 0 } ping ? ping.ToString() : null);
        Socket socket = Netns.Run(from.Namespace, () => new Socket(AddressFamily.InterNetworkV6, SocketType.Stream, ProtocolType.Tcp));
        await socket.ConnectAsync(IPAddress.Parse(address), 9).WaitAsync(Timeout);
        return socket;
    }

    /// <summary>Checks that the web server of a guest, which answers pings, does not answer.</summary>
    private static async Task IsClosedAsync(Guest from, params string[] hosts)
    {
        const int TimedOut = 28;
        Assert.All(await Task.WhenAll(hosts.Select(h => from.ExecAsync("curl", "--silent", "--noproxy", "*", "--max-time", "2", $"http://{h}/"))), r => Assert.Equal(TimedOut, r.ExitCode));
    }

    private async Task MoveAsync(LanNode asked, TestVm vm, LanNode to, GuestWatch watch)
    {
        long begun = Stopwatch.GetTimestamp();
        Output.WriteLine((await asked.KctlAsync(["move", "vm", vm.Name, "--to", to.Name], Timeout)).OrThrow().Stdout);
        TimeSpan took = Stopwatch.GetElapsedTime(begun);
        await watch.ReportsAsync(Timeout);
        Output.WriteLine(string.Create(CultureInfo.InvariantCulture, $"{vm.Name} moved to {to.Name} in {took.TotalSeconds:0.0} s and was silent for {watch.LongestSilence(begun).TotalMilliseconds:0} ms"));
    }

    private static async Task RefusesAsync(TestVm vm, LanNode to, string reason)
    {
        KctlResult refused = await vm.Node.KctlAsync("move", "vm", vm.Name, "--to", to.Name);
        Assert.True(refused.ExitCode != 0 && refused.Stderr.Contains(reason, StringComparison.Ordinal), refused.ToString());
        Assert.Equal("Running", (await vm.SummaryAsync()).State);
        Assert.False(Directory.Exists(Path.Combine(to.VmDirectory, "vms", vm.Name)));
    }
}

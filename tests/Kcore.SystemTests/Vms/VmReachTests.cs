using Kcore.Contracts;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;
using Kcore.TestKit.Vms;

namespace Kcore.SystemTests.Vms;

/// <summary>A guest on another node reaches a VM, also while the daemon of the VM's node is down.</summary>
public sealed class VmReachTests(VmNodes nodes, ITestOutputHelper output) : VmTest(nodes, output)
{
    [Trait("Category", "short")]
    [Fact]
    public async Task A_guest_on_another_node_reaches_a_VM_by_ping_and_HTTP_and_every_node_lists_it()
    {
        await ReadyAsync();
        TestVm web = await Nodes.WebAsync();
        await Nodes.Guest.PingAsync(web.Address);
        Assert.Contains(TestVm.ReadyLine, await web.ConsoleAsync(), StringComparison.Ordinal);
        foreach (LanNode node in Nodes.Nodes)
        {
            await Until.SeenAsync($"{node.Name} lists the VM as running", async () =>
            {
                KctlResult list = (await node.KctlAsync("get", "vms", "-o", "json")).OrThrow();
                VmSummary? vm = list.Read(ApiJson.Default.ImmutableArrayVmSummary).FirstOrDefault(v => v.Name == web.Name);
                return vm is { State: "Running" } && vm.Node == Nodes.A.Name && vm.Address == web.Address ? null : list.Stdout;
            });
        }
    }

    [Trait("Category", "short")]
    [Fact]
    public async Task No_ping_is_lost_while_the_daemon_is_killed_and_started_again_from_another_file()
    {
        await ReadyAsync();
        TestVm web = await Nodes.WebAsync();
        VmDetail before = await web.DetailAsync();
        string log = Path.Combine(Nodes.Lan.Directory, "vm-ping.log");
        await using ContinuousPing ping = await ContinuousPing.StartAsync(Nodes.Guest.Namespace, web.Address, log);
        await Nodes.A.KillAsync();
        Nodes.A.Start();
        await Nodes.A.AnswersAsync();

        // Start the daemon from a new file, as an upgrade of the package does.
        await Nodes.A.KillAsync();
        string upgraded = Path.Combine(Nodes.A.Directory, "upgraded");

        // If this process wrote the file, a child that another test is starting could keep it open: "Text file busy".
        await Command.OutputAsync("cp", "-rLT", Path.GetDirectoryName(Binaries.Daemon)!, upgraded);
        Nodes.A.Start(VmNodes.UsualSettings with { Program = Path.Combine(upgraded, "kcored") });
        await Nodes.A.AnswersAsync();
        await ping.AnsweredAsync(500, TimeSpan.FromSeconds(30));
        PingReport report = await ping.StopAsync();
        Output.WriteLine(report.ToString());
        Assert.True(report is { Lost.Count: 0, Duplicates: 0 }, report.ToString());

        VmDetail after = await web.DetailAsync();
        Assert.Equal(("Running", 0), (after.Summary.State, after.Restarts));
        Assert.Equal(before.Summary.Address, after.Summary.Address);
        await web.ServesAsync(Nodes.Guest, Until.Timeout);
    }

    /// <summary>The hypervisor is missing while its package is being upgraded, or after it was removed.</summary>
    [Trait("Category", "slow")]
    [Fact]
    public async Task A_VM_stays_running_for_a_daemon_that_does_not_find_its_hypervisor_installed()
    {
        await ReadyAsync();
        TestVm web = await Nodes.WebAsync();
        long last = await Nodes.A.LastEventAsync();
        await Nodes.A.KillAsync();
        Nodes.A.Start(VmNodes.UsualSettings with { Absent = [RequiresVms.Qemu] });
        await Nodes.A.AnswersAsync();
        try
        {
            await Until.SeenAsync("the daemon logs that the hypervisor is missing", () =>
                Task.FromResult(Nodes.A.LogTail(60) is var log && log.Contains("which is not installed", StringComparison.Ordinal) ? null : log));
            VmSummary vm = await web.SummaryAsync();
            Assert.Equal(("Running", null), (vm.State, vm.Reason));
            Assert.DoesNotContain(await Nodes.A.EventsAsync(last), e => e.Type is "VmFailed" or "VmStarted");
        }
        finally
        {
            await Nodes.A.KillAsync();
            Nodes.A.Start(VmNodes.UsualSettings);
            await Nodes.A.AnswersAsync();
        }
    }

    [Fact]
    public async Task VMs_created_at_the_same_time_on_all_nodes_get_different_addresses_and_all_boot()
    {
        await ReadyAsync();
        TestVm[] vms = await Task.WhenAll(
            Enumerable.Range(0, 6).Select(i => TestVm.CreateAsync(Nodes.Nodes[i % 3], $"crowd-{i}", VmNodes.Network, Nodes.Sector)));
        Assert.Equal(vms.Length, vms.Select(v => v.Address).Distinct(StringComparer.Ordinal).Count());
        await Task.WhenAll(vms.Select(v => v.BootedAsync()));
        await Task.WhenAll(vms.Select(v => v.DeleteAsync()));
        await Until.SeenAsync("their NICs are gone", async () =>
            (await Nodes.A.NicsAsync(VmNodes.Network)).FirstOrDefault(n => n.Name.StartsWith("crowd-", StringComparison.Ordinal))?.Name);
    }
}

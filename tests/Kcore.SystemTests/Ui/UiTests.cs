using Kcore.Contracts;
using Kcore.SystemTests.Vms;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Vms;

namespace Kcore.SystemTests.Ui;

/// <summary>The web UI of <c>kctl ui</c> in a browser, with real daemons and virtual machines.</summary>
[Collection(PageNodes.Name)]
public sealed class UiTests(VmNodes nodes, ITestOutputHelper output) : VmTest(nodes, output)
{
    [Trait("Category", "short")]
    [Fact]
    public async Task A_VM_of_another_node_is_changed_rolled_back_cloned_used_and_deleted()
    {
        Chromium.Require();
        await ReadyAsync();
        TestVm vm = await TestVm.CreateAsync(Nodes.B, "pet", VmNodes.Network, Nodes.Sector, "--stopped");
        await using Browser page = await Browser.OpenAsync(Nodes.A.Socket, Nodes.A.Directory);
        await page.GoAsync("vms/pet/hardware");
        await page.PressAsync("Change the hardware");
        await page.FillAsync(("memory", "320M"), ("shutdown", "600"));
        await page.FinishAsync("Change");
        await page.SeesAsync("320 MiB", "#hardware");
        await page.SeesAsync("600 s", "#hardware");

        // A rollback keeps the present state as a second snapshot.
        await page.PressAsync("Snapshots", "Take a snapshot");
        await page.FillAsync(("name", "clean"));
        await page.FinishAsync("Take the snapshot");
        await page.PressAsync("Roll back to clean");
        await page.FinishAsync("Roll back");
        await page.SeesAsync("before-rollback-", "#snapshots");
        await page.PressAsync("Delete clean");
        await page.FinishAsync("Delete");
        Assert.Single((await vm.DetailAsync()).Snapshots!);

        await page.PressAsync("More actions", "Clone…");
        await page.FillAsync(("name", "pet"));
        await page.PressAsync("Clone");
        await page.SeesAsync("'pet'", "dialog [role=alert]");
        await page.FillAsync(("name", "twin"), ("targetNode", Nodes.C.Name), ("start", "off"));
        await page.FinishAsync("Clone");
        await page.SeesAsync("twin Stopped", ".page-head");
        await page.PressAsync("More actions", "Migrate…");
        await page.FillAsync(("to", Nodes.B.Name));
        await page.FinishAsync("Migrate");
        await page.SeesAsync($"{Nodes.B.Name} Has the VM", "#high-availability");

        // The console of a VM that is off has its last output.
        await page.PressAsync("Start", "Console");
        await page.SeesAsync(TestVm.ReadyLine, ".xterm-rows");
        await page.GoAsync("vms/twin/activity");
        await page.PressAsync("More actions", "Force off…");
        await page.FinishAsync("Force off");
        await page.SeesAsync($"on {Nodes.A.Name}, web UI", "#events");
        await page.SeesAsync("twin Stopped", ".page-head");
        await page.GoAsync("console/twin");
        await page.SeesAsync("does not run", ".xterm-rows");
        await page.SeesAsync(TestVm.ReadyLine, ".xterm-rows");

        await page.GoAsync("vms");
        await page.PressAsync("Select pet", "Select twin", "Delete…");
        await page.SeesAsync($"the address {vm.Address}", "dialog");
        await page.FinishAsync("Delete");
        await page.SeesAsync("No virtual machines", "main");
        page.AssertNoErrors();
    }

    [Trait("Category", "slow")]
    [Fact]
    public async Task Migrations_end_although_their_tab_is_closed_and_the_VMs_return_after_the_maintenance_mode()
    {
        Chromium.Require();
        await ReadyAsync();
        TestVm[] vms =
        [
            await TestVm.CreateAsync(Nodes.B, "guest-1", VmNodes.Network, Nodes.Sector),
            await TestVm.CreateAsync(Nodes.B, "guest-2", VmNodes.Network, Nodes.Sector, "--stopped"),
        ];
        await using Browser page = await Browser.OpenAsync(Nodes.A.Socket, Nodes.A.Directory);
        await page.GoAsync("vms");
        await page.SeesAsync("guest-1 1 vCPU · 192 MiB Running", "tbody");
        await page.SeesAsync("guest-2 1 vCPU · 192 MiB Stopped", "tbody");
        await page.PressAsync("Select all", "Live migration");
        await page.FillAsync(("to", Nodes.C.Name));
        await page.FinishAsync("Migrate");
        await CloseTabUntilAsync("both VMs are on the third node", vm => vm.Node == Nodes.C.Name);

        await page.GoAsync($"nodes/{Nodes.C.Name}");
        await page.PressAsync("Maintenance mode…");
        await page.SeesAsync("2 VMs", "dialog");
        await page.FinishAsync("Start maintenance mode");
        await CloseTabUntilAsync("both VMs have left", vm => vm.Node != Nodes.C.Name && vm.DrainedFrom == Nodes.C.Name);

        await page.GoAsync($"nodes/{Nodes.C.Name}");
        await page.SeesAsync("The node is in maintenance mode, and has no VMs.");
        await page.PressAsync("End maintenance mode…");
        await page.SeesAsync("2 VMs", "dialog");
        await page.FinishAsync("End maintenance mode");
        await CloseTabUntilAsync("both VMs have returned", vm => vm.Node == Nodes.C.Name);
        foreach (TestVm vm in vms)
        {
            await vm.DeleteAsync();
        }

        page.AssertNoErrors();

        async Task CloseTabUntilAsync(string what, Func<VmSummary, bool> isDone)
        {
            page.CloseTab();
            await Until.SeenAsync(Browser.Timeout, what, async () =>
            {
                string[] open =
                [
                    .. (await Nodes.A.VmsAsync()).Where(vm => vm.State is not ("Running" or "Stopped") || !isDone(vm)).Select(vm => vm.ToString()),
                    .. (await Nodes.A.TasksAsync()).Where(task => task.State == "running").Select(task => task.Text),
                ];
                return open.Length == 0 ? null : string.Join('\n', open);
            });
            await page.VisitAsync(page.Page);
        }
    }

    [Trait("Category", "slow")]
    [Fact]
    public async Task Data_of_a_daemon_that_does_not_answer_is_marked_as_old_and_the_map_shows_a_dead_one()
    {
        Chromium.Require();
        await ReadyAsync();
        await using Browser page = await Browser.OpenAsync(Nodes.C.Socket, Nodes.C.Directory);
        await page.GoAsync("map");
        string path = $"[data-path='{Nodes.B.Name} {Nodes.C.Name}']";
        await page.FindsAsync($"{path}[data-state=works]");
        await Nodes.B.KillAsync();
        await page.FindsAsync($"{path}[data-state=broken]");
        Nodes.B.Start();
        await page.FindsAsync($"{path}[data-state=works]");
        await ShowsLinkAsync(page, [Nodes.B, Nodes.C]);

        // A daemon that hangs accepts connections, but does not answer.
        await page.GoAsync("vms");
        Nodes.C.Pause();
        try
        {
            await page.SeesAsync("This page shows the state of", "[role=alert]");
            await page.FindsAsync("main .primary:disabled");
        }
        finally
        {
            Nodes.C.Resume();
        }

        await page.FindsAsync("main .primary:enabled");
        await Nodes.C.KillAsync();
        await page.VisitAsync(page.Driver.Url);
        await page.SeesAsync("No answer", "h1");
        Nodes.C.Start();
        await page.FindsAsync("main .primary:enabled");
    }

    private async Task ShowsLinkAsync(Browser page, LanNode[] ends)
    {
        LinkSwitch link = await LinkSwitch.CreateAsync(Nodes.Lan, 1, ends);
        try
        {
            string line = $"[data-link='{ends[0].Name} {ends[1].Name} {link.Subnet}'] line";
            await Nodes.A.KctlAsync("set", "cluster", "--link", link.Subnet);
            await page.FindsAsync($"{line}.good");
            await page.SeesAsync($"{link.AddressOf(ends[0])} on {link.Nic} In use");
            await link.SetPortAsync(ends[0], "nomaster");
            await page.FindsAsync($"{line}.bad");
            await page.SeesAsync($"Dead does not reach {ends[1].Name}");
            await page.SeesAsync("The nodes report 1 faulty link.", "#map-summary");
            await page.SeesAsync("No packets pass", ".map-legend");
            Assert.Empty(await Appearance.Desktop.FaultsAsync(page, "links"));
        }
        finally
        {
            await Nodes.A.KctlAsync("set", "cluster", "--link", "off");
            await Task.WhenAll(ends.Select(link.RemoveAsync));
        }

        await page.MissesAsync(link.Subnet);
    }
}

using System.Diagnostics;
using System.Net;
using Kcore.Contracts;
using Kcore.SystemTests.Vms;
using Kcore.TestKit;
using Kcore.TestKit.Vms;
using OpenQA.Selenium;
using Xunit.Abstractions;

namespace Kcore.SystemTests.Ui;

/// <summary>The page of <c>kctl ui</c> in a browser, with real daemons and a virtual machine.</summary>
[Collection(PageNodes.Name)]
public sealed class UiTests(VmNodes nodes, ITestOutputHelper output) : VmTest(nodes, output)
{
    private static readonly TimeSpan Long = TimeSpan.FromMinutes(2);

    [SkippableFact]
    public async Task A_network_and_a_VM_are_created_seen_on_another_node_used_and_deleted()
    {
        Browser.Require();
        await ReadyAsync();
        await using Browser a = await Browser.OpenAsync(Nodes.A.Socket, Nodes.A.Directory);
        await using Browser b = await Browser.OpenAsync(Nodes.B.Socket, Nodes.B.Directory);
        await a.SeesAsync("Nodes");

        a.Go("networks");
        await a.CreateAsync();
        a.Fill("name", "shown");
        a.Fill("gateway", "10.98.0.1/24");
        a.Submit();
        await a.SeesAsync("10.98.0.0/24");

        a.Go("vms");
        await a.CreateAsync();
        a.Fill("name", "pet");
        a.Fill("image", Nodes.Image);
        a.Fill("network", "shown");
        a.Fill("cpu", "1");
        a.Fill("memory", "0.25");
        a.Fill("disk", "1");
        a.Submit();
        await a.SeesAsync("10.98.0.2", Long);

        b.Go("vms");
        await b.SeesAsync("pet");

        // The VM runs on the other node. Keys that are pressed before its shell has started would change the entry in the menu of the boot loader.
        b.Go("console/pet");
        await b.SeesAsync(TestVm.ReadyLine, Long);
        await Until.SeenAsync(Long, "the console answers", async () =>
        {
            b.Type("printf '\\033[31m%sx\\033[0m\\n' $((40+2))\n");
            await Task.Delay(TimeSpan.FromSeconds(1));
            return b.Text() is var text && text.Contains("42x", StringComparison.Ordinal) ? null : text;
        });
        await b.FindsAsync(".xterm-fg-1");

        // A full-screen program: scroll the lines between 2 and 4 down by one, as an editor does.
        b.Type("printf '\\033[H\\033[2Jone\\ntwo\\nthree\\nfour\\033[2;4r\\033[2H\\033Mnew\\033[r\\033[6H'\n");
        await b.SeesAsync("one\nnew\ntwo\nthree\n");

        b.Press("Fill the window");
        await b.SeesAsync("stty cols");

        a.Go("vms/pet");
        await a.SeesAsync("Console");
        a.Press("Delete");
        await a.SeesAsync("This will be lost");
        await a.SeesAsync("the address 10.98.0.2");
        a.Submit();
        await Until.SeenAsync(Long, "the VM is gone", async () => (await Nodes.B.KctlAsync("get", "vms", "-o", "name")).Stdout is var left && left.Contains("pet", StringComparison.Ordinal) ? left : null);
        (await Nodes.A.KctlAsync("delete", "network", "shown")).OrThrow();
        Assert.Empty(a.Errors());
        Assert.Empty(b.Errors());
    }

    [SkippableFact]
    public async Task A_VM_moves_to_the_host_that_the_user_chooses()
    {
        Browser.Require();
        await ReadyAsync();
        TestVm vm = await TestVm.CreateAsync(Nodes.A, "moving", VmNodes.Network, Nodes.Sector, "--stopped");
        await using Browser a = await Browser.OpenAsync(Nodes.A.Socket, Nodes.A.Directory);
        a.Go($"vms/{vm.Name}");
        await a.SeesAsync("Move");
        a.Press("Move");
        await a.SeesAsync("the one with the most free memory");
        await a.FitsAsync(390, "vm-move");
        a.Fill("to", Nodes.B.Name);
        a.Submit();
        await Until.SeenAsync(Long, "the dialog closes", () => Task.FromResult(a.Driver.FindElements(By.CssSelector("dialog")).Count == 0 ? null : a.Text()));
        Assert.Equal(Nodes.B.Name, (await vm.SummaryAsync()).Node);
        await vm.DeleteAsync();
        Assert.Empty(a.Errors());
    }

    [SkippableFact]
    public async Task A_VM_of_another_node_is_changed_started_and_switched_off_and_the_overview_names_its_failure()
    {
        Browser.Require();
        await ReadyAsync();
        TestVm vm = await TestVm.CreateAsync(Nodes.B, "changed", VmNodes.Network, Nodes.Sector, "--stopped");
        await using Browser a = await Browser.OpenAsync(Nodes.A.Socket, Nodes.A.Directory);
        a.Go($"vms/{vm.Name}");
        await a.SeesAsync("Hypervisor");
        a.Press("Change");
        a.Fill("cpu", "2");
        a.Fill("memory", "320M");
        a.Submit();
        await a.SeesAsync("320 MiB");
        Assert.Equal(2, (await vm.SummaryAsync()).Cpu);

        a.Press("Start");
        await a.SeesAsync("Console");
        await a.SeesAsync($"VM {vm.Name} runs");
        a.Go($"console/{vm.Name}");
        await a.SeesAsync(TestVm.ReadyLine, Long);

        // The list can do this for several VMs.
        a.Go("vms");
        await a.FindsAsync($"[aria-label='Choose {vm.Name}']");
        a.Click($"[aria-label='Choose {vm.Name}']");
        await a.SeesAsync("1 chosen");
        a.Press("Shut down");
        a.Fill("force", "true");
        a.Submit();
        await Until.SeenAsync(Long, "the VM is off", async () => (await vm.SummaryAsync()).State is "Stopped" ? null : "not yet");

        // The overview shows the events of all hosts.
        a.Go("overview");
        await a.SeesAsync("on request");
        await a.SeesInAsync("#events", $"on {Nodes.A.Name}, web UI)");
        Assert.Matches($"VM {vm.Name} was (killed|shut down) on request", a.Text());
        a.Go($"console/{vm.Name}");
        await a.SeesAsync("does not run");
        Assert.Contains(TestVm.ReadyLine, a.Text(), StringComparison.Ordinal);

        // The VM fails on its node, and the overview of another node names it.
        a.Go("overview");
        (await Nodes.B.KctlAsync("set", "vm", vm.Name, "--memory", "1000G")).OrThrow();
        long asked = Stopwatch.GetTimestamp();
        await Nodes.B.KctlAsync("start", "vm", vm.Name);
        await a.SeesInAsync("#problems", $"VM {vm.Name} ");
        Output.WriteLine($"the overview named the failed VM after {(int)Stopwatch.GetElapsedTime(asked).TotalMilliseconds} ms");
        await a.SeesAsync("1 failed");
        await a.FindsAsync($"[data-guest={vm.Name}].bad");
        await vm.DeleteAsync();
        Assert.Empty(a.Errors());
    }

    [SkippableFact]
    public async Task A_drain_ends_although_its_tab_is_closed_and_the_VMs_return_afterwards()
    {
        Browser.Require();
        await ReadyAsync();
        TestVm[] vms =
        [
            await TestVm.CreateAsync(Nodes.C, "guest-1", VmNodes.Network, Nodes.Sector),
            await TestVm.CreateAsync(Nodes.C, "guest-2", VmNodes.Network, Nodes.Sector, "--stopped"),
        ];
        await using Browser a = await Browser.OpenAsync(Nodes.A.Socket, Nodes.A.Directory);
        a.Go($"nodes/{Nodes.C.Name}");
        await a.SeesAsync("guest-2");
        a.Press("Drain");
        a.Submit();
        await a.FindsAsync("dialog:not(:has([type=submit])), body:not(:has(dialog))", Long);
        a.CloseTab();
        Output.WriteLine($"{(await Nodes.A.VmsAsync()).Count(v => v.Node == Nodes.C.Name)} VMs were on the node when the tab was closed");
        await Until.SeenAsync(Long, "both VMs have moved", async () =>
            (await Nodes.A.VmsAsync()).Count(v => v.DrainedFrom == Nodes.C.Name) == 2 ? null : "not yet");

        a.Go("tasks?tasks=drain");
        await a.SeesInAsync("tbody tr", " done ");
        a.Go($"nodes/{Nodes.C.Name}");
        await a.SeesAsync("The node is in maintenance mode, and has no VMs.");
        a.Press("End maintenance mode");
        await a.SeesAsync("Virtual machines (2)");
        a.Submit();
        await Until.SeenAsync(Long, "both VMs have returned", async () =>
            (await Nodes.A.VmsAsync()).Count(v => v.Node == Nodes.C.Name && v.State != "Moving" && vms.Any(own => own.Name == v.Name)) == 2
                ? null : "not yet");
        a.Go("tasks?tasks=drain");
        await a.SeesInAsync("tbody tr:nth-child(2)", " done ");
        await a.SeesInAsync("tbody tr", " done ");
        foreach (TestVm vm in vms)
        {
            await vm.DeleteAsync();
        }

        Assert.Empty(a.Errors());
    }

    [SkippableFact]
    public async Task A_VM_is_backed_up_and_restored_beside_itself_and_after_its_deletion()
    {
        Browser.Require();
        await ReadyAsync();
        TestVm vm = await TestVm.CreateAsync(Nodes.C, "saved", VmNodes.Network, Nodes.Sector, "--stopped");
        string folder = Directory.CreateDirectory(Path.Combine(Nodes.B.Directory, "saved")).FullName;
        (await Nodes.B.KctlAsync("create", "backup", "weekly", "--to", folder, "--new", "--vm", vm.Name)).OrThrow();
        await using Browser a = await Browser.OpenAsync(Nodes.A.Socket, Nodes.A.Directory);
        a.Go($"vms/{vm.Name}");
        await a.SeesAsync("Back up now");
        a.Press("Back up now");
        await a.SeesAsync("1 backup,", Long);
        await RestoreAsync("replace");
        a.Submit();
        await a.SeesAsync("before-rollback-", Long);
        await RestoreAsync("disk");
        a.Submit();
        await a.SeesAsync("virtio-restored", Long);
        await RestoreAsync("new");
        a.Fill("as", "saved-copy");
        a.Fill("targetNode", Nodes.A.Name);
        a.Submit();
        await a.SeesAsync("saved-copy.vms.kcore.internal", Long);
        VmDetail copy = (await Nodes.A.KctlAsync("describe", "vm", "saved-copy", "-o", "json")).Read(ApiJson.Default.VmDetail);
        Assert.Equal(Nodes.A.Name, copy.Summary.Node);

        await vm.DeleteAsync();
        a.Go("backups");
        await a.SeesAsync("Deleted");
        await a.FitsAsync(390, "backups");
        await RestoreAsync("new");
        a.Submit();
        await a.SeesAsync("saved.vms.kcore.internal", Long);
        Assert.Equal(Nodes.B.Name, (await vm.SummaryAsync()).Node);

        a.Go("backups");
        a.Click("#change-weekly");
        a.Fill("keepDaily", "3");
        a.Submit();
        await a.SeesAsync("the last backup of 3 days");
        await a.FindsAsync("body:not(:has(dialog))");
        a.Click("#delete-weekly");
        a.Submit();
        await a.SeesAsync("There is no schedule for backups.");
        (await Nodes.A.KctlAsync("delete", "vm", "saved-copy", "--force")).OrThrow();
        (await Nodes.A.KctlAsync("delete", "vm", vm.Name, "--force")).OrThrow();
        (await Nodes.A.KctlAsync("delete", "disk", "saved-restored")).OrThrow();
        Assert.Empty(a.Errors());

        async Task RestoreAsync(string how)
        {
            await a.FindsAsync("body:not(:has(dialog[open]))", Long);
            a.Press("Restore");
            await a.FindsAsync("dialog[open] [name=backup] option", Long);
            a.Fill("how", how);
        }
    }

    [SkippableFact]
    public async Task A_snapshot_is_taken_rolled_back_to_and_deleted()
    {
        Browser.Require();
        await ReadyAsync();
        TestVm vm = await TestVm.CreateAsync(Nodes.B, "kept", VmNodes.Network, Nodes.Sector, "--stopped");
        await using Browser a = await Browser.OpenAsync(Nodes.A.Socket, Nodes.A.Directory);
        a.Go($"vms/{vm.Name}");
        await a.SeesAsync("There are no snapshots.");
        a.Press("Take a snapshot");
        a.Fill("name", "clean");
        a.Submit();
        await a.FindsAsync("[id='back-clean']", Long);
        a.Press("Roll back");
        a.Submit();
        await Until.SeenAsync(Long, "the disk as it was before is a second snapshot", async () => (await vm.DetailAsync()).Snapshots is [_, _] ? null : "not yet");
        a.Driver.Navigate().Refresh();
        await a.FindsAsync("[id='delete-clean']");
        a.Click("[id='delete-clean']");
        a.Submit();
        await Until.SeenAsync(Long, "the snapshot is gone", async () => (await vm.DetailAsync()).Snapshots is [_] ? null : "not yet");
        await vm.DeleteAsync();
        Assert.Empty(a.Errors());
    }

    [SkippableFact]
    public async Task An_image_is_downloaded_and_deleted_on_another_host()
    {
        Browser.Require();
        await ReadyAsync();
        await using Browser a = await Browser.OpenAsync(Nodes.A.Socket, Nodes.A.Directory);
        a.Go("images");
        await a.CreateAsync();
        a.Fill("image", Nodes.Image);
        a.Fill("node", Nodes.C.Name);
        a.Submit();
        string name = Path.GetFileName(Nodes.Image), choice = $"[aria-label='Choose {name} on {Nodes.C.Name}']";
        await a.FindsAsync(choice, Long);
        a.Click(choice);
        await a.SeesAsync("1 chosen");
        a.Press("Delete");
        a.Submit();
        await a.FindsAsync($"body:not(:has({choice}))");
        Assert.Empty(a.Errors());
    }

    [SkippableFact]
    public async Task A_port_is_published_and_unpublished_and_an_address_reserved_and_released()
    {
        Browser.Require();
        await ReadyAsync();
        (await Nodes.A.KctlAsync("create", "network", "behind", "--type", "nat", "--gateway-ip", "10.97.0.1/24")).OrThrow();
        await using Browser a = await Browser.OpenAsync(Nodes.A.Socket, Nodes.A.Directory);
        a.Go("networks/behind");
        await a.SeesAsync("Forward a port");
        a.Press("Forward a port");
        a.Fill("port", "8080");
        a.Fill("nic", "web-01");
        a.Fill("to", "80");
        a.Submit();
        await a.SeesInAsync("#ports", "web-01 matches no guest 80");
        Assert.Contains("8080/tcp -> web-01:80", (await Nodes.A.KctlAsync("describe", "network", "behind")).Stdout, StringComparison.Ordinal);
        a.Press("Stop forwarding");
        await a.SeesAsync("Other computers cannot reach the guests");
        (await Nodes.A.KctlAsync("delete", "network", "behind")).OrThrow();

        a.Go($"networks/{VmNodes.Network}");
        await a.SeesAsync("Reserve an address");
        a.Press("Reserve an address");
        a.Fill("name", "later");
        a.Fill("ip", "10.99.0.77");
        a.Submit();
        await a.SeesInAsync("main", "10.99.0.77 later");
        a.Press("Release");
        await Until.SeenAsync(Long, "the address is released", () => Task.FromResult(a.Text() is var text && text.Contains("10.99.0.77", StringComparison.Ordinal) ? text : null));
        Assert.Empty(a.Errors());
    }

    [SkippableFact]
    public async Task A_group_is_created_changed_and_deleted()
    {
        Browser.Require();
        await ReadyAsync();
        await using Browser a = await Browser.OpenAsync(Nodes.A.Socket, Nodes.A.Directory);
        a.Go("groups");
        await a.CreateAsync();
        a.Fill("name", "paged");
        a.Fill("members", "paged-*");
        a.Fill("rules", "any:80");
        a.Submit();
        await a.SeesInAsync("#rules", "any:80 0");
        a.Press("Allow connections");
        a.Fill("rules", "192.0.2.0/24:22");
        a.Submit();
        await a.SeesAsync("192.0.2.0/24:22");
        a.Click("[id='disallow-any:80']");
        await Until.SeenAsync(Long, "one rule remains", async () =>
            (await Nodes.A.KctlAsync("get", "groups", "paged")).Stdout is var row && row.Contains("192.0.2.0/24:22", StringComparison.Ordinal) && !row.Contains("any:80", StringComparison.Ordinal) ? null : row);
        a.Press("Delete");
        a.Submit();
        await Until.SeenAsync(Long, "the group is gone", async () => (await Nodes.A.KctlAsync("get", "groups", "-o", "name")).Stdout is var left && left.Contains("paged", StringComparison.Ordinal) ? left : null);
        Assert.Empty(a.Errors());
    }

    [SkippableFact]
    public async Task The_path_to_a_killed_daemon_is_red_until_it_runs_again()
    {
        Browser.Require();
        await ReadyAsync();
        await using Browser a = await Browser.OpenAsync(Nodes.A.Socket, Nodes.A.Directory);
        string path = $"[data-path*='{Nodes.C.Name}']";
        await a.FindsAsync($"{path}[data-state=works]");
        await Nodes.C.KillAsync();
        try
        {
            await a.FindsAsync($"{path}[data-state=broken]");
            await a.FindsAsync("#problems.problems");
        }
        finally
        {
            Nodes.C.Start();
        }

        await a.FindsAsync($"{path}[data-state=works]");
        Assert.Equal(0L, a.Run($"return document.querySelectorAll(\"{path}[data-state=broken]\").length"));
    }

    [SkippableFact]
    public async Task Data_of_a_daemon_that_does_not_answer_is_marked_as_old()
    {
        Browser.Require();
        await ReadyAsync();
        await using Browser a = await Browser.OpenAsync(Nodes.C.Socket, Nodes.C.Directory);
        a.Go("vms");
        await a.FindsAsync("#create:enabled");

        // A daemon that hangs accepts connections, but does not answer.
        Nodes.C.Pause();
        try
        {
            await a.FindsAsync("#create:disabled");
            Assert.Contains("This page shows the state of", a.Text(), StringComparison.Ordinal);
            a.Go("overview");
            await a.SeesAsync("Recent events");
            Assert.DoesNotContain("No problems.", a.Text(), StringComparison.Ordinal);
        }
        finally
        {
            Nodes.C.Resume();
        }

        a.Go("vms");
        await a.FindsAsync("#create:enabled");
        await Nodes.C.KillAsync();
        try
        {
            await a.FindsAsync("#create:disabled");
            a.Driver.Navigate().Refresh();
            await a.SeesAsync("Nothing is known yet.");
            await a.FitsAsync(390, "daemon-is-dead");
        }
        finally
        {
            Nodes.C.Start();
        }

        await a.FindsAsync("#create:enabled", Long);
    }

    [SkippableFact]
    public async Task Seven_windows_work_beside_each_other()
    {
        Browser.Require();
        await ReadyAsync();
        await using Browser a = await Browser.OpenAsync(Nodes.A.Socket, Nodes.A.Directory);
        for (int window = 1; window <= 7; window++)
        {
            a.Go("nodes");
            await a.SeesAsync(Nodes.C.Name);
            a.Driver.SwitchTo().NewWindow(WindowType.Window);
        }

        Assert.Empty(a.Errors());
    }

    [SkippableFact]
    public async Task Only_the_browser_with_the_token_can_use_the_page()
    {
        Browser.Require();
        await ReadyAsync();
        await using Browser a = await Browser.OpenAsync(Nodes.A.Socket, Nodes.A.Directory);
        await a.SeesAsync("Overview");
        string cookie = a.Driver.Manage().Cookies.AllCookies.Single() is var c ? $"{c.Name}={c.Value}" : "";
        Assert.Equal(HttpStatusCode.OK, await AskAsync(a, cookie, HttpMethod.Get, origin: null));

        // With the cookie, but below another path, as another server on loopback would be.
        using HttpRequestMessage elsewhere = new(HttpMethod.Get, $"{a.Origin}/v1/status");
        elsewhere.Headers.Add("Cookie", cookie);
        Assert.NotEqual(HttpStatusCode.OK, await StatusAsync(elsewhere));

        // Without the cookie, also with the token, which was used already.
        Assert.Equal(HttpStatusCode.Forbidden, await AskAsync(a, "kcore=0", HttpMethod.Get, origin: null));
        Assert.Equal(HttpStatusCode.Forbidden, await StatusAsync(new HttpRequestMessage(HttpMethod.Get, a.Address)));

        // With the cookie, but from another site. A request that changes something must name its origin.
        Assert.Equal(HttpStatusCode.Forbidden, await AskAsync(a, cookie, HttpMethod.Get, "http://example.org"));
        Assert.Equal(HttpStatusCode.Forbidden, await AskAsync(a, cookie, HttpMethod.Delete, origin: null));

        // Another name that leads to the same address.
        using HttpRequestMessage renamed = new(HttpMethod.Get, $"{a.Page}v1/status");
        renamed.Headers.Host = "example.org";
        renamed.Headers.Add("Cookie", cookie);
        Assert.NotEqual(HttpStatusCode.OK, await StatusAsync(renamed));
    }

    [SkippableFact]
    public async Task Every_page_fits_every_screen()
    {
        Browser.Require();
        await ReadyAsync();
        TestVm web = await TestVm.CreateAsync(Nodes.A, "web", VmNodes.Network, Nodes.Sector);
        foreach (bool isDark in (bool[])[false, true])
        {
            await using Browser browser = await Browser.OpenAsync(Nodes.A.Socket, Nodes.A.Directory, isDark);
            foreach ((string page, string shown) in ((string, string)[])[
                ("overview", "of 3"), ("nodes", "%"), ($"nodes/{Nodes.B.Name}", "Address"), ("vms", web.Address),
                ($"vms/{web.Name}", "Hypervisor"), ($"console/{web.Name}", "Close"),
                ("networks", VmNodes.Network), ($"networks/{VmNodes.Network}", "in use"), ("nics", web.Address), ("events", "Event")])
            {
                browser.Go(page);
                await browser.SeesAsync(shown);
                foreach (int width in (int[])[1280, 390])
                {
                    await browser.FitsAsync(width, $"{page.Replace('/', '-')}-{width}{(isDark ? "-dark" : "")}");
                }
            }

            foreach (string page in (string[])["vms", "networks"])
            {
                browser.Go(page);
                await browser.CreateAsync();
                await browser.FitsAsync(390, $"{page}-create{(isDark ? "-dark" : "")}");
                browser.Cancel();
            }

            Assert.Empty(browser.Errors());
        }

        await web.DeleteAsync();
    }

    private static async Task<HttpStatusCode> AskAsync(Browser browser, string cookie, HttpMethod method, string? origin)
    {
        using HttpRequestMessage request = new(method, $"{browser.Page}v1/networks/none");
        request.RequestUri = method == HttpMethod.Get ? new Uri($"{browser.Page}v1/status") : request.RequestUri;
        request.Headers.Add("Cookie", cookie);
        if (origin is not null)
        {
            request.Headers.Add("Origin", origin);
        }

        return await StatusAsync(request);
    }

    private static async Task<HttpStatusCode> StatusAsync(HttpRequestMessage request)
    {
        using HttpClient client = new(new SocketsHttpHandler { AllowAutoRedirect = false, UseCookies = false });
        using HttpResponseMessage response = await client.SendAsync(request);
        return response.StatusCode;
    }
}

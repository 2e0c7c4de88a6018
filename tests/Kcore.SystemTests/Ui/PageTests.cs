using System.Net;
using System.Net.Sockets;
using Kcore.TestKit;
using OpenQA.Selenium;

namespace Kcore.SystemTests.Ui;

/// <summary>What the page of <c>kctl ui</c> does by itself, with made-up data.</summary>
public sealed class PageTests
{
    private static readonly string[] Pages =
    [
        "overview", "vms", "vms/vm-000-00", "console/vm-000-00", "images", "disks", "backups", "networks", "networks/private", "groups", "groups/db", "nics",
        "nodes", "nodes/host-000", "nodes/host-002", "tasks", "events",
    ];

    [SkippableFact]
    public Task No_page_has_an_obstacle_for_people_with_disabilities() => CheckObstaclesAsync(isDark: false, widths: [1280]);

    [Trait("Category", "slow")]
    [SkippableTheory]
    [InlineData(false, 390)]
    [InlineData(true, 390, 1280)]
    public Task No_page_has_an_obstacle_on_a_phone_or_in_the_dark(bool isDark, params int[] widths) => CheckObstaclesAsync(isDark, widths);

    [SkippableFact]
    public async Task All_pages_stay_readable_with_twenty_hosts_and_two_hundred_VMs()
    {
        Browser.Require();
        await using MadeUpCluster cluster = await MadeUpCluster.StartAsync(20, 10);
        await using Browser browser = await Browser.OpenAsync(cluster.Socket, cluster.Directory);
        await browser.SeesAsync("19 of 20");

        // The map has lines only for faults, and there is none.
        await browser.FindsAsync("svg circle");
        Assert.Equal(0L, browser.Run("return document.querySelectorAll('.path').length"));
        foreach (string page in Pages)
        {
            browser.Go(page);
            await browser.FindsAsync(page.StartsWith("console", StringComparison.Ordinal) ? ".xterm-screen" : "main .card");
            foreach (int width in (int[])[1280, 390])
            {
                await browser.FitsAsync(width, $"many-{page.Replace('/', '-')}-{width}");
            }
        }
    }

    [SkippableFact]
    public async Task A_bookmark_works_after_a_restart_of_the_command_and_keeps_filter_and_order()
    {
        Browser.Require();
        await using MadeUpCluster cluster = await MadeUpCluster.StartAsync(3, 2);
        int port = FreePort();
        await using Browser browser = await Browser.OpenAsync(cluster.Socket, cluster.Directory, port: port);
        browser.Go("vms");
        await browser.SeesAsync("Unknown (2)");
        browser.Press("Unknown (2)");
        await browser.SeesAsync("2 of 6");
        browser.Click("#vms-sort-0");
        await browser.FindsAsync("th[aria-sort=descending]");
        string bookmark = browser.Driver.Url;

        await browser.RestartServerAsync(cluster.Socket, cluster.Directory, port);
        browser.Driver.Navigate().GoToUrl("about:blank");
        browser.Driver.Navigate().GoToUrl(bookmark);
        await browser.SeesAsync("2 of 6");
        await browser.FindsAsync("th[aria-sort=descending]");

        // Without the cookie, the address alone is of no use.
        browser.Driver.Manage().Cookies.DeleteAllCookies();
        browser.Driver.Navigate().Refresh();
        await browser.SeesAsync("Run kctl ui again");
        Assert.Equal(UnixFileMode.UserRead | UnixFileMode.UserWrite, File.GetUnixFileMode(Path.Combine(cluster.Directory, "kcore", $"ui-{port}")));
    }

    [SkippableFact]
    public async Task A_dead_host_is_removed_after_a_question()
    {
        Browser.Require();
        await using MadeUpCluster cluster = await MadeUpCluster.StartAsync(3, 1);
        await using Browser browser = await Browser.OpenAsync(cluster.Socket, cluster.Directory);

        // This is the address in the bookmarks of older versions.
        browser.Go("hosts/host-002");
        await browser.SeesAsync("Remove");
        browser.Press("Remove");
        await browser.SeesAsync("vm-002-00, and its addresses");

        // A host that has returned keeps its guests.
        cluster.HasReturned = true;
        browser.Submit();
        await browser.SeesAsync("host-002 is alive again");
        Assert.Empty(cluster.Changes);
        cluster.HasReturned = false;
        browser.Submit();
        await ChangedAsync(cluster, "DELETE /v1/nodes/host-002?force=true");
    }

    [SkippableFact]
    public async Task Several_VMs_are_deleted_and_all_failures_are_named()
    {
        Browser.Require();
        await using MadeUpCluster cluster = await MadeUpCluster.StartAsync(3, 2);
        cluster.Refusal = "the disk is busy";
        await using Browser browser = await Browser.OpenAsync(cluster.Socket, cluster.Directory);
        browser.Go("vms");
        browser.Click("[aria-label='Choose all']");
        await browser.SeesAsync("6 chosen");
        browser.Press("Delete");
        await browser.SeesAsync("vm-000-00: the disk (10 GiB) with everything on it, 1 snapshot, the address 10.0.0.2/8 on private");
        await browser.SeesInAsync("dialog", "are kept, on the page \"Disks\": data of vm-000-00 (100 GiB)");
        browser.Submit();
        await browser.SeesAsync("6 attempts failed");
        await browser.SeesAsync("vm-002-01: the disk is busy");
        cluster.Refusal = null;
        cluster.Changes.Clear();
        browser.Submit();
        await browser.FindsAsync("body:not(:has(dialog))");
        Assert.Equal(6, cluster.Changes.Distinct().Count(c => c.StartsWith("DELETE /v1/vms/vm-", StringComparison.Ordinal)));
    }

    [SkippableFact]
    public async Task The_first_link_leads_to_the_content_of_the_same_page()
    {
        Browser.Require();
        await using MadeUpCluster cluster = await MadeUpCluster.StartAsync(3, 1);
        await using Browser browser = await Browser.OpenAsync(cluster.Socket, cluster.Directory);
        browser.Go("networks");
        browser.Press("Skip to the content");
        Assert.Equal("view", browser.Driver.SwitchTo().ActiveElement().GetAttribute("id"));
        Assert.EndsWith("#/networks", browser.Driver.Url, StringComparison.Ordinal);
    }

    [SkippableFact]
    public async Task An_image_from_the_internet_needs_its_checksum()
    {
        Browser.Require();
        await using MadeUpCluster cluster = await MadeUpCluster.StartAsync(3, 1);
        await using Browser browser = await Browser.OpenAsync(cluster.Socket, cluster.Directory);
        browser.Go("images");
        await browser.SeesAsync("33 % of 600 MiB");
        await browser.CreateAsync();
        browser.Fill("image", "https://example.org/disk.qcow2");
        browser.Submit();
        Assert.Equal("sha256", browser.Driver.SwitchTo().ActiveElement().GetAttribute("name"));
        browser.Fill("sha256", new string('a', 64));
        browser.Submit();
        await ChangedAsync(cluster, $$"""POST /v1/images {"image":"https://example.org/disk.qcow2","sha256":"{{new string('a', 64)}}","targetNode":"host-000"}""");
    }

    [SkippableFact]
    public async Task A_creation_can_continue_in_the_background_and_does_not_change_the_page()
    {
        Browser.Require();
        await using MadeUpCluster cluster = await MadeUpCluster.StartAsync(3, 1);
        await using Browser browser = await Browser.OpenAsync(cluster.Socket, cluster.Directory);
        TaskCompletionSource answer = new();
        cluster.Answers = answer.Task;
        browser.Go("vms");
        await browser.CreateAsync();
        browser.Fill("name", "web");
        browser.Fill("image", "debian-12");
        browser.Submit();
        await browser.SeesAsync("Continue in the background");
        browser.Press("Continue in the background");
        browser.Go("networks");
        browser.Run("window.isDone = false; addEventListener('changed', () => { window.isDone = true; });");
        answer.SetResult();
        await Until.SeenAsync(Browser.Patience, "the VM is created", () => Task.FromResult(browser.Run("return window.isDone") is true ? null : "not yet"));
        Assert.EndsWith("#/networks", browser.Driver.Url, StringComparison.Ordinal);
    }

    [SkippableFact]
    public async Task An_error_has_one_button()
    {
        Browser.Require();
        await using MadeUpCluster cluster = await MadeUpCluster.StartAsync(3, 1);
        cluster.Refusal = "node host-002 is dead";
        await using Browser browser = await Browser.OpenAsync(cluster.Socket, cluster.Directory);
        browser.Go("vms/vm-000-00");
        browser.Press("Eject");
        await browser.SeesInAsync("dialog", "node host-002 is dead");
        Assert.Equal("Close", Assert.Single(browser.Driver.FindElements(By.CssSelector("dialog button"))).Text);
    }

    [SkippableFact]
    public async Task A_network_in_use_is_not_deleted_and_addresses_of_deleted_guests_become_available()
    {
        Browser.Require();
        await using MadeUpCluster cluster = await MadeUpCluster.StartAsync(3, 1);
        await using Browser browser = await Browser.OpenAsync(cluster.Socket, cluster.Directory);
        browser.Go("networks/private");
        await browser.SeesAsync("11 of deleted guests");
        Assert.Equal(11L, browser.Run("return document.querySelectorAll('.grid .released').length"));
        Assert.Equal(240L, browser.Run("return document.querySelectorAll('.grid .free').length"));
        browser.Press("Delete");
        await browser.SeesAsync("vm-000-00 on host-000");
        browser.Press("Close");
        browser.Press("Make them available");
        await ChangedAsync(cluster, "POST /v1/networks/private/reclaim");
        Assert.Single(cluster.Changes);
    }

    [SkippableFact]
    public async Task Groups_change_their_members_and_rules_and_allow_refused_connections()
    {
        Browser.Require();
        await using MadeUpCluster cluster = await MadeUpCluster.StartAsync(3, 1);
        await using Browser browser = await Browser.OpenAsync(cluster.Socket, cluster.Directory);
        browser.Go("groups/db");
        await browser.SeesAsync("There is no firewall group web");
        await browser.SeesAsync(MadeUpCluster.Hostile);
        browser.Press("Allow 192.0.2.7:22");
        await ChangedAsync(cluster, """POST /v1/groups?update=true {"name":"db","members":["vm-000-*"],"allow":["web:5432","front","192.0.2.7:22"]}""");

        // The guest is in two groups, and the other one refused this connection.
        browser.Press("Allow 192.0.2.8:53/udp in front");
        await ChangedAsync(cluster, """POST /v1/groups?update=true {"name":"front","members":["vm-000-00"],"allow":["db:80","192.0.2.8:53/udp"]}""");
        browser.Click("[id='disallow-web:5432']");
        await ChangedAsync(cluster, """POST /v1/groups?update=true {"name":"db","members":["vm-000-*"],"allow":["front"]}""");
        browser.Press("Add members");
        browser.Fill("members", "backup-01 db-*");
        browser.Submit();
        await ChangedAsync(cluster, """POST /v1/groups?update=true {"name":"db","members":["vm-000-*","backup-01","db-*"],"allow":["web:5432","front"]}""");

        browser.Go("groups");
        await browser.CreateAsync();
        browser.Fill("name", "closed");
        browser.Fill("members", "vm-001-00");
        browser.Fill("rules", "none");
        browser.Submit();
        await ChangedAsync(cluster, """POST /v1/groups {"name":"closed","members":["vm-001-00"],"allow":[]}""");
        Assert.Equal(0L, browser.Run("return document.querySelectorAll('main script, main img').length"));
    }

    [SkippableFact]
    public async Task The_console_copies_and_pastes_and_takes_the_characters_of_all_keyboards()
    {
        Browser.Require();
        await using MadeUpCluster cluster = await MadeUpCluster.StartAsync(3, 1);
        await using Browser browser = await Browser.OpenAsync(cluster.Socket, cluster.Directory);
        browser.Go("console/vm-000-00");
        await browser.FindsAsync(".xterm-screen");
        await Until.SeenAsync(Browser.Patience, "the console answers", () =>
        {
            browser.Type("@");
            return Task.FromResult(browser.Text().Contains('@', StringComparison.Ordinal) ? null : browser.Text());
        });
        browser.Type("\r\n|[{\\}]~€ word");
        await browser.SeesAsync("|[{\\}]~€ word");

        browser.AllowCopying();
        browser.Run("XtermBlazor.getTerminalById('vm-000-00').select(9, 0, 4)");
        browser.Type(Keys.Control + Keys.Shift + "c" + Keys.Null);

        // The browser copies in the background.
        await Until.SeenAsync(Browser.Patience, "the word is pasted", () =>
        {
            browser.Type(Keys.Control + "v" + Keys.Null);
            return Task.FromResult(browser.Text() is var text && text.Contains("wordword", StringComparison.Ordinal) ? null : text);
        });
    }

    /// <summary>Waits until the page has asked for a change.</summary>
    internal static Task ChangedAsync(MadeUpCluster cluster, string change) =>
        Until.SeenAsync(Browser.Patience, change, () => Task.FromResult(cluster.Changes.Contains(change) ? null : string.Join('\n', cluster.Changes)));

    private static int FreePort()
    {
        using TcpListener probe = new(IPAddress.Loopback, 0);
        probe.Start();
        return ((IPEndPoint)probe.LocalEndpoint).Port;
    }

    private static async Task CheckObstaclesAsync(bool isDark, int[] widths)
    {
        Browser.Require();
        string axe = await AxeScriptAsync();
        await using MadeUpCluster cluster = await MadeUpCluster.StartAsync(4, 3);
        await using Browser browser = await Browser.OpenAsync(cluster.Socket, cluster.Directory, isDark);
        foreach (string page in Pages)
        {
            browser.Go(page);
            await browser.FindsAsync(page.StartsWith("console", StringComparison.Ordinal) ? ".xterm-screen" : "main .card");
            foreach (int width in widths)
            {
                await browser.FitsAsync(width, $"axe-{page.Replace('/', '-')}-{width}{(isDark ? "-dark" : "")}");
                Assert.Equal((page, width, ""), (page, width, browser.Obstacles(axe)));
            }
        }

        foreach (string page in (string[])["vms", "images", "backups", "networks", "groups"])
        {
            browser.Go(page);
            await browser.CreateAsync();
            await browser.FitsAsync(390, $"axe-{page}-create{(isDark ? "-dark" : "")}");
            Assert.Equal((page, ""), (page, browser.Obstacles(axe)));
            browser.Cancel();
        }

        foreach ((string page, string action) in ((string, string)[])[
            ("vms/vm-000-00", "Attach a disk"), ("vms/vm-000-00", "ISO files"), ("vms/vm-000-00", "Clone"), ("disks", "Delete")])
        {
            browser.Go(page);
            browser.Press(action);
            await browser.FindsAsync("dialog[open]");
            Assert.Equal((action, ""), (action, browser.Obstacles(axe)));
            browser.Cancel();
        }
    }

    /// <summary>axe-core finds parts of a page that some people cannot see or use.</summary>
    private static Task<string> AxeScriptAsync()
    {
        string path = Path.Combine(Repository.Root, "tests/scripts/node_modules/axe-core/axe.min.js");
        Skip.IfNot(File.Exists(path), "needs axe-core (./dev test installs it)");
        return File.ReadAllTextAsync(path);
    }
}

using System.Collections.Immutable;
using System.Net;
using Kcore.Contracts;
using Kcore.TestKit;
using OpenQA.Selenium;

namespace Kcore.SystemTests.Ui;

/// <summary>What all views of the web UI have in common, with made-up data.</summary>
public sealed class PageTests : PageTest
{
    [Fact]
    public async Task Only_the_browser_with_the_token_can_use_the_page_also_in_seven_windows()
    {
        await OpenAsync("overview");
        string cookie = Page.Driver.Manage().Cookies.AllCookies.Single() is var c ? $"{c.Name}={c.Value}" : "", status = $"{Page.Page}v1/status";
        Assert.Equal(HttpStatusCode.OK, await AskAsync(HttpMethod.Get, status, cookie));

        // With the cookie, but below another path, as another server on loopback would be.
        Assert.NotEqual(HttpStatusCode.OK, await AskAsync(HttpMethod.Get, new Uri(new Uri(status), "/v1/status").AbsoluteUri, cookie));

        // Without the cookie, also with the token, which was used already.
        Assert.Equal(HttpStatusCode.Forbidden, await AskAsync(HttpMethod.Get, status, "kcore=0"));
        Assert.Equal(HttpStatusCode.Forbidden, await AskAsync(HttpMethod.Get, Page.Address, "other=0"));

        // With the cookie, but from another site, or by another name of the address. A request that changes something must name its origin.
        Assert.Equal(HttpStatusCode.Forbidden, await AskAsync(HttpMethod.Get, status, cookie, ("Origin", "http://example.org")));
        Assert.NotEqual(HttpStatusCode.OK, await AskAsync(HttpMethod.Get, status, cookie, ("Host", "example.org")));
        Assert.Equal(HttpStatusCode.Forbidden, await AskAsync(HttpMethod.Delete, $"{Page.Page}v1/networks/private", cookie));

        // A browser has only six connections to a server.
        for (int window = 2; window <= 7; window++)
        {
            await Page.Driver.SwitchTo().NewWindow(WindowType.Window).Navigate().GoToUrlAsync($"{Page.Page}#/groups");
            await Page.SeesAsync("db-01", "main");
        }
    }

    [Fact]
    public async Task A_bookmark_works_after_a_restart_of_the_command_and_keeps_filter_and_order()
    {
        int port = TestPorts.Reserve();
        await OpenAsync("vms", port: port);
        await Page.PressAsync("team=shop", "Name");
        await Page.SeesAsync("web-02", "tbody tr:first-child:nth-last-child(3)");
        string bookmark = Page.Driver.Url;

        await Page.RestartServerAsync(Cluster.Socket, Cluster.Directory, port);
        await Page.VisitAsync(bookmark);
        await Page.SeesAsync("web-02", "tbody tr:first-child:nth-last-child(3)");

        // Without the cookie, the address alone is of no use.
        Page.Driver.Manage().Cookies.DeleteAllCookies();
        await Page.VisitAsync(bookmark);
        await Page.SeesAsync("Run kctl ui again");
        Assert.Equal(UnixFileMode.UserRead | UnixFileMode.UserWrite, File.GetUnixFileMode(Path.Combine(Cluster.Directory, "kcore", $"ui-{port}")));
    }

    [Fact]
    public async Task Names_with_HTML_stay_text()
    {
        string[] names = ["web-01", "node-b", "private", "nightly", "maria", "old-data", "no quorum", "Web shop"];
        await OpenAsync("overview", cluster =>
        {
            MadeUpData.Outage(cluster);
            Array.ForEach(names, name => cluster.Replace(name, name + MadeUpCluster.Hostile));
        });
        await Page.SeesAsync($"Node node-b{MadeUpCluster.Hostile} is dead");
        foreach (string view in AppearanceTests.Lists.Concat(AppearanceTests.Objects))
        {
            IEnumerable<string> parts = view.Split('/').Select(part => names.Contains(part) ? part + MadeUpCluster.Hostile : part);
            await Page.GoAsync(string.Join('/', parts.Select(Uri.EscapeDataString)));
            Assert.Equal((view, 0L), (view, (long)Page.Run("return all('img[onerror]').length")!));
        }

        await Page.GoAsync("vms");
        await Page.PressAsync($"Actions for web-01{MadeUpCluster.Hostile}", "Delete…");
        await Page.SeesAsync($"Delete web-01{MadeUpCluster.Hostile}?", "dialog");
        Page.AssertNoErrors();
    }

    [Theory]
    [InlineData(false, "DELETE /v1/users/tom ")]
    [InlineData(true, "DELETE /v1/users/tom?keepTokens=true ")]
    public async Task The_deletion_of_a_user_ends_the_tokens_of_this_user_unless_they_are_kept(bool keeps, string request)
    {
        await OpenAsync("tokens", cluster =>
        {
            MadeUpData.Office(cluster);
            cluster.Answer(
                Routes.Tokens, """[{"name":"ci","role":"admin","createdBy":"laptop","user":"tom"},{"name":"x","role":"admin"}]""");
        });
        await Page.SeesAsync("tom via laptop", "#tokens");
        await Page.GoAsync("users");
        await Page.PressAsync("Delete tom");
        await Page.SeesAsync("all programs that use the tokens of this user: ci", "dialog");
        if (keeps)
        {
            await Page.FillAsync(("keepTokens", "on"));
        }

        await Page.FinishAsync("Delete");
        Assert.Equal(request, Assert.Single(Cluster.Changes));
    }

    [Fact]
    public async Task A_viewer_has_no_button_that_changes_something()
    {
        await OpenAsync("overview", cluster =>
        {
            MadeUpData.Outage(cluster);
            cluster.LogInAs("viewer");
        });
        foreach (string view in AppearanceTests.Lists.Concat(AppearanceTests.Objects))
        {
            await Page.GoAsync(view);

            // Selects all rows, presses all buttons, and returns those that lead to a form or a menu.
            object? offered = Page.Run("""
                const pause = () => new Promise(done => setTimeout(done));
                return (async () => {
                  const found = [];
                  all('[aria-label="Select all"]').forEach(box => box.click());
                  await pause();
                  for (const button of all('main button:enabled').filter(one => one.checkVisibility() && !one.closest('th, .segments'))) {
                    button.click();
                    await pause();
                    if (button.ariaHasPopup || all('dialog [type=submit]')[0]) found.push(button.ariaLabel ?? textOf(button));
                    all('dialog [aria-label="Close the dialog"]').forEach(close => close.click());
                    await pause();
                  }
                  return found.join();
                })();
                """);
            Assert.Equal((view, ""), (view, (string?)offered));
        }

        Assert.Empty(Cluster.Changes);
    }

    [Trait("Category", "slow")]
    [Fact]
    public async Task The_search_a_dialog_and_a_menu_work_by_keyboard_alone()
    {
        await OpenAsync("networks");
        await Page.PressAsync("Skip to the content");
        await Page.FindsAsync("main:focus");
        Assert.EndsWith("#/networks", Page.Driver.Url, StringComparison.Ordinal);

        await SearchAsync("create vm");
        await Page.FindsAsync("[name=name]:focus");
        await Page.SeesAsync("--image debian-13", "dialog");
        Page.Type("wiki" + Keys.Enter);
        await Page.FindsAsync("[name=keys]:focus");
        Page.Type(Keys.Tab + "secret" + Keys.Enter);
        await Page.SeesAsync("wiki", "h1");
        Assert.StartsWith("POST /v1/vms {\"name\":\"wiki\"", Assert.Single(Cluster.Changes), StringComparison.Ordinal);

        // The address finds its VM.
        await SearchAsync("10.20.0.11");
        await Page.SeesAsync("web-01", "h1");
        for (int presses = 0; Page.Run("return document.activeElement.ariaLabel") is not "More actions"; presses++)
        {
            Assert.InRange(presses, 0, 30);
            Page.Type(Keys.Tab);
        }

        Page.Type(Keys.Enter);
        await Page.FindsAsync("[role=menuitem]:focus");
        Page.Type(Keys.End);
        Page.Type(Keys.Enter);
        await Page.SeesAsync("This will be lost", "dialog");
        Page.Type(Keys.Escape);
        await Page.FindsAsync("body:not(:has(dialog)) [aria-label='More actions']:focus");
        Assert.Single(Cluster.Changes);

        async Task SearchAsync(string text)
        {
            Page.Type(Keys.Control + "k" + Keys.Null);
            await Page.FindsAsync("[role=combobox]:focus");
            Page.Type(text + Keys.Enter);
        }
    }

    [Fact]
    public async Task A_refusal_has_its_remedy_as_a_button_and_long_work_continues_in_the_background()
    {
        await OpenAsync("vms/web-01");
        Cluster.Refusal = new Problem(ErrorCode.FailedPrecondition, "VM web-01 has an ISO file", [], Remedy.Eject("web-01"));
        await Page.PressAsync("More actions", "Live migration…", "Migrate");
        await Page.SeesAsync("has an ISO file", "dialog [role=alert]");
        Cluster.Refusal = null;
        await Page.PressAsync("Eject the ISO files");
        await Cluster.ChangedAsync("PATCH /v1/vms/web-01", """{"isos":[]}""");
        await Page.MissesAsync("has an ISO file", "dialog");
        Assert.Equal("kctl-ui", Cluster.Agent);

        // The end of the work must not take the user away from another view.
        TaskCompletionSource answer = new();
        Cluster.Delay = answer.Task;
        await Page.PressAsync("Cancel", "More actions", "Clone…", "Clone", "Continue in the background");
        await Page.GoAsync("networks");

        // The notice is shown only for seconds, so the script must see it.
        Page.Run("new MutationObserver(() => window.shown += textOf(all('.notices')[0])).observe(all('.notices')[0], { childList: true })");
        answer.SetResult();
        await Page.UntilAsync("a notice names the clone", "return String(window.shown).includes('web-01-clone was created')");
        Assert.EndsWith("#/networks", Page.Driver.Url, StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_overview_has_the_findings_in_the_words_of_the_daemon_and_the_header_has_the_running_tasks()
    {
        await OpenAsync("overview", MadeUpData.Outage);
        await Page.SeesAsync(
            "Node node-b is dead 1 VM failed over. 1 VM is still down. wiki Down VM wiki is down. Last backup:", ".incident.bad");
        await Page.SeesAsync("3 VMs may use more memory than node-a has kctl top", ".incident.warn");
        await Page.SeesAsync("Down No load data", ".node.absent");
        await Page.SeesAsync("wiki down", ".node.absent");
        await Page.SeesAsync("1 down", "#counts");
        Appearance.Desktop.Show(Page, "outage");

        // The user must confirm that the VM cannot run twice.
        await Page.PressAsync("Restore");
        await Page.SeesAsync("All later changes are lost.", "dialog");
        await Page.PressAsync("Restore");
        await Page.FindsAsync("[name=ownerIsOff]:focus");
        Assert.Empty(Cluster.Changes);

        var slow = new VmCheck("cpu", VmCheck.Warning, "the guest gets too little CPU time", Remedy.ShowNodeUsage);
        VmCheck[] checks = [new("state", VmCheck.Ok, "the VM is running on node node-a"), slow];
        Cluster.Answer($"{Routes.Vms}/web-01{Routes.VmDoctor}", new VmDiagnosis("web-01", "node-a", [.. checks], slow));
        await Page.GoAsync("vms/web-01");
        await Page.PressAsync("Check this VM");
        await Page.SeesAsync("Verdict The guest gets too little CPU time", "#doctor");
        await Page.SeesAsync("Disk latency", "#load");

        // A VM whose node does not answer may still run.
        await Page.GoAsync("vms/wiki");
        await Page.PressAsync("More actions");
        await Page.SeesAsync("Delete…", ":popover-open");
        Assert.Equal(("Delete…", ""), (Page.Text("[role=menuitem]"), Page.Text(".page-head .button")));
        Page.Type(Keys.Escape);

        await Page.FindsAsync("button.running");
        Page.Run("all('button.running')[0].click()");
        await Page.SeesAsync("memory: 1 of 4 GiB", ":popover-open");
        await Page.PressAsync("Cancel");
        await Cluster.ChangedAsync("DELETE /v1/tasks/node-a-0a0b0c");
        await Page.PressAsync("All tasks");
        await Page.SeesAsync("the checksum differs", "tbody");
        await Page.GoAsync("events");
        await Page.SeesAsync("VM web-01 runs node-a root on node-a, web UI", "tbody");
        await Page.SeesAsync("Solved: no quorum", "tbody");
        await Page.SeesAsync("no quorum (solved)", "tbody");
        await Page.GoAsync("timeline");
        await Page.SeesAsync("Node node-b is dead Ended after 30 min 2 consequences", "tbody");
        Page.Run("document.querySelector('.timeline-incident summary').click()");
        await Page.SeesAsync("VM web-01 has failed over", "details[open]");

        // The daemon finds entries of a VM that are older than the unfiltered ones.
        await Page.GoAsync("timeline?timeline-vm=git");
        await Page.SeesAsync("VM git was created", "tbody");
    }

    [Fact]
    public async Task Findings_have_the_zone_of_the_browser_and_the_notice_of_an_acknowledgement_covers_no_button()
    {
        await OpenAsync("overview", MadeUpData.Outage);
        Page.Driver.ExecuteCdpCommand("Emulation.setTimezoneOverride", new Dictionary<string, object?> { ["timezoneId"] = "Asia/Tokyo" });
        await Page.Driver.Navigate().RefreshAsync();
        await Page.SeesAsync("In the last hour VM web-01 crashed", "#incidents");
        Page.Run("all('.fold').forEach(fold => fold.open = true)");
        await Page.SeesAsync("at 16:16, and on Mar 2, 2020 08:30", "#incidents");

        Cluster.Reply = new { Warnings = (string[])["an older node still has it"] };
        await Page.PressAsync("Show again");
        await Cluster.ChangedAsync("DELETE /v1/acknowledgements/kvm-emulated");
        await Page.PressAsync("Acknowledge");
        await Cluster.ChangedAsync("POST /v1/acknowledgements/memory-overcommitted");
        await Page.SeesAsync("an older node", ".notices");
        Appearance.Desktop.Show(Page, "notice");
        await Page.UntilAsync("the view ends above the notice", """
            scrollTo(0, document.body.scrollHeight);
            return all('main')[0].getBoundingClientRect().bottom <= all('.notices')[0].getBoundingClientRect().top + 1;
            """);
    }

    private static async Task<HttpStatusCode> AskAsync(HttpMethod method, string url, string cookie, params (string Name, string Value)[] headers)
    {
        using HttpClient client = new(new SocketsHttpHandler { AllowAutoRedirect = false, UseCookies = false, UseProxy = false });
        using HttpRequestMessage request = new(method, url);
        request.Headers.Add("Cookie", cookie);
        Array.ForEach(headers, header => request.Headers.Add(header.Name, header.Value));
        using HttpResponseMessage response = await client.SendAsync(request);
        return response.StatusCode;
    }
}

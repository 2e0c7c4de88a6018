using System.Text.Json.Nodes;
using Kcore.Contracts;
using Kcore.TestKit;

namespace Kcore.SystemTests.Ui;

/// <summary>The reboot and the journal on the page of a node, and the manual.</summary>
public sealed class HostPageTests : PageTest
{
    [Fact]
    public async Task A_step_that_cannot_be_undone_follows_its_condition()
    {
        await OpenAsync("nodes/node-b");
        Cluster.Refusal = new Problem(ErrorCode.FailedPrecondition, "node node-c is dead", [], Remedy.Run("kctl node remove node-c"));
        await Page.PressAsync("Reboot…");
        await Page.SeesAsync("If the node is gone for good (cannot be undone):", "dialog");
        await Page.SeesAsync("kctl node remove node-c", "dialog");
    }

    [Fact]
    public async Task An_admin_sees_who_has_used_a_join_token_and_revokes_it()
    {
        DateTimeOffset now = DateTimeOffset.UtcNow;
        InvitationInfo[] open = [new("5f0c2a91", "open", "node-a", now, now.AddDays(1), ["pi"])];
        await OpenAsync("nodes", cluster =>
        {
            MadeUpData.Office(cluster);
            cluster.Answer(Routes.ClusterInvitations, open);
        });
        await Page.SeesAsync("pi", "#invitations");
        Assert.Empty(await Appearance.Desktop.FaultsAsync(Page, "invitations"));
        await Page.PressAsync("Revoke 5f0c2a91");
        await Page.FinishAsync("Revoke");
        await Cluster.ChangedAsync("DELETE /v1/cluster/invitations/5f0c2a91");
    }

    [Fact]
    public async Task A_reboot_shows_its_check_first_and_restarts_VMs_only_with_consent()
    {
        await OpenAsync("nodes/node-b");
        Cluster.Refusal = new Problem(ErrorCode.FailedPrecondition, "node node-b cannot reboot now: node node-c is dead", [], null);
        await Page.PressAsync("Reboot…");
        await Page.SeesAsync("node-c is dead", "dialog");
        await Page.FindsAsync("dialog [type=submit]:disabled");
        await Page.PressAsync("Cancel");

        Cluster.Refusal = null;
        Cluster.Reply = new { Vms = (string[])["wiki"], Warnings = (string[])["VM 'wiki' restarts with the host: it has a USB device"] };
        await Page.PressAsync("Reboot…");
        await Page.SeesAsync("it has a USB device", "dialog");
        Assert.Empty(await Appearance.Desktop.FaultsAsync(Page, "reboot"));
        await Page.PressAsync("Reboot");
        await Page.FindsAsync("[name=restartVms]:focus");
        Assert.All(Cluster.Changes, change => Assert.Contains("dryRun=true", change, StringComparison.Ordinal));
        await Page.FillAsync(("restartVms", "on"));
        await Page.FinishAsync("Reboot");
        await Cluster.ChangedAsync("POST /v1/node/reboot?targetNode=node-b", """{"restartVms":true}""");

        var failed = new TaskInfo("node-b-0a0b0c", "reboot", "node-b", "reboot node node-b", "node-b", null, "failed", default)
        {
            EndedAt = DateTimeOffset.UtcNow,
            Problem = new Problem(ErrorCode.FailedPrecondition, "node node-b was not rebooted", [], null),
        };
        Cluster.Answer(Routes.Tasks, new TaskReport([failed], []));
        await Page.SeesAsync("node-b was not rebooted", "main");
    }

    [Fact]
    public async Task Only_an_admin_sees_the_journal_as_text_and_in_the_zone_of_the_browser()
    {
        await OpenAsync("nodes/node-c");
        Page.Driver.ExecuteCdpCommand("Emulation.setTimezoneOverride", new Dictionary<string, object?> { ["timezoneId"] = "Asia/Tokyo" });
        Cluster.Answer("/v1/node/journal?targetNode=node-c&warnings=true", new NodeJournal(["2026-03-02T08:30:00+00:00 kcored[7]: full"]));
        Cluster.Answer("/v1/node/journal", new NodeJournal([$"2026-03-02T08:31:00+0000 kcored[7]: {MadeUpCluster.Hostile}"]));
        await Page.PressAsync("Warnings");
        await Page.SeesAsync("2026-03-02 17:30:00 kcored[7]: full", "#journal");
        await Page.PressAsync("All");
        await Page.SeesAsync($"17:31:00 kcored[7]: {MadeUpCluster.Hostile}", "#journal");
        Page.Run("scrollTo(0, document.body.scrollHeight)");
        Appearance.Desktop.Show(Page, "journal");
        Assert.Empty(await Appearance.DarkPhone.FaultsAsync(Page, "journal"));

        Cluster.LogInAs("operator");
        await Page.Driver.Navigate().RefreshAsync();
        await Page.SeesAsync("node-c", "h1");
        await Page.MissesAsync("Journal");
        await Page.MissesAsync("Reboot");
    }

    [Fact]
    public async Task A_VM_that_was_stopped_before_its_host_died_is_not_counted_as_down()
    {
        await OpenAsync("overview", cluster =>
        {
            MadeUpData.Outage(cluster);
            cluster.Edit(Routes.Vms, vms => vms.AsArray().Single(vm => (string?)vm!["name"] == "web-01")!["state"] = "Unknown");
            cluster.Edit(Routes.Status, status => status["summary"]![0]!["vms"]!.AsArray()
                .Add(JsonNode.Parse("""{"name":"web-01","state":"stopped","text":"VM web-01 was stopped"}""")));
        });
        await Page.SeesAsync("1 VM is still down.", ".incident.bad");
        await Page.SeesAsync("1 down", "#counts");
    }

    [Fact]
    public async Task Help_opens_the_manual_in_which_each_link_and_anchor_works()
    {
        await OpenAsync("overview");
        await Page.PressAsync("Help");
        await Until.SeenAsync("a second tab", () => Task.FromResult(Page.Driver.WindowHandles.Count == 2 ? null : "none"));
        Page.Driver.SwitchTo().Window(Page.Driver.WindowHandles.Single(tab => tab != Page.Driver.CurrentWindowHandle));
        await Page.SeesAsync("The manual of Kcore", "h1");
        Assert.Equal("", Page.Run("""
            return (async () => {
              const links = new Set([location.href]), pages = new Map(), broken = [];
              for (const link of links) {
                const [url, anchor] = link.split('#');
                if (!pages.has(url)) {
                  const answer = await fetch(url), text = await answer.text();
                  if (!answer.ok) broken.push(url);
                  pages.set(url, new DOMParser().parseFromString(url.endsWith('.html') ? text : '', 'text/html'));
                  for (const element of pages.get(url).querySelectorAll('[href], [src]')) {
                    const target = new URL(element.getAttribute('href') ?? element.getAttribute('src'), url);
                    if (target.origin === location.origin) links.add(target.href);
                  }
                }
                if (anchor && !pages.get(url).getElementById(anchor)) broken.push(link);
              }
              const unreached = arguments[0].filter(name => !pages.has(new URL(name, location).href));
              return [...broken, ...unreached].join(' ');
            })();
            """,
            Repository.Files().Where(path => path.StartsWith("docs/", StringComparison.Ordinal))
                .Select(path => $"manual-{path.Replace('/', '-').Replace(".md", ".html", StringComparison.Ordinal)}").ToList()));

        await Page.PressAsync("Maintenance");
        await Page.SeesAsync("kctl node reboot node-b", "pre");
        Assert.Empty(await Appearance.Desktop.FaultsAsync(Page, "manual"));
        Assert.Empty(await Appearance.DarkPhone.FaultsAsync(Page, "manual"));
    }
}

using static Kcore.SystemTests.Ui.PageTests;

namespace Kcore.SystemTests.Ui;

/// <summary>Renaming, failovers and long charts in the page of <c>kctl ui</c>, with made-up data.</summary>
public sealed class VmPageTests
{
    [SkippableFact]
    public async Task A_stopped_VM_is_renamed_and_a_failover_says_where_the_VM_starts_and_where_its_snapshots_are()
    {
        Browser.Require();
        await using MadeUpCluster cluster = await MadeUpCluster.StartAsync(4, 1);
        cluster.Replaced["/v1/vms"] = $$"""
            [{"id":"vm-d8e484fe","name":"db","cpu":1,"memoryBytes":1,"diskBytes":1,"state":"Running","node":"host-000",
              "startedAt":"{{DateTimeOffset.UtcNow.AddDays(-3.5):O}}"},
             {"id":"vm-00000001","name":"off","cpu":1,"memoryBytes":1,"diskBytes":1,"state":"Stopped","node":"host-003"},
             {"id":"vm-00000002","name":"lost","cpu":1,"memoryBytes":1,"diskBytes":1,"state":"Unknown","reason":"it starts on host-000","node":"host-002"}]
            """;
        cluster.Replaced["/v1/vms/db"] = """{"createdAt":"2026-01-02T03:04:05Z","nics":[],"disks":[],"snapshots":[],"copy":{"isComplete":false}}""";
        cluster.Replaced["/v1/disks"] = """
            {"disks":[{"name":"db-0a0b0c0d-other","node":"host-003"},{"name":"db-d8e484fe-pre-patch","node":"host-003"}],"missing":[]}
            """;
        await using Browser browser = await Browser.OpenAsync(cluster.Socket, cluster.Directory);
        browser.Go("vms");
        await browser.SeesInAsync("[data-title=Uptime]", "3d");
        browser.Click("[aria-label='Choose lost']");
        await browser.SeesInAsync("main .card .head", "1 chosen: Delete");
        browser.Go("vms/lost");
        await browser.SeesInAsync("#facts", "Unknown: it starts on host-000");
        await browser.SeesInAsync("main .head", "lost Last output Delete");
        browser.Go("vms/db");
        await browser.SeesInAsync("#snapshots", "cannot roll back to them: db-d8e484fe-pre-patch on node host-003");

        browser.Press("Rename");
        await browser.SeesInAsync("dialog", "Only a stopped VM can be renamed.");
        browser.Go("vms/off");
        await browser.SeesInAsync("#facts", "Stopped");
        cluster.Reply = """{"verb":"renamed","vm":{"name":"www"},"warnings":["group web names the old name"]}""";
        browser.Press("Rename");
        browser.Fill("name", " www ");
        browser.Submit();
        await ChangedAsync(cluster, """POST /v1/vms/off/rename {"name":"www"}""");
        await browser.SeesInAsync("dialog[open]", "group web names the old name");
        Assert.EndsWith("#/vms/www", browser.Driver.Url, StringComparison.Ordinal);
    }

    [SkippableFact]
    public async Task The_chart_of_a_week_has_gaps_and_an_older_node_has_only_the_last_hour()
    {
        Browser.Require();
        await using MadeUpCluster cluster = await MadeUpCluster.StartAsync(3, 1);
        cluster.Replaced["/v1/usage/history?targetNode=host-000&range=week"] = """{"intervalSeconds":3600,"points":[{"cpu":2},{"cpu":4},{},{"cpu":6}]}""";
        await using Browser browser = await Browser.OpenAsync(cluster.Socket, cluster.Directory);
        browser.Go("nodes/host-000");
        browser.Press("Week");
        await browser.SeesInAsync("#load", "busy: 25 % average");
        Assert.Equal("MLM", browser.Run("return document.querySelector('#load path').getAttribute('d').replace(/[^ML]/g, '')"));
        browser.Press("Day");
        await browser.SeesInAsync("#load", "keeps only the last hour");
    }
}

using static Kcore.SystemTests.Ui.PageTests;

namespace Kcore.SystemTests.Ui;

/// <summary>How the page of <c>kctl ui</c> shows problems, events, pending changes and tasks, with made-up data.</summary>
public sealed class StatePageTests
{
    private const string Vms = """
        [{"name":"vm-000-00","cpu":2,"memoryBytes":268435456,"diskBytes":10737418240,"state":"Running","node":"host-000","address":"10.0.0.2",
          "untilRestart":{"cpu":2,"memoryBytes":201326592}},
         {"name":"mail","cpu":1,"memoryBytes":1073741824,"diskBytes":1073741824,"state":"Failed","reason":"its node lacks memory","node":"host-003"},
         {"name":"off","cpu":1,"memoryBytes":1073741824,"diskBytes":1073741824,"state":"Stopped","node":"host-003"},
         {"name":"vm-002-00","cpu":1,"memoryBytes":1073741824,"diskBytes":1073741824,"state":"Unknown","node":"host-002"}]
        """;

    [SkippableFact]
    public async Task The_overview_has_the_findings_of_all_nodes_in_the_words_of_the_daemon_and_solved_problems_look_solved()
    {
        Browser.Require();
        await using MadeUpCluster cluster = await MadeUpCluster.StartAsync(4, 1);
        cluster.Replaced["/v1/vms"] = Vms;
        cluster.Replaced["/v1/status"] = """
            {"node":"host-000","degraded":["node host-002 is dead","VM mail on node host-003 is Failed: use --target-node"],
             "findings":[{"severity":"failure","text":"node host-002 is dead","details":["VM vm-002-00 is down"]},
                         {"severity":"warning","text":"a backup has failed"}]}
            """;
        cluster.Replaced["/v1/events/recent?all=true&limit=500&brief=true"] = """
            {"events":[{"sequence":1,"time":"2026-01-02T03:04:05Z","type":"ProblemFound","reporter":"host-000","message":"no quorum","details":{}},
                       {"sequence":2,"time":"2026-01-02T03:05:05Z","type":"ProblemSolved","reporter":"host-000","message":"no quorum","details":{}},
                       {"sequence":3,"time":"2026-01-02T03:06:05Z","type":"VmFailed","reporter":"host-003","message":"VM mail failed","details":{}}]}
            """;
        await using Browser browser = await Browser.OpenAsync(cluster.Socket, cluster.Directory);
        await browser.SeesInAsync("#problems", "2 problems node host-002 is dead VM vm-002-00 is down VM mail on node host-003 is Failed: use --target-node");
        await browser.SeesInAsync("#warnings", "1 warning a backup has failed");
        await browser.FindsAsync("#problems:has([href='#/nodes/host-002']):has([href='#/vms/mail'])");
        await browser.SeesAsync("running, 1 failed, 1 unknown");
        await browser.FindsAsync("svg:has([data-guest=mail].bad):has([data-guest=off].quiet):has([data-guest=vm-000-00]:not([class]))");

        await browser.SeesInAsync("[data-type=ProblemSolved].good", "Solved: no quorum");
        await browser.SeesInAsync("[data-type=ProblemFound].quiet", "no quorum (solved)");
        await browser.SeesInAsync("[data-type=VmFailed].bad", "VM mail failed");
        await browser.SeesInAsync("#events time", (string)browser.Run("return `:${String(new Date('2026-01-02T03:06:05Z').getMinutes()).padStart(2, '0')}`")!);
        await browser.SeesInAsync("main table", "64 GiB of 64 GiB free 2.0 GiB 1.0 TiB of 1.0 TiB free 1 ");
        Assert.DoesNotMatch(@"(?i)\bhosts?\b(?!-)|maintenance", browser.Text());
    }

    [SkippableFact]
    public async Task The_first_screen_of_a_VM_has_state_address_console_and_load_and_marks_pending_changes()
    {
        Browser.Require();
        await using MadeUpCluster cluster = await MadeUpCluster.StartAsync(4, 1);
        cluster.Replaced["/v1/vms"] = Vms;
        cluster.Replaced["/v1/events/recent?limit=10&all=true&brief=true&vm=vm-000-00"] = """
            {"events":[{"time":"2026-01-02T03:04:05Z","type":"VmTakenOver","reporter":"host-003","message":"VM vm-000-00 was taken over",
                        "details":{"user":"root","userNode":"host-000","via":"page"}}]}
            """;
        cluster.Replaced["/v1/vms/off"] = """{"createdAt":"2026-01-02T03:04:05Z","nics":[],"disks":[],"snapshots":[],"copy":{"isComplete":false}}""";
        await using Browser browser = await Browser.OpenAsync(cluster.Socket, cluster.Directory);
        browser.Go("vms");
        await browser.SeesInAsync("main table", "10.0.0.2 2 25 % 192 MiB (256 MiB after restart)");
        browser.Go("vms/vm-000-00");
        await browser.SeesInAsync("#facts", "Memory 192 MiB (256 MiB after restart)");
        await browser.SeesInAsync("#facts", "Address 10.0.0.2");
        await browser.SeesInAsync("#events", "host-003: VM vm-000-00 was taken over (by root on host-000, web UI)");
        await browser.SeesInAsync("#reach", "group db web:5432, front group front db:80 port 8080 of all nodes everybody, to port 80");
        await browser.FindsAsync("#load svg");
        await browser.FitsAsync(1280, "first-screen");
        Assert.Equal(true, browser.Run(
            "return ['#facts', '#load', '[href^=\"#/console\"]'].every(part => document.querySelector(part).getBoundingClientRect().bottom < innerHeight)"));

        // The charts end at the capacity.
        Assert.Equal("100 %,192 MiB", browser.Run(
            "return [...document.querySelectorAll('#load svg')].slice(0, 2).map(chart => chart.querySelectorAll('text')[2].textContent).join()"));

        browser.Press("Roll back");
        await browser.SeesAsync("The disk disk0 shrinks from 10 GiB to 5.0 GiB.");
        browser.Cancel();
        browser.Press("Clone");
        browser.Fill("snapshot", "before-upgrade");
        browser.Submit();
        await ChangedAsync(cluster, """POST /v1/vms/vm-000-00/copy {"name":"vm-000-00-copy","snapshot":"before-upgrade","targetNode":"host-000"}""");
        await browser.SeesInAsync("main h1", "vm-000-00-copy");
        browser.Go("vms/off");
        await browser.SeesAsync("not while it is stopped");
        await browser.SeesAsync("Snapshots are not replicated.");

        // A VM whose node does not answer may still run.
        browser.Go("vms/vm-002-00");
        await browser.SeesInAsync("main .head", "vm-002-00 Last output Delete");

        // A phone has a menu, and a list for the order of a table.
        await browser.FitsAsync(390, "unknown-vm");
        Assert.DoesNotContain("Overview", browser.Text(), StringComparison.Ordinal);
        browser.Press("Menu");
        browser.Press("Virtual machines");
        await browser.FindsAsync("#opener[aria-expanded=false]");
        await browser.FindsAsync("#vms-order");
        browser.Run("const order = document.querySelector('#vms-order'); order.value = '-Name'; order.dispatchEvent(new Event('change'));");
        await browser.SeesInAsync("tbody tr", "vm-002-00");
    }

    [SkippableFact]
    public async Task The_header_lists_running_tasks_and_a_drained_node_names_its_VMs_and_lets_the_daemon_move_them()
    {
        Browser.Require();
        await using MadeUpCluster cluster = await MadeUpCluster.StartAsync(3, 2);
        cluster.Replaced["/v1/nodes"] = """[{"name":"host-000","status":"alive","drained":true},{"name":"host-002","status":"alive","drained":false}]""";
        await using Browser browser = await Browser.OpenAsync(cluster.Socket, cluster.Directory);
        await browser.SeesInAsync("#running", "move VM vm-000-00 to node host-003 memory: 512 MiB of 2.0 GiB Cancel");
        browser.Press("Cancel");
        await ChangedAsync(cluster, "DELETE /v1/tasks/host-000-0a0b0c");
        Assert.Equal("kctl-ui", cluster.Agent);
        browser.Go("tasks");
        await browser.SeesInAsync("main table", "pull image alma-9 the checksum differs failed");

        browser.Go("nodes/host-000");
        await browser.SeesInAsync("#drained", "2 VMs are still on this node Move them vm-000-00, vm-000-01");
        await browser.SeesInAsync("#facts", "CPUs 16 Memory 64 GiB of 64 GiB free, 4.0 GiB given to VMs");
        await browser.SeesAsync("Traffic of guests");
        browser.Press("Move them");
        await ChangedAsync(cluster, """POST /v1/node/drain?targetNode=host-000 {"undo":false,"move":true}""");
        browser.Go("nodes/host-002");
        browser.Press("Drain");
        browser.Submit();
        await ChangedAsync(cluster, """POST /v1/node/drain?targetNode=host-002 {"undo":false,"move":true}""");
        await browser.FindsAsync("body:not(:has(dialog))");
        Assert.Equal(3, cluster.Changes.Count);
    }
}

using static Kcore.SystemTests.Ui.PageTests;

namespace Kcore.SystemTests.Ui;

/// <summary>What the dialogs of <c>kctl ui</c> preselect, warn about and send, with made-up data.</summary>
public sealed class FormPageTests
{
    private const string NoDialog = "body:not(:has(dialog))";

    [SkippableFact]
    public async Task The_first_VM_gets_a_network_on_which_it_can_move_and_a_node_that_is_not_drained()
    {
        Browser.Require();
        await using MadeUpCluster cluster = await MadeUpCluster.StartAsync(4, 1);
        cluster.Replaced["/v1/nics"] = "[]";
        cluster.Replaced["/v1/networks?all=true"] = """[{"name":"default","type":"nat"},{"name":"private","type":"vxlan"}]""";
        cluster.Replaced["/v1/nodes"] = """[{"name":"host-000","status":"alive","drained":true},{"name":"host-003","status":"alive"}]""";
        cluster.Replaced["/v1/vms/vm-000-00"] = """{"createdAt":"2026-01-02T03:04:05Z","nics":[{"network":"default","state":"Ready"}],"disks":[]}""";
        await using Browser browser = await Browser.OpenAsync(cluster.Socket, cluster.Directory);
        await browser.SeesAsync("GiB free");
        browser.Go("vms");
        await browser.CreateAsync();
        await browser.SeesAsync("host-003 (free: 61 GiB memory, 1021 GiB disk)");
        Assert.Equal(",host-003", browser.Run("return [...document.querySelector('[name=node]').options].map(o => o.value).join()"));
        await browser.SeesAsync("nobody can log in");
        browser.Fill("name", "web");
        browser.Fill("image", "debian-12");
        browser.Fill("memory", "192M");
        browser.Fill("ip", "10.0.0.77");
        browser.Fill("password", " two words");
        browser.Fill("after", "stopped");
        browser.Fill("labels", "env=prod");
        Assert.DoesNotContain("nobody can log in", browser.Text(), StringComparison.Ordinal);
        browser.Submit();
        await ChangedAsync(cluster, """
            POST /v1/vms {"name":"web","cpu":2,"memoryBytes":"192M","nics":[{"network":"private","ip":"10.0.0.77"}],"anyNode":true,
            "disks":[{"image":"debian-12"}],"password":" two words","desiredState":"stopped","labels":{"env":"prod"}}
            """.ReplaceLineEndings(""));

        await browser.FindsAsync(NoDialog);
        browser.Go("vms");
        await browser.CreateAsync();
        browser.Fill("name", "db");
        browser.Fill("image", "debian-12");
        browser.Fill("network", "default");
        await browser.SeesAsync("the VM can neither move nor be protected. Choose private for that.");
        browser.Fill("node", "host-003");
        browser.Fill("login", "data");
        browser.Fill("userData", "#cloud-config");
        browser.Submit();
        await ChangedAsync(cluster, """
            POST /v1/vms {"name":"db","cpu":2,"memoryBytes":2147483648,"nics":[{"network":"default"}],"targetNode":"host-003",
            "disks":[{"image":"debian-12"}],"userData":"#cloud-config\n"}
            """.ReplaceLineEndings(""));

        await browser.FindsAsync(NoDialog);
        browser.Go("vms/vm-000-00");
        await browser.FindsAsync("#nics");
        browser.Press("Move");
        await browser.SeesAsync("Attach a NIC on private, then detach the NIC on default.");
    }

    [SkippableFact]
    public async Task A_VM_is_found_by_its_labels_and_gets_other_labels_keys_and_a_password()
    {
        Browser.Require();
        await using MadeUpCluster cluster = await MadeUpCluster.StartAsync(3, 1);
        cluster.Replaced["/v1/vms"] = """
            [{"name":"web","cpu":1,"memoryBytes":1024,"diskBytes":1024,"state":"Stopped","node":"host-000","description":"<img src=x> shop",
              "labels":{"env":"prod","team":"web"},"protected":false},
             {"name":"db","cpu":1,"memoryBytes":1024,"diskBytes":1024,"state":"Stopped","node":"host-000"}]
            """;
        await using Browser browser = await Browser.OpenAsync(cluster.Socket, cluster.Directory);
        browser.Go("vms");
        browser.Press("env=prod");
        await browser.SeesAsync("1 of 2");
        await browser.SeesInAsync("tbody", "web env=prod team=web <img src=x> shop Stopped");
        await browser.SeesInAsync("tbody", "not now");

        browser.Go("vms/web");
        browser.Press("Edit");
        browser.Fill("labels", "env=prod, tier=1 new");
        browser.Fill("description", "");
        browser.Submit();
        await ChangedAsync(cluster, """PATCH /v1/vms/web {"description":"","labels":{"tier":"1","new":""},"removeLabels":["team"]}""");

        await browser.FindsAsync(NoDialog);
        browser.Press("Change keys or password");
        browser.Fill("keys", "ssh-ed25519 AAAA new");
        browser.Fill("password", "secret");
        browser.Submit();
        await ChangedAsync(cluster, """PATCH /v1/vms/web {"sshKeys":["ssh-ed25519 AAAA new"],"password":"secret"}""");
    }

    [SkippableFact]
    public async Task Names_that_match_no_guest_are_marked_and_a_guest_loses_its_last_group_only_after_a_question()
    {
        Browser.Require();
        await using MadeUpCluster cluster = await MadeUpCluster.StartAsync(3, 2);
        await using Browser browser = await Browser.OpenAsync(cluster.Socket, cluster.Directory);
        browser.Go("networks/private");
        await browser.SeesInAsync("#ports", "8080 all nodes vm-000-00 80 Stop forwarding 8081 all nodes web-1 matches no guest 80");
        browser.Press("Forward a port");
        browser.Fill("nic", "vm-0");
        await browser.SeesAsync("No guest matches vm-0.");

        browser.Go("groups/db");
        browser.Press("Add members");
        browser.Fill("members", "vm-002-* mial-01");
        await browser.SeesAsync("No guest matches mial-01.");
        browser.Cancel();

        // The group front still limits the connections to vm-000-00.
        browser.Click("[id='leave-vm-000-*']");
        await browser.SeesInAsync("dialog[open]", "no other group limits that: vm-000-01 Cancel");
        Assert.Empty(cluster.Changes);
        browser.Submit();
        await ChangedAsync(cluster, """POST /v1/groups?update=true {"name":"db","members":[],"allow":["web:5432","front"]}""");
        browser.Go("groups/front");
        browser.Click("#leave-vm-000-00");
        await ChangedAsync(cluster, """POST /v1/groups?update=true {"name":"front","members":[],"allow":["db:80"]}""");
    }

    [SkippableFact]
    public async Task A_schedule_is_created_changed_and_deleted()
    {
        Browser.Require();
        await using MadeUpCluster cluster = await MadeUpCluster.StartAsync(3, 1);
        await using Browser browser = await Browser.OpenAsync(cluster.Socket, cluster.Directory);
        browser.Go("backups");
        await browser.SeesInAsync("#schedule-nightly", "Retention all backups VM State Last success Backups");
        await browser.CreateAsync();
        browser.Fill("name", "daily");
        browser.Fill("to", "/mnt/other");
        browser.Fill("vms", "vm-000-00, old");
        await browser.SeesAsync("No guest matches old.");
        browser.Submit();
        await ChangedAsync(cluster, """
            POST /v1/backups {"name":"daily","to":"/mnt/other","at":"01:00","nodes":["host-000"],"vms":["vm-000-00","old"],"keepDaily":7,"keepWeekly":4}
            """);
        await ChangedAsync(cluster, "POST /v1/backups/daily/run {}");

        await browser.FindsAsync(NoDialog);
        browser.Click("#change-nightly");
        browser.Fill("keepMonthly", "6");
        browser.Submit();
        await ChangedAsync(
            cluster, """POST /v1/backups?update=true {"name":"nightly","to":"/mnt/backup","at":"01:00","nodes":["host-000"],"keepMonthly":6}""");
        await browser.FindsAsync(NoDialog);
        browser.Click("#delete-nightly");
        await browser.SeesAsync("Its backups stay in /mnt/backup");
        browser.Submit();
        await ChangedAsync(cluster, "DELETE /v1/backups/nightly");
    }
}

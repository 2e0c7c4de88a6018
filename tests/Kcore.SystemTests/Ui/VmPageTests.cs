using System.Text.Json.Nodes;
using Kcore.Contracts;

namespace Kcore.SystemTests.Ui;

/// <summary>What the dialogs for VMs and their backups preselect, warn about and send, with made-up data.</summary>
public sealed class VmPageTests : PageTest
{
    [Fact]
    public async Task A_new_VM_gets_a_node_that_accepts_VMs_and_only_the_fields_of_its_kind_of_image()
    {
        await OpenAsync("vms", cluster =>
        {
            MadeUpData.Office(cluster);
            cluster.Edit(Routes.Nodes, nodes => nodes[1]!["drained"] = true);
        });
        await Page.PressAsync("Create VM");
        await Page.SeesAsync("You log in as debian", "dialog");
        Assert.Equal(",node-a", Page.Run("return all('[name=node] option').map(option => option.value).join()"));
        await Page.FillAsync(("network", "default"));
        await Page.SeesAsync("exists on one node only", "dialog");
        await Page.FillAsync(
            ("system", "debian-13"), ("name", " web "), ("network", "private"), ("memory", "192M"), ("protect", "on"),
            ("ip", "10.20.0.77"), ("apart", "web"),
            ("password", " two words"), ("labels", "env=prod"), ("start", "off"));
        await Page.FinishAsync("Create VM");
        await Cluster.ChangedAsync("POST /v1/vms", """
            {"name":"web","cpu":2,"memoryBytes":201326592,"nics":[{"network":"private","ip":"10.20.0.77"}],"anyNode":true,"protect":true,
             "disks":[{"image":"debian-13"}],"password":" two words","desiredState":"stopped","labels":{"env":"prod"},"apart":"web"}
            """);

        // An image from the internet needs its checksum.
        await Page.GoAsync("vms");
        await Page.PressAsync("Create VM");
        await Page.FillAsync(("name", "win"), ("network", "private"), ("password", "unused"), ("system", "own"), ("image", "https://example.org/disk.qcow2"));
        await Page.PressAsync("Create VM");
        await Page.FindsAsync("[name=checksum]:focus");
        await Page.FillAsync(("image", "/srv/win.iso"), ("os", "windows"), ("drivers", "/srv/virtio.iso"), ("firmware", "uefi"), ("dataDisks", "2"));
        await Page.SeesAsync("swtpm", "dialog");
        await Page.FinishAsync("Create VM");
        await Cluster.ChangedAsync("POST /v1/vms", """
            {"name":"win","cpu":2,"memoryBytes":4294967296,"nics":[{"network":"private"}],"os":"windows","firmware":"uefi",
             "targetNode":"node-a","isos":[{"image":"/srv/win.iso"},{"image":"/srv/virtio.iso"}],"disks":[{"sizeBytes":2147483648}]}
            """);
        await Page.SeesAsync("VNC console of win", "h1");
    }

    [Fact]
    public async Task The_page_of_a_clone_shows_and_lifts_its_inherited_limits()
    {
        await OpenAsync("vms/web-01", cluster =>
        {
            MadeUpData.Office(cluster);
            cluster.Edit($"{Routes.Vms}/web-01", vm => vm["spec"]!["inheritedGroups"] = "db,office");
        });
        await Page.SeesAsync("db, office", "#access");
        await Page.PressAsync("Lift the inherited limits");
        await Page.FinishAsync("Lift the limits");
        await Cluster.ChangedAsync("PATCH /v1/vms/web-01", """{"inheritedGroups":"none"}""");
    }

    [Fact]
    public async Task Changes_of_a_VM_send_only_what_the_user_has_changed()
    {
        await OpenAsync("vms/web-01/hardware", cluster =>
        {
            MadeUpData.Office(cluster);
            cluster.Edit(Routes.Vms, vms => vms[0]!["untilRestart"] = new JsonObject { ["cpu"] = 2, ["memoryBytes"] = 192 << 20 });
        });
        await Page.SeesAsync("192 MiB (4 GiB after a restart)", "#hardware");
        await ChangeAsync("web-01", "the hardware", """{"cpu":3}""", ("cpu", "3"));
        await ChangeAsync("web-01", "the hardware", """{"cpuType":"host"}""", ("cpuType", "host"));
        await ChangeAsync(
            "web-01", "description and labels", """{"description":"","labels":{"tier":"1","new":""},"removeLabels":["team"]}""",
            ("labels", "tier=1, new"), ("description", ""));
        await ChangeAsync(
            "web-01", "keys or password", """{"sshKeys":["ssh-ed25519 A b"],"password":"secret"}""", ("keys", "ssh-ed25519 A b"), ("password", "secret"));

        await Page.GoAsync("vms/windows/hardware");
        await Page.SeesAsync("ahci, e1000e", "#hardware");
        await ChangeAsync("windows", "the models", """{"controller":"virtio-blk"}""", ("controller", "virtio-blk"));
        await ChangeAsync("windows", "the models", """{"nicModel":"virtio","network":"52:54:00:00:00:01"}""", ("nic0", "virtio"));
        await ChangeAsync("windows", "the ISO files", """{"boot":"iso"}""", ("bootsIso", "on"));
        await ChangeAsync("windows", "the ISO files", """{"isos":[{"image":"windows-11.iso"},{"image":"virtio.iso"}]}""", ("second", "virtio.iso"));
        await Page.PressAsync("Eject");
        await Cluster.ChangedAsync("PATCH /v1/vms/windows", """{"isos":[]}""");

        Cluster.Reply = new { Vm = new { Name = "www" }, Warnings = (string[])["group web names the old name"] };
        await Page.PressAsync("More actions", "Rename…");
        await Page.FillAsync(("name", "www"));
        await Page.FinishAsync("Rename");
        await Cluster.ChangedAsync("POST /v1/vms/windows/rename", """{"name":"www"}""");
        await Page.SeesAsync("group web names the old name", ".notices");
        await Page.SeesAsync("www", "h1");

        async Task ChangeAsync(string vm, string what, string body, params (string, string)[] fields)
        {
            await Page.PressAsync($"Change {what}");
            await Page.FillAsync(fields);
            await Page.FinishAsync("Change");
            await Cluster.ChangedAsync($"PATCH /v1/vms/{vm}", body);
        }
    }

    [Fact]
    public async Task The_URL_of_an_ISO_file_is_shown_without_its_credentials_and_keeps_them()
    {
        string iso = $$"""{"image":"https://me:secret@far.example/a.iso?sig=secret","sha256":"{{new string('a', 64)}}"}""";
        await OpenAsync("vms/windows/hardware", cluster =>
        {
            MadeUpData.Office(cluster);
            cluster.Edit($"{Routes.Vms}/windows", vm => vm["spec"]!["isos"]![0] = JsonNode.Parse(iso));
        });
        await Page.SeesAsync("https://far.example/a.iso", "#hardware");
        await Page.MissesAsync("secret", "#hardware");

        await Page.PressAsync("Change the ISO files");
        await Page.FillAsync(("second", "virtio.iso"));
        await Page.FinishAsync("Change");
        await Cluster.ChangedAsync("PATCH /v1/vms/windows", $$"""{"isos":[{{iso}},{"image":"virtio.iso"}]}""");
    }

    [Fact]
    public async Task A_snapshot_that_a_failover_has_left_is_listed_with_its_node_and_deleted_there()
    {
        await OpenAsync("vms/web-01/snapshots", cluster =>
        {
            MadeUpData.Office(cluster);
            SnapshotInfo left = new("web-01", "old", "node-b", DateTimeOffset.UnixEpoch, 1 << 20, 1 << 20);
            cluster.Answer(Routes.Snapshots, new SnapshotReport([left], []));
        });
        await Page.SeesAsync("node-b", "#snapshots");
        await Page.SeesAsync("first migrate web-01 to its node", "#snapshots");
        await Page.PressAsync("Delete old");
        await Page.FinishAsync("Delete");
        await Cluster.ChangedAsync("DELETE /v1/vms/web-01@node-b/snapshots/old");
    }

    [Fact]
    public async Task Each_loss_is_named_before_it_happens_and_all_failures_afterwards()
    {
        await OpenAsync("vms/web-01/snapshots", cluster =>
        {
            MadeUpData.Office(cluster);
            cluster.Edit(Routes.Disks, report => report["disks"]![2]!["name"] = "web-01-00000000-pre-patch");
        });
        await Page.SeesAsync("cannot roll back to them: web-01-00000000-pre-patch on node-a", "#snapshots");
        await Page.PressAsync("Roll back");
        await Page.SeesAsync("The disk disk0 shrinks from 40 GiB to 20 GiB.", "dialog");
        await Page.GoAsync("vms/web-01");
        await Page.SeesAsync("In sync", "#high-availability");
        await Page.PressAsync("High availability");
        await Page.SeesAsync("The replica is deleted.", "dialog");

        await Page.GoAsync("backups");
        await Page.PressAsync("More actions for nightly", "Delete…");
        await Page.SeesAsync("Its backups stay in /mnt/backup", "dialog");

        await Page.GoAsync("vms");
        await Page.PressAsync("Select all", "More actions", "Delete…");
        await Page.SeesAsync("web-01: its disk of 40 GiB with everything on it, 1 snapshot, the address 10.20.0.11", "dialog");
        await Page.SeesAsync("become detached disks, under Storage: data of web-01 (100 GiB)", "dialog");
        Assert.Empty(Cluster.Changes);
        Cluster.Refusal = new Problem(ErrorCode.FailedPrecondition, "the disk is busy", [], null);
        await Page.PressAsync("Delete");
        await Page.SeesAsync("10 attempts failed", "dialog");
        await Page.SeesAsync("the disk is busy", "dialog");
        Cluster.Refusal = null;
        Cluster.Changes.Clear();
        await Page.FinishAsync("Delete");
        Assert.Equal(10, Cluster.Changes.Distinct().Count(change => change.StartsWith("DELETE /v1/vms/", StringComparison.Ordinal)));
    }

    [Fact]
    public async Task A_schedule_is_changed_and_each_way_to_restore_has_its_request()
    {
        await OpenAsync("backups");
        await Page.PressAsync("More actions for nightly", "Change…");
        await Page.FillAsync(("keepMonthly", "6"));
        await Page.FinishAsync("Save");
        await Cluster.ChangedAsync("PATCH /v1/backups/nightly", """{"keepMonthly":6}""");

        // The preselected way overwrites nothing.
        await RestoreAsync("""{"vm":"web-01","backup":"backup-0","as":"web-01-restored"}""");
        await RestoreAsync("""{"vm":"web-01","backup":"backup-3","replace":true,"force":true}""", ("backup", "backup-3"), ("how", "replace"));
        await RestoreAsync("""{"vm":"web-01","backup":"backup-0","disk":"disk0","attachTo":"web-01"}""", ("how", "disk"));

        object[] vms = [new { Vm = "web-01", State = "Deleted", Latest = DateTimeOffset.UnixEpoch, Backups = 1, TotalBytes = 4096 }];
        Cluster.Answer("/v1/backups/usb/vms/*", "[]");
        Cluster.Answer("/v1/backups", (object[])[Schedule("usb", vms), Schedule("nightly", vms)]);
        await Page.GoAsync("backups");
        await Page.SeesAsync("of deleted VMs", "#schedule-usb");
        await RestoreAsync("""{"vm":"web-01","backup":"backup-0","as":"web-01-restored"}""", ("schedule", "nightly"));
        await Page.GoAsync("backups");
        await Page.PressAsync("Delete all backups of web-01");
        await Page.FinishAsync("Delete");
        await Cluster.ChangedAsync("POST /v1/backups/usb/delete", """{"vm":"web-01","all":true}""");

        static object Schedule(string name, object[] vms) =>
            new { Name = name, State = "Ready", Next = DateTimeOffset.UnixEpoch, Spec = new { Name = name, To = "/mnt" }, Vms = vms };

        async Task RestoreAsync(string body, params (string, string)[] fields)
        {
            await Page.GoAsync("backups");
            await Page.PressAsync("Restore web-01");
            await Page.FillAsync(fields);
            await Page.FinishAsync("Restore");
            await Cluster.ChangedAsync("POST /v1/backups/nightly/restore", body);
        }
    }
}

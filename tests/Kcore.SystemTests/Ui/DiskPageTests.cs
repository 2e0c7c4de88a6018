using Kcore.Contracts;

namespace Kcore.SystemTests.Ui;

/// <summary>What the views of disks and images warn about and send, with made-up data.</summary>
public sealed class DiskPageTests : PageTest
{
    [Fact]
    public async Task Data_disks_are_attached_resized_and_detached()
    {
        const string Disks = "/v1/vms/web-01/disks";
        await OpenAsync("vms/web-01/hardware");
        await Page.SeesAsync("virtio-data 1 of 100 GiB used On Attached", "#disks");
        await Page.PressAsync("Attach a disk");
        await Page.FillAsync(("name", "more"), ("size", "1.5"), ("storage", "nas"));
        await Page.FinishAsync("Attach");
        await Cluster.ChangedAsync($"POST {Disks}", """{"name":"more","sizeBytes":1610612736,"storageName":"nas"}""");

        // A detached disk has a size and a place already.
        await Page.PressAsync("Attach a disk");
        await Page.FillAsync(("size", "7"), ("from", "old-data"));
        await Page.FinishAsync("Attach");
        await Cluster.ChangedAsync($"POST {Disks}", """{"from":"old-data"}""");

        Cluster.Reply = new { Reason = "the running guest sees the new size after its next start" };
        await Page.PressAsync("Resize data");
        await Page.FillAsync(("size", "200"));
        await Page.FinishAsync("Resize");
        await Cluster.ChangedAsync($"PATCH {Disks}/data", """{"sizeBytes":214748364800}""");
        await Page.SeesAsync("sees the new size after its next start", ".notices");
        await Page.PressAsync("Detach data");
        await Page.FinishAsync("Detach");
        await Cluster.ChangedAsync($"DELETE {Disks}/data");
        Assert.Equal(4, Cluster.Changes.Count);
    }

    [Fact]
    public async Task A_data_disk_is_left_out_of_backups_and_moves_to_another_storage()
    {
        const string Data = "/v1/vms/web-01/disks/data";
        await OpenAsync("vms/web-01/hardware");
        await Page.FindsAsync("[name=backup-data][aria-checked=true]");
        Cluster.Edit(Routes.Disks + "?vm=web-01", report => report["disks"]![1]!["backup"] = false);
        await Page.FillAsync(("backup-data", "off"));
        await Cluster.ChangedAsync($"PATCH {Data}", """{"backup":false}""");
        await Page.SeesAsync("GiB used Off Attached", "#disks");
        Appearance.DarkPhone.Show(Page, "disk-backup");
        Page.Run("document.querySelector('#disks').scrollIntoView({ block: 'center' })");
        Assert.Empty(await Appearance.DarkPhone.FaultsAsync(Page, "disk-backup"));
        Assert.Empty(await Appearance.Desktop.FaultsAsync(Page, "disk-backup"));

        // The dialog does not offer the storage that the disk is on.
        await Page.PressAsync("Move data");
        await Page.SeesAsync("kctl move disk web-01 data --storage nas", "dialog");
        Assert.Equal("nas · not readable", Page.Text("dialog option"));
        Assert.Empty(await Appearance.Desktop.FaultsAsync(Page, "disk-move"));
        await Page.FinishAsync("Move");
        await Cluster.ChangedAsync($"POST {Data}/move", """{"storageName":"nas"}""");
        await Page.SeesAsync("data was moved to the storage nas", ".notices");
        Assert.Equal(2, Cluster.Changes.Count);
    }

    [Fact]
    public async Task A_detached_disk_is_deleted_only_after_its_name_was_typed_and_a_download_needs_its_checksum()
    {
        await OpenAsync("disks", cluster =>
        {
            MadeUpData.Office(cluster);
            cluster.Edit(Routes.Disks, report => report["missing"]!.AsArray().Add("node node-b does not answer"));
        });
        await Page.SeesAsync("The list is incomplete: node node-b does not answer");
        await Page.PressAsync("Delete old-data");
        await Page.FillAsync(("name", "old"));
        await Page.PressAsync("Delete");
        await Page.SeesAsync("Nothing was deleted", "dialog");
        Assert.Empty(Cluster.Changes);
        await Page.FillAsync(("name", "old-data"));
        await Page.FinishAsync("Delete");
        await Cluster.ChangedAsync("DELETE /v1/kept-disks/old-data?targetNode=node-a");
        await Page.PressAsync("Attach old-data");
        await Page.FinishAsync("Attach");
        await Cluster.ChangedAsync("POST /v1/vms/web-01@node-a/disks", """{"from":"old-data"}""");

        string checksum = new('a', 64);
        await Page.PressAsync("Images", "Download");
        await Page.FillAsync(("image", "https://example.org/disk.qcow2"));
        await Page.PressAsync("Download");
        await Page.FindsAsync("[name=checksum]:focus");
        await Page.FillAsync(("checksum", checksum), ("node", "node-b"));
        await Page.FinishAsync("Download");
        await Cluster.ChangedAsync("POST /v1/images", $$"""{"image":"https://example.org/disk.qcow2","sha256":"{{checksum}}","targetNode":"node-b"}""");
        await Page.PressAsync("Delete windows-11.iso");
        await Page.FinishAsync("Delete");
        await Cluster.ChangedAsync("DELETE /v1/images/windows-11.iso?targetNode=node-a");
        Assert.Contains(Cluster.Changes, c => c.StartsWith("DELETE /v1/images/windows-11.iso?sha256=", StringComparison.Ordinal));
    }
}

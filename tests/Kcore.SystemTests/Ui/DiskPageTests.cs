using static Kcore.SystemTests.Ui.PageTests;

namespace Kcore.SystemTests.Ui;

/// <summary>What the page of <c>kctl ui</c> asks for when a user changes disks and ISO files, with made-up data.</summary>
public sealed class DiskPageTests
{
    [SkippableFact]
    public async Task Data_disks_are_attached_enlarged_and_detached()
    {
        Browser.Require();
        await using MadeUpCluster cluster = await MadeUpCluster.StartAsync(3, 1);
        await using Browser browser = await Browser.OpenAsync(cluster.Socket, cluster.Directory);
        browser.Go("vms/vm-000-00");
        await browser.SeesInAsync("#disks", "virtio-data 1.0 GiB of 100 GiB used, storage fast Attached");
        await browser.SeesAsync("The VM gets it at its next start: it is older than <script>");
        browser.Press("Attach a disk");
        await browser.FindsAsync("dialog[open]");
        browser.Fill("diskName", "more");
        browser.Fill("diskSize", "1.5");
        browser.Fill("diskStorage", "fast");
        browser.Submit();
        await ChangedAsync(cluster, """POST /v1/vms/vm-000-00/disks {"name":"more","sizeBytes":1610612736,"storageName":"fast"}""");

        // A kept disk has a size and a place already.
        await browser.FindsAsync("body:not(:has(dialog))");
        browser.Press("Attach a disk");
        await browser.FindsAsync("dialog[open]");
        browser.Fill("from", "db-01-data");
        browser.Submit();
        await ChangedAsync(cluster, """POST /v1/vms/vm-000-00/disks {"from":"db-01-data"}""");

        cluster.Reply = """{"name":"data","state":"Attached","reason":"the running guest sees the new size after its next start"}""";
        await browser.FindsAsync("body:not(:has(dialog))");
        browser.Click("#enlarge-data");
        browser.Fill("size", "200");
        browser.Submit();
        await ChangedAsync(cluster, """PATCH /v1/vms/vm-000-00/disks/data {"sizeBytes":214748364800}""");
        await browser.SeesAsync("data was changed, but");
        browser.Press("Close");
        await browser.FindsAsync("body:not(:has(dialog))");
        browser.Click("#detach-data");
        browser.Submit();
        await ChangedAsync(cluster, "DELETE /v1/vms/vm-000-00/disks/data");
        Assert.Equal(4, cluster.Changes.Count);
        Assert.Equal(0L, browser.Run("return document.querySelectorAll('main script, main img').length"));
    }

    [SkippableFact]
    public async Task A_kept_disk_is_attached_or_deleted_after_its_name_was_typed()
    {
        Browser.Require();
        await using MadeUpCluster cluster = await MadeUpCluster.StartAsync(3, 1);
        await using Browser browser = await Browser.OpenAsync(cluster.Socket, cluster.Directory);
        browser.Go("disks");
        await browser.SeesAsync("The list is incomplete: node host-002 does not answer");
        await browser.SeesAsync(MadeUpCluster.Hostile);
        browser.Click("#attach-db-01-data-host-000");
        browser.Submit();
        await ChangedAsync(cluster, """POST /v1/vms/vm-000-00@host-000/disks {"from":"db-01-data"}""");
        cluster.Changes.Clear();

        await browser.FindsAsync("body:not(:has(dialog))");
        browser.Click("#delete-db-01-data-host-000");
        browser.Fill("name", "db-01");
        browser.Submit();
        await browser.SeesAsync("Nothing was deleted");
        Assert.Empty(cluster.Changes);
        browser.Fill("name", "db-01-data");
        browser.Submit();
        await ChangedAsync(cluster, "DELETE /v1/kept-disks/db-01-data?targetNode=host-000");
        Assert.Equal(0L, browser.Run("return document.querySelectorAll('main script, main img').length"));
    }

    [SkippableFact]
    public async Task ISO_files_are_inserted_changed_and_ejected()
    {
        Browser.Require();
        await using MadeUpCluster cluster = await MadeUpCluster.StartAsync(3, 1);
        cluster.Reply = """{"image":{"sha256":"0a"}}""";
        await using Browser browser = await Browser.OpenAsync(cluster.Socket, cluster.Directory);
        browser.Go("vms/vm-000-00");
        browser.Press("ISO files");
        await browser.FindsAsync("dialog[open]");
        browser.Fill("boot", "iso");
        browser.Submit();
        await ChangedAsync(cluster, """PATCH /v1/vms/vm-000-00 {"boot":"iso"}""");

        await browser.FindsAsync("body:not(:has(dialog))");
        browser.Press("ISO files");
        await browser.FindsAsync("dialog[open]");
        browser.Fill("image1", "virtio.iso");
        browser.Submit();
        await ChangedAsync(cluster, """PATCH /v1/vms/vm-000-00 {"isos":[{"image":"/srv/win.iso"},{"image":"virtio.iso","sha256":"0a"}]}""");
        Assert.Contains("""POST /v1/images {"image":"virtio.iso","targetNode":"host-000"}""", cluster.Changes);

        await browser.FindsAsync("body:not(:has(dialog))");
        browser.Press("Eject");
        await ChangedAsync(cluster, """PATCH /v1/vms/vm-000-00 {"isos":[]}""");
    }

    [SkippableFact]
    public async Task A_VM_is_created_from_ISO_files_with_data_disks()
    {
        Browser.Require();
        await using MadeUpCluster cluster = await MadeUpCluster.StartAsync(1, 1);
        await using Browser browser = await Browser.OpenAsync(cluster.Socket, cluster.Directory);
        browser.Go("vms");
        await browser.CreateAsync();
        browser.Fill("name", "win");
        browser.Fill("source", "iso");
        browser.Fill("image", "/srv/win.iso");
        browser.Fill("image2", "/srv/virtio.iso");
        browser.Fill("os", "windows");
        await browser.SeesAsync("swtpm");
        browser.Fill("firmware", "uefi");
        browser.Press("Add a data disk");
        browser.Press("Add a data disk");
        browser.Fill("diskSize1", "1");
        browser.Fill("diskName2", "data");
        browser.Fill("diskSize2", "2");
        browser.Click("[aria-label='Remove data disk 1']");
        await browser.FitsAsync(390, "create-from-iso");
        browser.Submit();
        await ChangedAsync(
            cluster,
            """POST /v1/vms {"name":"win","cpu":2,"memoryBytes":2147483648,"nics":[{"network":"private"}],"os":"windows","firmware":"uefi","targetNode":"host-000","isos":[{"image":"/srv/win.iso"},{"image":"/srv/virtio.iso"}],"disks":[{"name":"data","sizeBytes":2147483648}]}""");
        await browser.SeesAsync("VNC console of win");

        // What belongs to another choice is not sent.
        browser.Go("vms");
        await browser.CreateAsync();
        browser.Fill("name", "web");
        browser.Fill("source", "iso");
        browser.Fill("image2", "https://example.org/drivers.iso");
        browser.Fill("source", "cloud");
        browser.Fill("image", "debian-12");
        browser.Submit();
        await ChangedAsync(cluster, """POST /v1/vms {"name":"web","cpu":2,"memoryBytes":2147483648,"nics":[{"network":"private"}],"targetNode":"host-000","disks":[{"image":"debian-12"}]}""");
    }
}

using Kcore.Contracts;
using Kcore.SystemTests.Vms;
using Kcore.TestKit;
using Kcore.TestKit.Vms;
using Xunit.Abstractions;

namespace Kcore.SystemTests.Ui;

/// <summary>Disks and ISO files in the page of <c>kctl ui</c>, with real daemons and a virtual machine.</summary>
[Collection(PageNodes.Name)]
public sealed class DiskUiTests(VmNodes nodes, ITestOutputHelper output) : VmTest(nodes, output)
{
    private const string Name = "setup";

    private static readonly TimeSpan Long = TimeSpan.FromMinutes(2);

    [SkippableFact]
    public async Task A_VM_from_an_ISO_file_gets_disks_and_loses_them_and_its_ISO_file()
    {
        Browser.Require();
        await ReadyAsync();
        string iso = await GuestImages.MakeIsoAsync(Nodes.Image, Nodes.A.Directory);
        await using Browser page = await Browser.OpenAsync(Nodes.A.Socket, Nodes.A.Directory);
        page.Go("vms");
        await page.CreateAsync();
        page.Fill("name", Name);
        page.Fill("source", "iso");
        page.Fill("image", iso);
        page.Fill("os", "windows");
        page.Fill("firmware", "uefi");
        page.Fill("memory", "256M");
        page.Press("Add a data disk");
        page.Fill("diskName1", "data");
        page.Fill("diskSize1", "1");
        page.Submit();
        await page.SeesAsync($"VNC console of {Name}", Long);
        VmDetail created = await DetailAsync();
        Assert.Equal(("windows", iso, 64L << 30), (created.Spec!.Os, created.Spec.Isos?.Single().Image, created.Summary.DiskBytes));
        (await Nodes.A.KctlAsync("stop", "vm", Name, "--force")).OrThrow();

        page.Go($"vms/{Name}");
        await page.FindsAsync("#enlarge-data");
        page.Click("#enlarge-data");
        page.Fill("size", "2");
        page.Submit();
        await page.SeesInAsync("#disks", "of 2.0 GiB used Attached");
        page.Click("#detach-data");
        page.Submit();
        await page.SeesAsync("There are no data disks.", Long);
        page.Press("Attach a disk");
        await page.FindsAsync("dialog[open]");
        page.Fill("from", $"{Name}-data");
        page.Fill("diskName", "again");
        page.Submit();
        await page.FindsAsync("#detach-again", Long);

        page.Press("Eject");
        await Until.SeenAsync(Long, "the drives are empty", async () => (await DetailAsync()).Spec!.Isos is null ? null : "not yet");
        await page.FindsAsync("body:not(:has([id='do-Eject']))");
        page.Press("ISO files");
        await page.FindsAsync("dialog[open]");
        page.Fill("image0", iso);
        page.Submit();
        await page.FindsAsync("[id='do-Eject']", Long);

        // The deletion of the VM keeps its data disk, and shows where it is.
        page.Press("Delete");
        page.Submit();
        await page.FindsAsync("#kept", Long);
        string kept = $"{Name}-again", delete = $"[id='delete-{kept}-{Nodes.A.Name}']";
        page.Click(delete);
        page.Fill("name", kept);
        page.Submit();
        await page.FindsAsync($"body:not(:has({delete}))", Long);
        Assert.DoesNotContain(kept, (await Nodes.A.KctlAsync("get", "disks")).OrThrow().Stdout, StringComparison.Ordinal);
        string errors = string.Join('\n', page.Errors());
        Assert.True(errors.Length == 0, errors);
    }

    private async Task<VmDetail> DetailAsync() => (await Nodes.A.KctlAsync("describe", "vm", Name, "-o", "json")).OrThrow().Read(ApiJson.Default.VmDetail);
}

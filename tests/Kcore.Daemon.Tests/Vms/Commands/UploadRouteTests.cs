using System.Collections.Immutable;
using System.Text;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Daemon.Tests.Dataplane;
using Kcore.Daemon.Tests.Vms.Images;
using Kcore.TestKit.Imports;

namespace Kcore.Daemon.Tests.Vms.Commands;

/// <summary>Uploads and imports through the API, with the real worker.</summary>
public sealed class UploadRouteTests
{
    [Trait("Category", "long")]
    [Fact]
    public async Task An_uploaded_backup_is_imported_after_a_dry_run_and_a_description_reaches_no_file_of_the_host()
    {
        await using VmBench bench = await VmBench.StartAsync();
        var client = new KcoreClient(new SocketEndpoint(bench.Socket), CancellationToken.None);
        byte[] disk = ImageLab.Disk(2 << 20);
        string backup = Send(client, "db.vma", VmaWriter.Of(Descriptions.Proxmox, seed: 1, ("drive-sata1", disk), ("drive-scsi1", disk)));

        ImportSummary? summary = null;
        var request = new ImportVmRequest { Upload = backup };
        Assert.Contains("was on 'br0'", Refusal(() => client.ImportVm(request, dryRun: true, line => summary = line.Import)), StringComparison.Ordinal);
        Assert.Equal(("db", new ImportedNic("net0", "br0")), (summary?.Name, Assert.Single(summary!.Nics)));

        request = request with
        {
            Name = "shop",
            Networks = ImmutableSortedDictionary<string, string>.Empty.Add("net0", VmBench.Network),
            Addresses = ["10.213.77.40"],
        };
        Assert.NotEmpty(client.ImportVm(request, dryRun: true).Value.Import!.Kept);
        Assert.Empty(await bench.DisksAsync(vm: null));
        client.ImportVm(request);

        VmSummary vm = (await bench.DescribeAsync("shop")).Summary;
        Assert.Equal(("Stopped", "10.213.77.40"), (vm.State, vm.Address));
        Assert.Equal(disk, await File.ReadAllBytesAsync(bench.Directories.Of("shop").Disk));
        Assert.Empty(client.ListFileUploads().Value.Uploads);

        await File.WriteAllTextAsync(bench.PathOf("db.xml"), Descriptions.Libvirt, Encoding.ASCII);
        KernelLab.Run("gzip", bench.PathOf("db.xml"));
        string domain = Send(client, "db.vma.gz", await File.ReadAllBytesAsync(bench.PathOf("db.xml.gz")));
        Assert.Equal("the file is neither a backup of Proxmox nor an OVA", Refusal(() => client.ImportVm(new ImportVmRequest { Upload = domain })));
        Assert.Equal("db.vma.gz", client.DeleteFileUpload(domain).Value.Name);
    }

    private static string Refusal(Func<object> call) => Assert.Throws<ProblemException>(call).Message;

    private static string Send(KcoreClient client, string name, byte[] file)
    {
        FileUploadInfo upload = client.CreateFileUpload(UploadStoreTests.RequestFor(name, file)).Value;
        foreach (byte[] part in file.Chunk(1 << 20))
        {
            upload = client.SendFilePart(upload.Id, upload.ReceivedBytes, part).Value;
        }

        return client.CompleteFileUpload(upload.Id).Value.Upload!.Id;
    }
}

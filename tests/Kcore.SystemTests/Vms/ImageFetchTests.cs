using Kcore.Client;
using Kcore.Contracts;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Vms;

namespace Kcore.SystemTests.Vms;

/// <summary>Images belong to the cluster.</summary>
public sealed class ImageFetchTests(VmNodes nodes, ITestOutputHelper output) : VmTest(nodes, output)
{
    private const string Name = "uploaded.raw";

    [Fact]
    public async Task A_node_fetches_an_uploaded_image_from_another_one_unless_it_is_damaged_there()
    {
        await ReadyAsync();
        byte[] disk = new byte[2 << 20], sector = await File.ReadAllBytesAsync(Nodes.Sector);
        sector.AsSpan(0, 512).CopyTo(disk);
        disk[^1] = 1;

        // Node B passes the upload on to node A.
        var client = new KcoreClient(new SocketEndpoint(Nodes.B.Socket), CancellationToken.None);
        string head = Convert.ToBase64String(disk, 0, CreateFileUploadRequest.HeadBytes);
        string id = client.CreateFileUpload(new() { Name = Name, SizeBytes = disk.Length, Identity = "1", Head = head, TargetNode = Nodes.A.Name }).Value.Id;
        client.SendFilePart(id, 0, disk);
        ImageInfo image = client.CompleteFileUpload(id).Value.Image!;
        string stored = Path.Combine(Nodes.A.VmDirectory, "images", image.Sha256 + ".raw");

        await File.WriteAllBytesAsync(stored, [.. disk[..^1], 2]);
        KctlResult refused = await Nodes.C.KctlAsync("pull", "image", Name);
        Assert.Contains($"node {Nodes.A.Name}: its file is damaged", refused.Stderr, StringComparison.Ordinal);

        await File.WriteAllBytesAsync(stored, disk);
        TestVm vm = await TestVm.CreateAsync(Nodes.C, "fetched", VmNodes.Network, Name);
        Assert.Equal(image.Sha256, client.ListImages(Nodes.C.Name).Value.Single(i => i.Name == Name).Sha256);

        await vm.DeleteAsync();
        client.DeleteImage(Name, Nodes.A.Name);
        client.DeleteImage(Name, Nodes.C.Name);
    }
}

using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Events;

namespace Kcore.Daemon.Vms.Images;

/// <summary>The ways into the cache: pulls, uploads and other nodes.</summary>
internal sealed partial class ImageStore
{
    /// <summary>Makes an image of a complete upload, and offers it to operators. A raw disk or an ISO file is only renamed.</summary>
    /// <exception cref="RefusedException">The file cannot be used. It is not deleted.</exception>
    public Task<CachedImage> AdoptAsync(ImageSource.Uploaded upload, Action<TransferProgress>? progress, CancellationToken token) =>
        PullAsync(upload, new ImageQuery(upload.Name, null, null), progress, token);

    /// <summary>Creates the directory for uploads. It is inside the cache, so that both are on one file system.</summary>
    public void PrepareUploads() =>
        Directory.CreateDirectory(UploadStore.DirectoryIn(Folder().Location), UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute);

    /// <summary>Returns an image that other nodes may fetch, and the path of its disk.</summary>
    /// <exception cref="RefusedException">NotFound, also if the image is not offered.</exception>
    public (OfferedImage Offer, string Path) Offered(string name)
    {
        if (!Directory.Exists(_directory) || Folder().Find(name)?.Image is not { } image || image.NameOf(name) is not { IsOffered: true } offered)
        {
            throw Errors.NotFound($"node {node} offers no image '{name}'");
        }

        CachedImage cached = Folder().ToCached(image, offered);
        return (new OfferedImage(node, image with { Names = [offered] }, cached.Read(DiskBlocks.DataBytes), cached.IsIso()), cached.Path);
    }

    public ImageInfo Describe(CachedImage image) =>
        new(image.Name, image.Sha256, "Ready", image.SizeBytes, ShownUrl.Of(image.Source), node, image.PulledAt)
        {
            Kind = KindOf(image.Path),
        };

    private static string? KindOf(string disk)
    {
        try
        {
            return IsoFile.Read(disk) is null ? UploadKinds.Disk : UploadKinds.Iso;
        }
        catch (IOException)
        {
            // The image was deleted in this moment.
            return null;
        }
    }

    /// <returns>Null if no other node has the image, or if the publisher of an alias can replace a node that fails.</returns>
    private async Task<CachedImage?> FetchAsync(
        ImmutableArray<OfferedImage> offers, CatalogueImage? alias, Action<TransferProgress>? progress, CancellationToken token)
    {
        try
        {
            return offers.IsEmpty ? null : await _pulls.JoinAsync(
                ImageFetch.KeyOf(offers[0]),
                offers[0].Image.Names[0].Name,
                $"node {offers[0].Node}",
                async (report, stop) =>
                    Announced(await new ImageFetch(Folder(), peers!, alias is not null, time).RunAsync(offers, report, stop)),
                progress,
                token);
        }
        catch (RefusedException e) when (alias is not null && e.Problem.Code != ErrorCode.ResourceExhausted)
        {
            return null;
        }
    }

    private CachedImage Announced(CachedImage image)
    {
        events.Add(
            EventTypes.ImagePulled, $"image {image.Name} is in the cache of node {node}",
            details: [("source", image.Source), ("sha256", image.Sha256)]);
        return Changed(image);
    }

    private async Task<CachedImage> PullAsync(ImageSource source, ImageQuery query, Action<TransferProgress>? progress, CancellationToken token)
    {
        var pull = new ImagePull(Folder(), _download, new QemuImg(time), new PathReader(time), _known, source, query, IsAlias, time);
        return Changed(pull.FromCache()) ?? await _pulls.JoinAsync(
            pull.Key, source.Name, source.Place, async (report, stop) => Announced(await pull.RunAsync(report, stop)), progress, token);
    }
}

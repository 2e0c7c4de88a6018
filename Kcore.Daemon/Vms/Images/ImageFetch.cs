using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Vms.Files;

namespace Kcore.Daemon.Vms.Images;

/// <summary>An image that operators may use, as its node describes it to others.</summary>
/// <param name="Image">Has only the name that was asked for.</param>
/// <param name="DataBytes">The space that the disk takes.</param>
internal sealed record OfferedImage(string Node, ImageRecord Image, long DataBytes, bool IsIso);

/// <summary>The images of the other nodes.</summary>
internal interface IImagePeers
{
    /// <summary>Asks all live nodes. Skips those that do not answer, or whose version cannot send images.</summary>
    Task<ImmutableArray<OfferedImage>> FindAsync(string name, CancellationToken token);

    /// <param name="read">Reads the disk as <see cref="DiskBlocks"/>.</param>
    /// <exception cref="RefusedException">The node cannot be reached, or no longer offers the image.</exception>
    Task ReadAsync(OfferedImage offer, Func<Stream, Task> read, CancellationToken token);
}

/// <summary>Copies an image from other nodes into the cache, and compares it with the digest that was stored when the first node got it.</summary>
internal sealed class ImageFetch(ImageFolder folder, IImagePeers peers, TimeProvider time)
{
    private static readonly TimeSpan SilenceMax = TimeSpan.FromSeconds(60);

    /// <summary>Returns the offers that a request means. All of them have the same image.</summary>
    /// <param name="alias">The entry of the catalogue with this name. Nodes can have several versions of it, and the newest one counts.</param>
    /// <exception cref="RefusedException">The name stands for different images.</exception>
    public static ImmutableArray<OfferedImage> Choose(IEnumerable<OfferedImage> offers, ImageQuery query, CatalogueImage? alias)
    {
        IGrouping<string, OfferedImage>[] versions =
        [
            .. offers.Where(o => o.Image is { Names: [_], SizeBytes: > 0 } && ImageFolder.IsDigest(o.Image.Sha256))
                .Where(o => alias is null || (alias.Digest is { } pinned ? o.Image.HasDigest(pinned) : o.Image.Names[0].Source == alias.Url.AbsoluteUri))
                .Where(o => query.Accepts(o.Image))
                .OrderByDescending(o => o.Image.PulledAt)
                .GroupBy(o => o.Image.Sha256, StringComparer.Ordinal),
        ];
        return versions.Length > 1 && alias is null
            ? throw Errors.Precondition(
                $"other nodes have {versions.Length} different images with the name {query.Image}",
                Remedy.ListImages,
                [
                    .. versions.Select(v => $"SHA-256 {v.Key} on {string.Join(", ", v.Select(o => o.Node))}"),
                    "delete the wrong one, or give the SHA-256 of the right one",
                ])
            : [.. versions.Take(1).SelectMany(version => version)];
    }

    /// <summary>Tries one node after the other.</summary>
    /// <exception cref="RefusedException">No node has sent an intact image, or it does not fit.</exception>
    public async Task<CachedImage> RunAsync(ImmutableArray<OfferedImage> offers, Action<TransferProgress> progress, CancellationToken token)
    {
        ImageRecord image = offers[0].Image;
        ImageName name = image.Names[0] with { IsPrivate = false };
        if (folder.Publish(image, name, mayReplace: false, disk: null) is { } present)
        {
            return present;
        }

        DiskSpace.Check(folder.Location, $"image {name.Name}", offers[0].DataBytes);
        var part = PartFile.Of(folder.Location, name.Name, KeyOf(offers[0]));
        List<string> failures = [];
        try
        {
            foreach (OfferedImage offer in offers)
            {
                try
                {
                    string digest = await CopyAsync(offer, part.Path, progress, token);
                    return folder.Publish(offer.Image with { Names = [], DiskDigest = digest }, name, mayReplace: false, part.Path)!;
                }
                catch (IOException e) when (DiskSpace.IsFull(e))
                {
                    throw DiskSpace.Refusal(folder.Location, $"image {name.Name}", null);
                }
                catch (Exception e) when (e is RefusedException or IOException or InvalidDataException or HttpRequestException)
                {
                    failures.Add($"node {offer.Node}: {e.Message}");
                }
                catch (OperationCanceledException) when (!token.IsCancellationRequested)
                {
                    failures.Add($"node {offer.Node}: it has sent nothing for {SilenceMax.TotalSeconds:0} s");
                }
            }
        }
        finally
        {
            part.Delete();
        }

        throw Errors.Precondition($"image {name.Name} cannot be fetched from another node", Remedy.ListImages, [.. failures]);
    }

    /// <summary>Requests with the same key share one fetch and one temporary file.</summary>
    public static string KeyOf(OfferedImage offer) => $"node {offer.Image.Names[0].Name} {offer.Image.Sha256}";

    /// <returns>The digest of the disk.</returns>
    private async Task<string> CopyAsync(OfferedImage offer, string path, Action<TransferProgress> progress, CancellationToken token)
    {
        using var silence = new TimeLimit(SilenceMax, time, token);
        using var file = new SparseFile(path);
        file.Clear();
        string what = $"image {offer.Image.Names[0].Name} from node {offer.Node}", digest = "";
        void Write(long at, ReadOnlyMemory<byte> block)
        {
            file.Skip(at - file.Length);
            file.Write(block.Span);
            silence.Restart();
            progress(new TransferProgress(what, file.Length, offer.Image.SizeBytes));
        }

        await peers.ReadAsync(offer, async body => digest = await DiskBlocks.ReceiveAsync(body, offer.Image.SizeBytes, Write, silence.Token), silence.Token);
        if (digest != (offer.Image.DiskDigest ?? digest))
        {
            throw new InvalidDataException("its file is damaged, because it has another digest than when it was stored; delete the image there");
        }

        file.Flush();
        return digest;
    }
}

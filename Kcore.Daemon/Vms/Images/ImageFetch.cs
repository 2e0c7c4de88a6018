using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Vms.Files;

namespace Kcore.Daemon.Vms.Images;

/// <summary>An image that operators may use, as its node describes it to others.</summary>
/// <param name="Image">Has only the name that was asked for.</param>
/// <param name="DataBytes">The space that the disk takes.</param>
internal sealed record OfferedImage(string Node, ImageRecord Image, long DataBytes, bool IsIso)
{
    public HeldImage ToHeld() => new(Node, Image.FactOf(Image.Names[0]));
}

/// <summary>The images of the other nodes.</summary>
internal interface IImagePeers
{
    /// <summary>What the catalog says.</summary>
    ClusterImages Known { get; }

    /// <summary>Right after the start of the daemon, waits a moment until <see cref="Known"/> has the changes that it missed.</summary>
    Task CatchUpAsync(CancellationToken token);

    /// <summary>Adds one of <see cref="ClusterImages.Deletions"/>, and waits until it is <see cref="Known"/>.</summary>
    Task DeleteAsync(string deletion, long edition, CancellationToken token);

    /// <summary>Asks all live nodes. Skips those that do not answer, or whose version cannot send images.</summary>
    Task<ImmutableArray<OfferedImage>> FindAsync(string name, CancellationToken token);

    /// <param name="read">Reads the disk as <see cref="DiskBlocks"/>.</param>
    /// <exception cref="RefusedException">The node cannot be reached, or no longer offers the image.</exception>
    Task ReadAsync(OfferedImage offer, Func<Stream, Task> read, CancellationToken token);
}

/// <summary>Copies an image from other nodes into the cache, and compares it with the digest that was stored when the first node got it.</summary>
internal sealed class ImageFetch(ImageFolder folder, IImagePeers peers, bool isAlias, TimeProvider time)
{
    private static readonly TimeSpan SilenceMax = TimeSpan.FromSeconds(60);

    /// <summary>Tries one node after the other.</summary>
    /// <exception cref="RefusedException">No node has sent an intact image, or it does not fit.</exception>
    public async Task<CachedImage> RunAsync(ImmutableArray<OfferedImage> offers, Action<TransferProgress> progress, CancellationToken token)
    {
        ImageRecord image = offers[0].Image;
        ImageName name = image.Names[0] with { IsPrivate = false, Edition = offers.Max(offer => offer.ToHeld().Image.Edition) };
        if (folder.Publish(image, name, isAlias, disk: null) is { } present)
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
                    return folder.Publish(offer.Image with { Names = [], DiskDigest = digest }, name, isAlias, part.Path)!;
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
        string what = $"image {offer.Image.Names[0].Name} from node {offer.Node}", digest = "";
        void Report(long done)
        {
            silence.Restart();
            progress(new TransferProgress(what, Math.Min(done, offer.DataBytes), offer.DataBytes));
        }

        await peers.ReadAsync(
            offer,
            async body => digest = await DiskBlocks.ReceiveAsync(body, offer.Image.SizeBytes, path, Report, silence.Token),
            silence.Token);
        if (digest != (offer.Image.DiskDigest ?? digest))
        {
            throw new InvalidDataException("its file is damaged, because it has another digest than when it was stored; "
                + $"kctl delete image {offer.Image.Names[0].Name} --target-node {offer.Node} deletes it");
        }

        return digest;
    }
}

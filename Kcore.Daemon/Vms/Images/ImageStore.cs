using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Events;
using Kcore.Daemon.Vms.Files;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Vms.Images;

/// <summary>
/// Manages the images of this node: downloads, verifies and caches them as raw disks, and creates the disks of VMs from them. The disk of a VM is a full copy,
/// so deleting an image never affects a VM.
/// </summary>
/// <param name="directory">Directory of the cache, normally <c>/var/lib/kcore-vm/images</c>. It is created at the first request for an image.</param>
/// <param name="node">Name of this node, for lists.</param>
/// <param name="transport">Replaces the handler of https requests. Null uses the default.</param>
/// <param name="peers">Null uses no images of other nodes.</param>
internal sealed partial class ImageStore(
    string directory, ImageCatalogue catalogue, string node, EventLog events, TimeProvider time, ILogger logger, HttpMessageHandler? transport = null,
    IImagePeers? peers = null) : IDisposable
{
    private readonly string _directory = Path.GetFullPath(directory);
    private readonly ImageDownload _download = new(transport, time, new Random());
    private readonly KnownFiles _known = new(time);
    private readonly SharedPulls _pulls = new(time);
    private readonly Lock _lock = new();
    private ImageFolder? _folder = OpenPresent(directory, peers, time, logger);

    /// <summary>Returns an image from the cache. If necessary, first fetches it from another node, or pulls it.</summary>
    /// <param name="progress">Called a few times a second at most.</param>
    /// <param name="token">Cancels the wait, and also the pull if no other caller waits for it. The next request continues the download.</param>
    /// <exception cref="RefusedException">The image does not exist, or cannot be pulled or used.</exception>
    public async Task<CachedImage> EnsureAsync(ImageRequest request, Action<TransferProgress>? progress, CancellationToken token)
    {
        ImageQuery query = Checked(request);
        bool isName = !query.Image.Contains('/', StringComparison.Ordinal);

        // A mistake in the catalogue does not affect the images that the cluster has. A refresh asks the publisher.
        CatalogueImage? alias = isName ? Aliases().GetValueOrDefault(query.Image) : null;
        if (isName && !(request.IsRefresh && alias is not null))
        {
            Located found = await LocateAsync(query, alias, token);
            if ((found.Own ?? await FetchAsync(found.Offers, alias, progress, token)) is { } image)
            {
                return image;
            }
        }

        ImageSource source = ImageSource.Of(query, request.Caller, isName ? catalogue.Read() : Aliases());
        return await PullAsync(source, query, progress, token);
    }

    /// <summary>
    /// Makes the checks of <see cref="EnsureAsync"/> and <see cref="CreateDiskAsync"/> that need no download. Changes nothing, so that a dry run can use it.
    /// </summary>
    /// <param name="request">The image.</param>
    /// <param name="diskBytes">Size of the disk to create. Null if it follows from the image.</param>
    /// <param name="token">Ends the check.</param>
    /// <returns>Whether the image is an ISO file. Null if only a download or a conversion would show this.</returns>
    /// <exception cref="RefusedException">The image does not exist, or no disk can be made from it.</exception>
    public async Task<bool?> CheckAsync(ImageRequest request, long? diskBytes, CancellationToken token)
    {
        ImageQuery query = Checked(request);
        bool isName = !query.Image.Contains('/', StringComparison.Ordinal);
        ImmutableSortedDictionary<string, CatalogueImage> aliases = isName ? Aliases() : ImmutableSortedDictionary<string, CatalogueImage>.Empty;
        CatalogueImage? alias = aliases.GetValueOrDefault(query.Image);
        Located? found = isName ? await LocateAsync(query, alias, token) : null;
        if (found?.Own is { } cached)
        {
            return Check(cached, diskBytes);
        }

        if (found?.Offers is [var offer, ..])
        {
            CheckSize(query.Image, offer.Image.SizeBytes, diskBytes);
            return offer.IsIso;
        }

        if (ImageSource.Of(query, request.Caller, aliases) is ImageSource.HostFile file)
        {
            (byte[] ends, long length) = await new PathReader(time).PeekAsync(file.Path, file.Caller, token);
            if (query.Sha256 is { } digest && await Sha256OfAsync(request, token) is null)
            {
                throw Errors.Invalid($"the content of {file.Path} has another digest than expected", $"expected: {digest}");
            }

            if (query.Detect(ends, file.Name, file.Path) == DiskFormat.Raw)
            {
                CheckSize(file.Name, length, diskBytes);
                using var head = new MemoryStream(ends);
                IsoFile.CheckWhole(head, length, file.Name);
                return IsoFile.Read(head) is not null;
            }
        }

        return null;
    }

    /// <summary>As <see cref="CheckAsync"/>, but gets the image into the cache first, so that no check is left out.</summary>
    public async Task<bool?> PullAndCheckAsync(ImageRequest request, long? diskBytes, CancellationToken token) =>
        Check(await EnsureAsync(request, progress: null, token), diskBytes);

    /// <summary>Returns the SHA-256 of the file with the digest of a request. Reads a file of the host, but downloads nothing.</summary>
    /// <returns>Null if neither the cache nor the path has such a file.</returns>
    public async Task<string?> Sha256OfAsync(ImageRequest request, CancellationToken token)
    {
        if (ImageQuery.Check(request) is not { Sha256: { } digest } query)
        {
            return null;
        }

        if (Directory.Exists(_directory) && Folder().Find(digest) is { } cached)
        {
            return cached.Sha256;
        }

        return query.Image.StartsWith('/') && request.Caller is { } caller
            && await new PathReader(time).HashAsync(query.Image, caller, token) is var found && found.Match(digest) ? found.Sha256 : null;
    }

    /// <summary>Lists the images in the cache, those being pulled, aliases that could be pulled, and invalid files of the catalogue, by name.</summary>
    /// <exception cref="RefusedException">The cache cannot be read.</exception>
    /// <param name="onlyOffered">Leaves out what operators may not use.</param>
    public ImmutableArray<ImageInfo> List(bool onlyOffered = false)
    {
        List<ImageInfo> rows =
            [.. from own in Own() where own.Name.IsOffered || !onlyOffered select Describe(Folder().ToCached(own.Image, own.Name))];
        rows.AddRange(_pulls.Running.Where(p => !onlyOffered || IsAlias(p.Name))
            .Select(p => new ImageInfo(p.Name, "", "Pulling", 0, p.Source, node, null) { Progress = p.Progress }));
        var named = rows.Select(r => r.Name).ToHashSet(StringComparer.OrdinalIgnoreCase);
        rows.AddRange(Aliases().Values.Where(a => !named.Contains(a.Name)).Select(a => new ImageInfo(a.Name, "", "Available", 0, a.Url.AbsoluteUri, node, null)));
        rows.AddRange(catalogue.Invalid.Select(f => new ImageInfo(f.Path, "", "Invalid", 0, f.Reason, node, null)));
        IEnumerable<ImageInfo> shown = rows.Select(r => r with { Source = ShownUrl.Of(r.Source) });
        return [.. shown.OrderBy(r => r.Name, StringComparer.OrdinalIgnoreCase).ThenBy(r => r.State, StringComparer.Ordinal)];
    }

    /// <summary>Deletes the image of this node, or the rest of an interrupted download. VMs keep their disks.</summary>
    /// <exception cref="RefusedException">The image does not exist, or is being pulled.</exception>
    public void Delete(string nameOrSha)
    {
        string name = CheckNotPulled(nameOrSha);
        ImageFact[] meant = ImageFolder.Meant(name, Array.ConvertAll(Own(), own => own.Image.FactOf(own.Name)), image => image);
        if (!(Directory.Exists(_directory) && Folder().RemoveParts(name)) && meant is [])
        {
            throw NotCached(name);
        }

        Remove((image, own) => meant.Contains(image.FactOf(own)));
    }

    /// <summary>
    /// Creates the disk of a VM as a full copy of the image, enlarged to the given size. Overwrites an existing file. After a failure there is no file.
    /// </summary>
    /// <exception cref="RefusedException">The requested size is smaller than the image, or the disk does not fit or cannot be written.</exception>
    public static async Task CreateDiskAsync(
        CachedImage image, string path, long sizeBytes, Action<TransferProgress>? progress, CancellationToken token)
    {
        CheckSize(image.Name, image.SizeBytes, sizeBytes);
        bool isWhole = false;
        try
        {
            await DiskCopy.RunAsync(image.Path, path, sizeBytes, progress, token);
            isWhole = true;
        }
        catch (FileNotFoundException e) when (e.FileName == image.Path)
        {
            throw image.Gone();
        }
        catch (IOException e) when (DiskSpace.IsFull(e))
        {
            throw DiskSpace.Refusal(Path.GetDirectoryName(path)!, "the disk of the VM", null);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new RefusedException(ErrorCode.Internal, $"the disk {path} cannot be written: {e.Message}");
        }
        finally
        {
            if (!isWhole)
            {
                OwnFiles.Delete(path);
            }
        }
    }

    public void Dispose() => _folder?.Dispose();

    /// <returns>Whether the image is an ISO file.</returns>
    private static bool Check(CachedImage image, long? diskBytes)
    {
        CheckSize(image.Name, image.SizeBytes, diskBytes);
        return image.IsIso();
    }

    private static void CheckSize(string image, long imageBytes, long? diskBytes)
    {
        if (diskBytes < imageBytes)
        {
            throw Errors.Invalid(
                $"a disk of {DiskSpace.Text(diskBytes.Value)} is smaller than image {image}, which has {DiskSpace.Text(imageBytes)}",
                Remedy.Declare("kctl create vm --help"), $"the smallest possible size is {(imageBytes + (1L << 30) - 1) >> 30}G");
        }
    }

    /// <exception cref="RefusedException">The request is invalid, or an operator names an image that is not offered, by its name or by its digest.</exception>
    private ImageQuery Checked(ImageRequest request)
    {
        ImageQuery query = ImageQuery.Check(request);
        ImageRecord?[] named = EventActors.Current is { IsLimited: true } && request.Caller is null && Directory.Exists(_directory)
            ? [Folder().Find(query.Image)?.Image, query.Sha256 is { } digest ? Folder().Find(digest) : null]
            : [];
        return named.Any(image => image?.Names.Any(n => n.IsOffered) == false)
            ? throw Errors.Invalid(
                $"there is no image '{query.Image}' for operators", Remedy.ListImages, "an admin can offer one with kctl pull image")
            : query;
    }

    private string CheckNotPulled(string image) =>
        image.Trim() is var name && _pulls.Running.Any(p => string.Equals(p.Name, name, StringComparison.OrdinalIgnoreCase))
            ? throw Errors.Precondition(
                $"image {name} is being pulled", Remedy.ListImages, "it can be deleted when no command waits for it")
            : name;

    private RefusedException NotCached(string name, params string[] details) => Errors.NotFound(
        IsAlias(name)
            ? $"image {name} is in the catalogue, but not in the cache of node {node}"
            : $"there is no image '{name}' on node {node}",
        Remedy.ListImages, [.. details]);

    /// <summary>False if the cache cannot be opened, for example because another node has it in a shared directory.</summary>
    public bool HoldsCache()
    {
        try
        {
            _ = Folder();
            return true;
        }
        catch (RefusedException)
        {
            return false;
        }
    }

    private bool IsAlias(string name) => Aliases().ContainsKey(name);

    private ImmutableSortedDictionary<string, CatalogueImage> Aliases() => catalogue.ReadValid();

    /// <summary>Does not create the directory before it is needed, because its file system may be mounted later.</summary>
    private static ImageFolder? OpenPresent(string directory, IImagePeers? peers, TimeProvider time, ILogger logger)
    {
        try
        {
            return Directory.Exists(directory) ? Open(directory, peers, time, logger) : null;
        }
        catch (RefusedException e)
        {
            // Do not fail the start of the daemon, because networks do not depend on the cache. Requests for images will report the error.
            Log.NoCache(logger, e.Message);
            return null;
        }
    }

    private static ImageFolder Open(string directory, IImagePeers? peers, TimeProvider time, ILogger logger)
    {
        try
        {
            return new ImageFolder(Path.GetFullPath(directory), time, logger)
            {
                NextEdition = () => (peers?.Known ?? ClusterImages.None).NextEdition(time.GetUtcNow()),
            };
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw Errors.Precondition($"the image cache {directory} cannot be used: {e.Message}");
        }
    }

    private ImageFolder Folder()
    {
        lock (_lock)
        {
            return _folder ??= Open(_directory, peers, time, logger);
        }
    }

    private static partial class Log
    {
        [LoggerMessage(7204, LogLevel.Warning, "{Problem}")]
        public static partial void NoCache(ILogger logger, string problem);
    }
}

using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Vms.Files;
using Kcore.Transfers.Formats;
using Microsoft.Win32.SafeHandles;

namespace Kcore.Daemon.Vms.Images;

/// <summary>Adds one image to the cache: downloads or copies it, verifies it, and converts it to a raw disk.</summary>
/// <param name="isAlias">
/// Whether a name is an alias of the catalogue. Other images must not use such a name, because names in the cache take precedence over aliases.
/// </param>
internal sealed class ImagePull(
    ImageFolder folder, ImageDownload download, QemuImg qemuImg, PathReader paths, KnownFiles known, ImageSource source, ImageQuery query,
    Func<string, bool> isAlias, TimeProvider time)
{
    /// <summary>An example with three is a compressed OVA with a compressed disk.</summary>
    private const int LayersMax = 3;

    private readonly PartFile _part = (source as ImageSource.Uploaded)?.Part ?? PartFile.Of(folder.Location, source.Name, KeyOf(source, query));

    /// <summary>Requests with the same key share one pull and one temporary file.</summary>
    public string Key => KeyOf(source, query);

    private string Title => $"image {source.Name}";

    /// <summary>Looks up the image by the digest that the user gave, regardless of its name in the cache.</summary>
    /// <returns>Null if the image must be pulled.</returns>
    public CachedImage? FromCache() => query.Sha256 is { } digest ? FromCache(digest) : null;

    /// <exception cref="RefusedException">The image cannot be read or verified, does not fit on the disk, or is unsuitable for VMs.</exception>
    public async Task<CachedImage> RunAsync(Action<TransferProgress> progress, CancellationToken token)
    {
        // Keep the temporary file if the next request can continue it. Delete it if its content is unusable, because it would only fill the disk.
        bool isKept = source is not ImageSource.HostFile;
        try
        {
            return await (source is ImageSource.HostFile file && query is { Format: null, Sha256: null }
                ? ReadUnlessKnownAsync(file, progress, token)
                : ReadAsync(progress, token));
        }
        catch (RefusedException e)
        {
            isKept &= e.Problem.Code is not (ErrorCode.InvalidArgument or ErrorCode.ResourceExhausted);
            throw;
        }
        catch (IOException e) when (DiskSpace.IsFull(e))
        {
            isKept = false;
            throw DiskSpace.Refusal(folder.Location, Title, null);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new RefusedException(ErrorCode.Internal, $"{Title} cannot be stored in {folder.Location}: {e.Message}");
        }
        finally
        {
            _part.DeleteConverted();
            if (source is not ImageSource.Uploaded && (!isKept || !_part.CanContinue))
            {
                _part.Delete();
            }
        }
    }

    private async Task<CachedImage> ReadUnlessKnownAsync(
        ImageSource.HostFile file, Action<TransferProgress> progress, CancellationToken token)
    {
        FileStamp stamp = await paths.StampAsync(file.Path, file.Caller, token);
        ImageDigest? digest = known.Find(stamp);
        CachedImage? image = digest is null ? null : FromCache(digest);
        if (image is not null)
        {
            return image;
        }

        bool isSettled = known.IsSettled(stamp);
        image = await ReadAsync(progress, token);
        if (isSettled && stamp == await paths.StampAsync(file.Path, file.Caller, token))
        {
            known.Remember(stamp, ImageDigest.TryParse(image.Sha256)!);
        }

        return image;
    }

    private async Task<CachedImage> ReadAsync(Action<TransferProgress> progress, CancellationToken token)
    {
        ImageDigest? expected = await PublishedAsync(token);
        for (bool isFirst = true; ; isFirst = false)
        {
            if (expected is not null && FromCache(expected) is { } cached)
            {
                _part.Delete();
                return cached;
            }

            bool isResumed = source is not ImageSource.Uploaded && await FetchAsync(progress, token);
            long length = new FileInfo(_part.Path).Length;
            FileDigests found = await FileDigests.ReadAsync(
                _part.Path, done => Report(progress, "verifying " + Title, done, length), token);
            if (expected is null || found.Match(expected))
            {
                return await AdoptAsync(found, progress, token);
            }

            // The publisher may have replaced the image: the image and its checksum file change one after the other. So read the checksum again.
            ImageDigest? current = await PublishedAsync(token);
            if (current is not null && current != expected && found.Match(current))
            {
                return await AdoptAsync(found, progress, token);
            }

            _part.Delete();
            if (!isFirst || (current == expected && !isResumed))
            {
                throw Mismatch(expected, found);
            }

            expected = current;
        }
    }

    /// <summary>Returns the digest that the image must have; null if a path was given without one.</summary>
    private async Task<ImageDigest?> PublishedAsync(CancellationToken token)
    {
        if (source is not ImageSource.Alias { Image: var image })
        {
            return query.Sha256;
        }

        ImageDigest? published = image.Digest;
        if (published is null)
        {
            string file = Uri.UnescapeDataString(image.Url.Segments[^1]);
            published = ChecksumFile.Find(await download.ReadAsync(image.Checksums!, ChecksumFile.MaxBytes, token), file)
                ?? throw Errors.Precondition(
                    $"{image.Checksums!.AbsoluteUri} lists no SHA-256 or SHA-512 of {file}",
                    Remedy.ListImages,
                    $"a web filter may have sent its own page in place of {image.Checksums.Host}",
                    $"if the file has moved, give {image.Name} its new address in /etc/kcore/images.d");
        }

        return query.Sha256 is { } given && published.Algorithm == given.Algorithm && published != given ? throw Mismatch(given, published.ToString()) : published;
    }

    private async Task<bool> FetchAsync(Action<TransferProgress> progress, CancellationToken token)
    {
        Uri? url = source switch
        {
            ImageSource.Alias alias => alias.Image.Url,
            ImageSource.Download address => address.Url,
            _ => null,
        };
        if (url is not null)
        {
            return await download.ReadAsync(url, _part, CheckBegin, (done, total) => Report(progress, Title, done, total), token);
        }

        var file = (ImageSource.HostFile)source;
        await paths.CopyAsync(file.Path, file.Caller, _part, CheckBegin, (done, total) => Report(progress, Title, done, total), token);
        return false;
    }

    /// <summary>Refuses an image that is unsuitable or does not fit, before it is downloaded or copied completely.</summary>
    private void CheckBegin(long done, long? total)
    {
        DiskFormat format = done > 0 ? FormatOf(_part.Path, done, isComplete: false) : DiskFormat.Raw;
        if (DiskFormats.IsPacked(format))
        {
            Unpacker.Find(format);
        }
        else if (format != DiskFormat.Raw)
        {
            QemuImg.Find();
        }

        if (total is { } length)
        {
            // The raw disk needs at least as much space as the file. The exact size is known only when the file is complete.
            DiskSpace.Check(folder.Location, Title, Math.Max(0, length - done) + (format == DiskFormat.Raw ? 0 : length));
        }
    }

    /// <param name="length">Length of the file. An unfinished one is shorter on disk if it ends with zeros.</param>
    private DiskFormat FormatOf(string path, long length, bool isComplete)
    {
        byte[] ends = new byte[Math.Min(length, DiskFormats.HeadBytes + DiskFormats.TailBytes)];
        int head = Math.Min(ends.Length, DiskFormats.HeadBytes);
        using SafeFileHandle file = File.OpenHandle(path, FileMode.Open, FileAccess.Read, FileShare.ReadWrite);
        RandomAccess.Read(file, ends.AsSpan(0, head), 0);
        RandomAccess.Read(file, ends.AsSpan(head), length - (ends.Length - head));
        return query.Detect(ends, source.Name, path == _part.Path ? source.Place : "", isComplete);
    }

    private async Task<CachedImage> AdoptAsync(FileDigests found, Action<TransferProgress> progress, CancellationToken token)
    {
        if (query.Sha256 is { } given && !found.Match(given))
        {
            _part.Delete();
            throw Mismatch(given, found.TextLike(given));
        }

        // A file without a given digest may be in the cache already. Unpacking and converting it again could take long. A given format is compared with the disk.
        if (query.Format is null && ImageDigest.TryParse(found.Sha256) is { } digest && FromCache(digest) is { } present)
        {
            _part.Delete();
            return present;
        }

        (string disk, DiskFormat format) = await UnpackAsync(progress, token);
        disk = format == DiskFormat.Raw ? disk : await ConvertAsync(disk, format, progress, token);
        await using (FileStream raw = File.OpenRead(disk))
        {
            IsoFile.CheckWhole(raw, raw.Length, source.Name);
        }

        var image = new ImageRecord
        {
            Names = [],
            Sha256 = found.Sha256,
            Sha512 = found.Sha512,
            Format = DiskFormats.NameOf(format),
            SizeBytes = new FileInfo(disk).Length,
            PulledAt = time.GetUtcNow(),
            DiskDigest = await DiskBlocks.SendAsync(disk, Stream.Null, (done, total) => Report(progress, "verifying " + Title, done, total), token),
        };
        CachedImage cached = folder.Publish(image, NameIn(found.Sha256), source is ImageSource.Alias, disk)!;
        _part.Delete();
        return cached;
    }

    /// <summary>Unpacks a compressed image or an archive until there is a disk.</summary>
    /// <returns>The file with the disk, and its format.</returns>
    private async Task<(string Path, DiskFormat Format)> UnpackAsync(Action<TransferProgress> progress, CancellationToken token)
    {
        string file = _part.Path;
        for (int layers = 0; ; layers++)
        {
            DiskFormat format = FormatOf(file, new FileInfo(file).Length, isComplete: true);
            if (!DiskFormats.IsPacked(format))
            {
                return (file, format);
            }

            if (layers == LayersMax)
            {
                throw Errors.Invalid($"image {source.Name} is packed more than {LayersMax} times");
            }

            string unpacked = _part.After(file);
            await new Unpacker(time).UnpackAsync(
                file, format, unpacked, source.Name, source.Place, done => Report(progress, "unpacking " + Title, done, null), token);
            DeleteRead(file);
            file = unpacked;
        }
    }

    private async Task<string> ConvertAsync(string file, DiskFormat format, Action<TransferProgress> progress, CancellationToken token)
    {
        HypervisorUser.Find()?.Share(file);
        (long size, long data) = await qemuImg.InspectAsync(file, format, source.Name, token);
        DiskSpace.Check(folder.Location, Title, data);
        string converted = _part.After(file);
        OwnFiles.Delete(converted);
        using (var target = new SparseFile(converted))
        {
            SparseFile.SetLength(target.Handle, size);
            target.Skip(size);
        }

        await qemuImg.ConvertAsync(file, format, converted, source.Name, done => Report(progress, "converting " + Title, (long)(done * size), size), token);
        using SafeFileHandle written = File.OpenHandle(converted, FileMode.Open, FileAccess.ReadWrite);
        FileSync.Flush(written);
        DeleteRead(file);
        return converted;
    }

    /// <summary>Deletes the result of a step after the next one has read it, to free its space. The download itself is kept until the image is complete.</summary>
    private void DeleteRead(string file)
    {
        if (file != _part.Path)
        {
            OwnFiles.Delete(file);
        }
    }

    private CachedImage? FromCache(ImageDigest digest) =>
        folder.Find(digest) is { } image && query.Accepts(image) ? folder.Publish(image, NameIn(image.Sha256), source is ImageSource.Alias, disk: null) : null;

    private static string KeyOf(ImageSource source, ImageQuery query) => $"{source.Key} {query.Sha256?.Hex} {query.Format}";

    private ImageName NameIn(string sha256) => new(
        source is not ImageSource.Alias && isAlias(source.Name) ? ImageFolder.Distinct(source.Name, sha256) : source.Name,
        source.Place)
    {
        IsPrivate = source is not (ImageSource.Alias or ImageSource.Uploaded),
    };

    private RefusedException Mismatch(ImageDigest expected, FileDigests found) => Mismatch(expected, found.TextLike(expected));

    private RefusedException Mismatch(ImageDigest expected, string found) => new(
        source is ImageSource.Alias && query.Sha256 is null ? ErrorCode.FailedPrecondition : ErrorCode.InvalidArgument,
        $"the content of {source.Place} has another digest than expected, so it was not used",
        [
            $"expected: {expected}",
            $"found:    {found}",
            source is ImageSource.Alias ? "the publisher may be replacing the image: the command can be repeated later" : "the publisher of the image lists its digest",
        ]);

    private static void Report(Action<TransferProgress> progress, string what, long done, long? total) => progress(new TransferProgress(what, done, total));
}

using System.Collections.Immutable;
using System.Text.Json;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Vms.Files;
using Kcore.Transfers.Formats;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Vms.Images;

/// <summary>
/// The directory of the image cache. It has <c>SHA256.raw </c> and <c>SHA256.json </c> for each image, and temporary files. It belongs to root, so that a
/// hypervisor that a guest has compromised cannot change the image from which other VMs boot.
/// </summary>
internal sealed partial class ImageFolder : IDisposable
{
    private const string DiskExtension = ".raw";
    private const string RecordExtension = ".json";
    private const int DigestDigits = 64;

    /// <summary>Number of SHA-256 digits that <c>kctl get images</c> shows.</summary>
    private const int ShownDigits = 12;

    private const UnixFileMode Mode =
        UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute | UnixFileMode.GroupRead | UnixFileMode.GroupExecute;

    /// <summary>An interrupted download is deleted if it has not been continued for this long.</summary>
    private static readonly TimeSpan PartLifetime = TimeSpan.FromDays(7);

    private readonly Lock _lock = new();
    private readonly FileStream _owned;
    private ImmutableDictionary<string, ImageRecord> _images;

    /// <summary>Creates the directory, loads its images, and deletes temporary files that a crash left.</summary>
    /// <exception cref="IOException">The directory cannot be created or read, or another daemon uses it.</exception>
    /// <exception cref="UnauthorizedAccessException">The directory cannot be created or read.</exception>
    public ImageFolder(string directory, TimeProvider time, ILogger logger)
    {
        Location = directory;
        Directory.CreateDirectory(directory);
        File.SetUnixFileMode(directory, Mode);
        HypervisorUser.Find()?.Share(directory);

        // Lock the directory, because two daemons would delete each other's temporary files. The kernel releases the lock when the daemon ends, even after a
        // crash.
        _owned = new FileStream(Path.Combine(directory, ".lock"), FileMode.OpenOrCreate, FileAccess.ReadWrite, FileShare.None);
        _images = Load(logger);
        DeleteLeftovers(time.GetUtcNow() - PartLifetime, logger);
    }

    public string Location { get; }

    /// <summary>All images, except those whose disk was deleted manually.</summary>
    public ImmutableArray<ImageRecord> Images => [.. Volatile.Read(ref _images).Values.Where(i => File.Exists(DiskOf(i.Sha256)))];

    /// <summary>Returns the edition for a name that has none yet.</summary>
    public Func<long> NextEdition { get; init; } = () => 0;

    public static string DiskIn(string directory, string sha256) => Path.Combine(directory, sha256 + DiskExtension);

    /// <summary>Returns the images with a name. If there is none, returns all names of the one image with a digest.</summary>
    /// <param name="nameOrSha">A name (case-insensitive), the SHA-256, or at least as many of its first digits as lists show.</param>
    public static T[] Meant<T>(string nameOrSha, T[] all, Func<T, ImageFact> factOf)
    {
        T[] byDigest = Array.FindAll(all, one => factOf(one).Sha256.StartsWith(nameOrSha, StringComparison.OrdinalIgnoreCase));
        return Array.FindAll(all, one => factOf(one).HasName(nameOrSha)) is [_, ..] named ? named
            : nameOrSha.Length >= ShownDigits && byDigest.All(one => factOf(one).Sha256 == factOf(byDigest[0]).Sha256) ? byDigest : [];
    }

    /// <inheritdoc cref="Meant" path="/param"/>
    public (ImageRecord Image, ImageName Name)? Find(string nameOrSha) =>
        Meant(nameOrSha, Names(), one => one.Image.FactOf(one.Name)) is [var first, ..] ? first : null;

    public (ImageRecord Image, ImageName Name)[] Names() => [.. from image in Images from name in image.Names select (image, name)];

    public ImageRecord? Find(ImageDigest digest) => Images.FirstOrDefault(i => i.HasDigest(digest));

    public CachedImage ToCached(ImageRecord image, ImageName name) =>
        new(name.Name, image.Sha256, DiskOf(image.Sha256), image.SizeBytes, name.Source, image.PulledAt);

    /// <summary>Derives a unique name from a name that another image already has.</summary>
    public static string Distinct(string name, string sha256) => $"{name}-{sha256[..8]}";

    /// <summary>
    /// Adds a finished disk, or only a name if the image already exists. If another image has the name, the new one gets a distinct
    /// name, unless it <see cref="TakesName"/>. An image that loses its last name is deleted.
    /// </summary>
    /// <param name="isAlias">Whether the name is from the catalogue.</param>
    /// <param name="disk">Path of the disk, which is moved into the cache or deleted. Null adds only the name.</param>
    /// <returns>Null if only a name was given and the image has been deleted in the meantime.</returns>
    public CachedImage? Publish(ImageRecord image, ImageName name, bool isAlias, string? disk)
    {
        lock (_lock)
        {
            ImageRecord? before = Images.FirstOrDefault(i => i.Sha256 != image.Sha256 && i.NameOf(name.Name) is not null);
            if (before is not null && !TakesName(name, before, isAlias))
            {
                name = name with { Name = Distinct(name.Name, image.Sha256) };
                before = null;
            }

            if (Images.FirstOrDefault(i => i.Sha256 == image.Sha256) is { } present)
            {
                image = present with { Sha512 = present.Sha512 ?? image.Sha512 };
                if (disk is not null)
                {
                    OwnFiles.Delete(disk);
                }
            }
            else if (disk is null)
            {
                return null;
            }
            else
            {
                HypervisorUser.Find()?.Share(disk);
                File.Move(disk, DiskOf(image.Sha256), overwrite: true);
            }

            // A VM from a path does not change an offered name. It would reveal the path, or undo a deletion.
            if (name.IsOffered || image.NameOf(name.Name) is not { IsOffered: true })
            {
                image = image.With(name with { Edition = name.Edition ?? NextEdition(), IsPrivate = !name.IsOffered });
            }

            Write(image);
            if (before?.NameOf(name.Name) is { } old)
            {
                // A user's own file can have a name that the catalogue gets later.
                bool isKept = isAlias && !old.Source.StartsWith("https://", StringComparison.Ordinal);
                Replace((isKept ? before.With(old with { Name = Distinct(old.Name, before.Sha256) }) : before).Without(old.Name));
            }

            return ToCached(image, image.NameOf(name.Name)!);
        }
    }

    /// <summary>Removes names, and each image that loses its last one.</summary>
    /// <returns>The removed names.</returns>
    public ImageName[] Remove(Func<ImageRecord, ImageName, bool> isMeant)
    {
        lock (_lock)
        {
            (ImageRecord Image, ImageName Name)[] meant = Array.FindAll(Names(), one => isMeant(one.Image, one.Name));
            Array.ForEach(meant, one => Replace(_images[one.Image.Sha256].Without(one.Name.Name)));
            return [.. meant.Select(one => one.Name)];
        }
    }

    /// <summary>Deletes the interrupted downloads of an image.</summary>
    /// <returns>False if there were none.</returns>
    public bool RemoveParts(string name)
    {
        bool any = false;
        foreach (string record in Directory.EnumerateFiles(Location, "*" + PartFile.RecordExtension))
        {
            if (PartFile.ReadRecord(record) is { } part && string.Equals(part.Name, name, StringComparison.OrdinalIgnoreCase))
            {
                new PartFile(name, record[..^RecordExtension.Length]).Delete();
                any = true;
            }
        }

        return any;
    }

    public void Dispose() => _owned.Dispose();

    /// <summary>Other offered images are replaced only by <see cref="ImageStore.OfferAsync"/>, because this affects all nodes.</summary>
    private static bool TakesName(ImageName name, ImageRecord holder, bool isAlias)
    {
        ImageName old = holder.NameOf(name.Name)!;
        return isAlias
            ? old.Source != name.Source || name.Edition is null || name.Edition >= holder.FactOf(old).Edition
            : old.Source == name.Source && !old.IsOffered && !name.IsOffered;
    }

    private string DiskOf(string sha256) => DiskIn(Location, sha256);

    private string RecordOf(string sha256) => Path.Combine(Location, sha256 + RecordExtension);

    private void Write(ImageRecord image)
    {
        DurableFile.Write(RecordOf(image.Sha256), JsonSerializer.SerializeToUtf8Bytes(image, ImageJson.Default.ImageRecord));
        Volatile.Write(ref _images, _images.SetItem(image.Sha256, image));
    }

    private void Replace(ImageRecord image)
    {
        if (!image.Names.IsEmpty)
        {
            Write(image);
            return;
        }

        // Delete the record first. If the daemon crashes in between, the next start deletes the disk, because it has no record.
        OwnFiles.Delete(RecordOf(image.Sha256));
        OwnFiles.Delete(DiskOf(image.Sha256));
        Volatile.Write(ref _images, _images.Remove(image.Sha256));
    }

    private ImmutableDictionary<string, ImageRecord> Load(ILogger logger)
    {
        ImmutableDictionary<string, ImageRecord>.Builder images = ImmutableDictionary.CreateBuilder<string, ImageRecord>(StringComparer.Ordinal);
        foreach (string file in Directory.EnumerateFiles(Location, "*" + RecordExtension))
        {
            string sha256 = Path.GetFileNameWithoutExtension(file);
            if (!IsDigest(sha256))
            {
                continue;
            }

            try
            {
                ImageRecord image = JsonSerializer.Deserialize(File.ReadAllBytes(file), ImageJson.Default.ImageRecord) ?? throw new JsonException("it is empty");
                if (image.Sha256 == sha256 && !image.Names.IsDefaultOrEmpty && new FileInfo(DiskOf(sha256)) is { Exists: true } disk && disk.Length == image.SizeBytes)
                {
                    images[sha256] = image;
                    continue;
                }

                Log.Dropped(logger, file, "its disk is missing or has another size");
            }
            catch (JsonException e)
            {
                Log.Dropped(logger, file, e.Message);
            }

            OwnFiles.Delete(file);
        }

        return images.ToImmutable();
    }

    private void DeleteLeftovers(DateTimeOffset oldest, ILogger logger)
    {
        foreach (string file in Directory.EnumerateFiles(Location))
        {
            bool isLeftover = OwnFiles.IsOfCache(file) && (file.EndsWith(DurableFile.NewExtension, StringComparison.Ordinal)
                || file.EndsWith(PartFile.ConvertedExtension, StringComparison.Ordinal)
                || (file.EndsWith(PartFile.RecordExtension, StringComparison.Ordinal) && !File.Exists(file[..^RecordExtension.Length]))
                || (file.EndsWith(PartFile.Extension, StringComparison.Ordinal) && (!File.Exists(file + RecordExtension) || new DateTimeOffset(File.GetLastWriteTimeUtc(file)) < oldest))
                || (Path.GetExtension(file) == DiskExtension && Path.GetFileNameWithoutExtension(file) is var name && IsDigest(name) && !_images.ContainsKey(name)));
            if (isLeftover)
            {
                OwnFiles.Delete(file);
                Log.Deleted(logger, file);
            }
        }
    }

    public static bool IsDigest(string text) => text.Length == DigestDigits && text.All(char.IsAsciiHexDigitLower);

    private static partial class Log
    {
        [LoggerMessage(7201, LogLevel.Warning, "The cached image of {File} is deleted: {Cause}")]
        public static partial void Dropped(ILogger logger, string file, string cause);

        [LoggerMessage(7202, LogLevel.Information, "{File} was unfinished and is deleted")]
        public static partial void Deleted(ILogger logger, string file);
    }
}

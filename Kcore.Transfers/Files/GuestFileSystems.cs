using System.Collections.Immutable;
using System.Globalization;
using Kcore.Client;
using Kcore.Contracts;

namespace Kcore.Transfers.Files;

/// <summary>The file systems on the disks of a guest. All methods throw a <see cref="GuestFishException"/> if libguestfs fails.</summary>
internal sealed class GuestFileSystems(GuestFish shell, GuestDevices disks, ImmutableArray<GuestFileSystem> all)
{
    /// <summary>Each file of a list needs one request.</summary>
    public const int FilesMax = 2000;

    private const int NameBytesMax = 16 << 20;

    /// <summary>S_IFMT, S_IFREG, S_IFDIR and S_IFLNK of inode(7).</summary>
    private const long TypeMask = 0xf000, RegularType = 0x8000, DirectoryType = 0x4000, LinkType = 0xa000;

    /// <summary>The argument of the last successful <see cref="Mount"/>, with an empty text for null.</summary>
    private string? _mounted;

    /// <summary>The directories at which the last <see cref="Mount"/> has not mounted what the guest does.</summary>
    public ImmutableArray<UnmountedDirectory> Unmounted { get; private set; } = [];

    private string Listed => string.Join(", ", all.Select(f => $"{f.Device} ({f.Type})"));

    /// <summary>Starts the VM of libguestfs with the disks. This takes seconds, and the first time a minute.</summary>
    /// <param name="sockets">NBD servers.</param>
    public static GuestFileSystems Start(GuestFish shell, GuestDevices disks, IEnumerable<string> sockets, TimeSpan limit)
    {
        foreach (string socket in sockets)
        {
            shell.Run($"add-drive disk readonly:true format:raw protocol:nbd {GuestPath.Quoted($"server:unix:{socket}")}");
        }

        shell.Launch(limit);
        IEnumerable<GuestFileSystem> found = shell.Pairs("list-filesystems").Select(p => new GuestFileSystem(p.Key, p.Value));
        return new GuestFileSystems(shell, disks, [.. found.Where(f => f.Type is not ("swap" or "unknown"))]);
    }

    /// <summary>Makes one file system the top directory.</summary>
    /// <param name="device">Null arranges the file systems as the operating system on them does.</param>
    /// <exception cref="ProblemException">There is no such file system.</exception>
    public void Mount(string? device)
    {
        if (_mounted == (device ?? ""))
        {
            return;
        }

        (_mounted, Unmounted) = (null, []);
        shell.Run("umount-all");
        string? root = device is null ? shell.Run("inspect-os").FirstOrDefault() : null;
        if (root is null)
        {
            shell.Run($"mount-ro {GuestPath.Quoted(Find(device).Device)} /");
        }
        else
        {
            Unmounted = new GuestMounts(shell, disks, all).Mount(root);
        }

        _mounted = device ?? "";
    }

    /// <param name="path">From <see cref="GuestPath.Of"/>.</param>
    /// <param name="hasContent">False leaves the files of a directory out.</param>
    /// <exception cref="ProblemException">The path is in one of <see cref="Unmounted"/>.</exception>
    public GuestFileList List(string path, bool hasContent)
    {
        RefuseUnmounted(path);
        byte[] raw = GuestPath.BytesOf(path);
        string real = GuestPath.TextOf(shell.RealPath(raw));
        RefuseUnmounted(real);
        GuestFile entry = Describe(GuestPath.NameOf(path), shell.Pairs($"statns {GuestPath.Quoted(raw)}"));
        byte[][] names = hasContent && entry.Kind == GuestFile.Directory ? NamesIn(raw) : [];
        byte[] prefix = GuestPath.BytesOf(path.TrimEnd('/') + "/");
        IEnumerable<GuestFile> files =
            from name in names.OrderBy(GuestPath.TextOf, StringComparer.Ordinal).Take(FilesMax)
            select Describe(GuestPath.TextOf(name), TryStatusOf([.. prefix, .. name]));
        return new GuestFileList(path, entry, [.. files], Math.Max(0, names.Length - FilesMax), all)
        {
            Unmounted = [.. Unmounted.Where(directory => GuestPath.Contains(real, directory.Path))],
        };
    }

    /// <summary>Passes on the content of a file, or a tar archive with the content of a directory.</summary>
    public void Read(GuestFileList found, Action<Stream> read)
    {
        // tar-out would resolve an absolute link in the system of libguestfs, and return the files there.
        string real = GuestPath.Quoted(shell.RealPath(GuestPath.BytesOf(found.Path)));
        shell.Read($"{(found.Entry.Kind == GuestFile.Directory ? "tar-out" : "download")} {real} -", read);
    }

    private static GuestFile Describe(string name, (string Key, string Value)[] status)
    {
        long Number(string key) =>
            long.TryParse(Array.Find(status, p => p.Key == key).Value, CultureInfo.InvariantCulture, out long value) ? value : 0;

        string kind = (Number("st_mode") & TypeMask) switch
        {
            RegularType => GuestFile.Regular,
            DirectoryType => GuestFile.Directory,
            LinkType => GuestFile.Link,
            _ => GuestFile.Other,
        };
        long seconds = Number("st_mtime_sec");
        bool isTime = seconds > 0 && seconds <= DateTimeOffset.MaxValue.ToUnixTimeSeconds();
        return new GuestFile(
            name, kind, kind == GuestFile.Regular ? Number("st_size") : 0, isTime ? DateTimeOffset.FromUnixTimeSeconds(seconds) : null);
    }

    /// <summary>One damaged file must not hide the others.</summary>
    private (string Key, string Value)[] TryStatusOf(byte[] path)
    {
        try
        {
            return shell.Pairs($"lstatns {GuestPath.Quoted(path)}");
        }
        catch (GuestFishException)
        {
            return [];
        }
    }

    private byte[][] NamesIn(byte[] path)
    {
        byte[] buffer = shell.Bytes($"ls0 {GuestPath.Quoted(path)} -", NameBytesMax);
        List<byte[]> found = [];
        foreach (Range name in buffer.AsSpan().Split((byte)0))
        {
            // A name of Windows has up to 255 characters of three bytes.
            if (buffer.AsSpan(name).Length is > 0 and <= 765)
            {
                found.Add(buffer[name]);
            }
        }

        return [.. found];
    }

    private void RefuseUnmounted(string path)
    {
        UnmountedDirectory? above = Unmounted.FirstOrDefault(directory => GuestPath.Contains(directory.Path, path));
        if (above is not null)
        {
            throw new ProblemException(new Problem(
                ErrorCode.FailedPrecondition,
                $"{path} cannot be read, because {GuestPath.Describe(above)}",
                [$"--filesystem reads one of the file systems of the backup: {Listed}"],
                null));
        }
    }

    /// <param name="device">Null means the first one.</param>
    private GuestFileSystem Find(string? device) => all.FirstOrDefault(f => device is null || f.Device == device)
        ?? throw new ProblemException(new Problem(
            ErrorCode.NotFound,
            device is null ? "the backup has no file system that libguestfs can read" : $"the backup has no file system '{device}'",
            [all.IsEmpty
                ? "kctl restore disk --read-only lets a VM read the disk, for example an encrypted one"
                : $"it has {Listed}"],
            null));
}

using System.Collections.Immutable;
using System.Globalization;
using System.Text;
using Kcore.Client;
using Kcore.Contracts;

namespace Kcore.Transfers.Files;

/// <summary>The file systems on the disks of a guest. All methods throw a <see cref="GuestFishException"/> if libguestfs fails.</summary>
internal sealed class GuestFileSystems(GuestFish shell, ImmutableArray<GuestFileSystem> all)
{
    /// <summary>Each file of a list needs one request.</summary>
    public const int FilesMax = 2000;

    private const int NameBytesMax = 16 << 20;

    /// <summary>S_IFMT, S_IFREG, S_IFDIR and S_IFLNK of inode(7).</summary>
    private const long TypeMask = 0xf000, RegularType = 0x8000, DirectoryType = 0x4000, LinkType = 0xa000;

    /// <summary>The argument of the last successful <see cref="Mount"/>, with an empty text for null.</summary>
    private string? _mounted;

    /// <summary>Starts the VM of libguestfs with the disks. This takes seconds, and the first time a minute.</summary>
    /// <param name="sockets">NBD servers.</param>
    public static GuestFileSystems Start(GuestFish shell, IEnumerable<string> sockets, TimeSpan limit)
    {
        foreach (string socket in sockets)
        {
            shell.Run($"add-drive disk readonly:true format:raw protocol:nbd {GuestPath.Quoted($"server:unix:{socket}")}");
        }

        shell.Launch(limit);
        IEnumerable<GuestFileSystem> found = Pairs(shell.Run("list-filesystems")).Select(p => new GuestFileSystem(p.Key, p.Value));
        return new GuestFileSystems(shell, [.. found.Where(f => f.Type is not ("swap" or "unknown"))]);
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

        _mounted = null;
        shell.Run("umount-all");
        (string Key, string Value)[] mounts = device is null ? UsualMounts() : [("/", Find(device).Device)];
        foreach ((string point, string source) in mounts.OrderBy(mount => mount.Key.Length))
        {
            try
            {
                shell.Run($"mount-ro {GuestPath.Quoted(source)} {GuestPath.Quoted(point)}");
            }
            catch (GuestFishException) when (point != "/")
            {
                // The guest may also mount a disk that the backup leaves out.
            }
        }

        _mounted = device ?? "";
    }

    /// <param name="path">From <see cref="GuestPath.Of"/>.</param>
    /// <param name="hasContent">False leaves the files of a directory out.</param>
    public GuestFileList List(string path, bool hasContent)
    {
        GuestFile entry = Describe(GuestPath.NameOf(path), shell.Run($"statns {GuestPath.Quoted(path)}"));
        byte[][] names = hasContent && entry.Kind == GuestFile.Directory ? NamesIn(path) : [];
        byte[] prefix = Encoding.UTF8.GetBytes(path.TrimEnd('/') + "/");
        IEnumerable<GuestFile> files =
            from name in names.OrderBy(Encoding.UTF8.GetString, StringComparer.Ordinal).Take(FilesMax)
            select Describe(Encoding.UTF8.GetString(name), TryStatusOf([.. prefix, .. name]));
        return new GuestFileList(path, entry, [.. files], Math.Max(0, names.Length - FilesMax), all);
    }

    /// <summary>Passes on the content of a file, or a tar archive with the content of a directory.</summary>
    public void Read(GuestFileList found, Action<Stream> read) =>
        shell.Read($"{(found.Entry.Kind == GuestFile.Directory ? "tar-out" : "download")} {GuestPath.Quoted(found.Path)}", read);

    private static (string Key, string Value)[] Pairs(string[] lines) =>
        [.. from line in lines let parts = line.Split(": ", 2) where parts.Length == 2 select (parts[0], parts[1])];

    private static GuestFile Describe(string name, string[] status)
    {
        long Number(string key) =>
            long.TryParse(Array.Find(Pairs(status), p => p.Key == key).Value, CultureInfo.InvariantCulture, out long value) ? value : 0;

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
    private string[] TryStatusOf(byte[] path)
    {
        try
        {
            return shell.Run($"lstatns {GuestPath.Quoted(path)}");
        }
        catch (GuestFishException)
        {
            return [];
        }
    }

    private byte[][] NamesIn(string path)
    {
        byte[] buffer = new byte[NameBytesMax];
        int length = 0;
        shell.Read($"ls0 {GuestPath.Quoted(path)}", names => length = names.ReadAtLeast(buffer, buffer.Length, throwOnEndOfStream: false));
        List<byte[]> found = [];
        foreach (Range name in buffer.AsSpan(0, length).Split((byte)0))
        {
            // A name of Windows has up to 255 characters of three bytes.
            if (buffer.AsSpan(name).Length is > 0 and <= 765)
            {
                found.Add(buffer[name]);
            }
        }

        return [.. found];
    }

    private (string Key, string Value)[] UsualMounts()
    {
        string? root = shell.Run("inspect-os").FirstOrDefault();
        (string, string)[] ofSystem = root is null ? [] : Pairs(shell.Run($"inspect-get-mountpoints {GuestPath.Quoted(root)}"));
        return ofSystem.Length > 0 ? ofSystem : [("/", Find(device: null).Device)];
    }

    /// <param name="device">Null means the first one.</param>
    private GuestFileSystem Find(string? device) => all.FirstOrDefault(f => device is null || f.Device == device)
        ?? throw new ProblemException(new Problem(
            ErrorCode.NotFound,
            device is null ? "the backup has no file system that libguestfs can read" : $"the backup has no file system '{device}'",
            [all.IsEmpty
                ? "kctl restore disk --read-only lets a VM read the disk, for example an encrypted one"
                : $"it has {string.Join(", ", all.Select(f => $"{f.Device} ({f.Type})"))}"],
            null));
}

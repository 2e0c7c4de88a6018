using System.Globalization;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;
using Kcore.Transfers.Formats;

namespace Kcore.TestKit.Faults;

/// <summary>A small file system on a loop device, mounted over a directory of a node. Tests can fill it, slow it down, and make it hang.</summary>
public sealed class SmallDisk : IAsyncDisposable
{
    private const int Mebibytes = 96;

    // A setting of cgroup v1. It is the one of the root group, because the kernel itself writes the journal of the file system.
    private const string Throttle = "/sys/fs/cgroup/blkio/blkio.throttle.write_iops_device";

    private readonly string _place;
    private readonly string _device;
    private bool _isFrozen;
    private bool _isSlow;

    private SmallDisk(string place, string device)
    {
        _place = place;
        _device = device;
    }

    /// <summary>Why this machine's disks cannot be made slow, or null.</summary>
    public static string? NotSlowBecause => File.Exists(Throttle) ? null : $"{Throttle} does not exist";

    private string Filler => Path.Combine(_place, "filler");

    /// <summary>Creates and mounts the disk. Must be called before the node's daemon starts.</summary>
    /// <param name="directory">Null for the data directory.</param>
    public static async Task<SmallDisk> MountAsync(LanNode node, string? directory = null, int mebibytes = Mebibytes)
    {
        const UnixFileMode Owner = UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute;
        const UnixFileMode Others = UnixFileMode.GroupRead | UnixFileMode.GroupExecute | UnixFileMode.OtherRead | UnixFileMode.OtherExecute;

        // Hypervisors run as a user of their own and must reach their files.
        UnixFileMode mode = directory is null ? Owner : Owner | Others;
        string image = Path.Combine(node.Directory, "disk");
        string place = directory ?? node.DataDirectory;
        Directory.CreateDirectory(place, mode);
        await using (FileStream file = new(image, FileMode.Create))
        {
            file.SetLength(mebibytes * 1024L * 1024);
        }

        // Initialise the whole file system now, so that no kernel thread writes to it later. Unmounting also removes the loop device.
        await Command.OutputAsync("mkfs.ext4", "-q", "-m", "0", "-E", "lazy_itable_init=0,lazy_journal_init=0,root_owner=0:0", image);
        await Command.OutputAsync("mount", "-o", "loop", image, place);
        File.SetUnixFileMode(place, mode);
        string source = (await Command.OutputAsync("findmnt", "-n", "-o", "SOURCE", "--mountpoint", place)).Trim();
        string device = (await File.ReadAllTextAsync($"/sys/class/block/{Path.GetFileName(source)}/dev")).Trim();
        return new SmallDisk(place, device);
    }

    public void Fill() => Write(long.MaxValue);

    /// <summary>Fills the disk until only this much is free.</summary>
    public void FillUpTo(int freeMebibytes) => Write(new DriveInfo(_place).AvailableFreeSpace - (freeMebibytes * 1024L * 1024));

    /// <summary>Writes real data, because a file whose length is only set takes no space.</summary>
    private void Write(long bytes)
    {
        byte[] block = new byte[4096];
        using FileStream file = new(Filler, FileMode.Create, FileAccess.Write, FileShare.None, 1);
        try
        {
            for (; bytes > 0; bytes -= block.Length)
            {
                file.Write(block);
            }

            // Without a flush, the file system may not have allocated all the space yet.
            FileSync.Flush(file);
        }
        catch (IOException)
        {
            // The disk is full, as intended.
        }
    }

    public void Free() => File.Delete(Filler);

    /// <summary>Makes every write hang until <see cref="ThawAsync"/>. A process that waits for a write cannot be killed.</summary>
    public async Task FreezeAsync()
    {
        _isFrozen = true;
        await Command.OutputAsync("fsfreeze", "--freeze", _place);
    }

    public async Task ThawAsync()
    {
        await Command.OutputAsync("fsfreeze", "--unfreeze", _place);
        _isFrozen = false;
    }

    /// <summary>Limits the writes per second of the device. A durable write needs two or three of them. 0 removes the limit.</summary>
    public async Task LimitWritesAsync(int perSecond)
    {
        _isSlow = perSecond != 0;
        await File.WriteAllTextAsync(Throttle, string.Create(CultureInfo.InvariantCulture, $"{_device} {perSecond}\n"));
    }

    public async ValueTask DisposeAsync()
    {
        await WakeAsync();
        await Command.RunAsync("umount", ["-l", _place]);
    }

    /// <summary>Ends hanging and slow writes. Must be called before the daemon on this disk is ended.</summary>
    public async Task WakeAsync()
    {
        if (_isFrozen)
        {
            await ThawAsync();
        }

        if (_isSlow)
        {
            await LimitWritesAsync(0);
        }
    }
}

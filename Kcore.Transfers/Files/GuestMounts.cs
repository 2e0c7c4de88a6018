using System.Collections.Immutable;
using System.Text;
using Kcore.Contracts;

namespace Kcore.Transfers.Files;

/// <summary>
/// Arranges the file systems as the guest does. All methods throw a <see cref="GuestFishException"/> if libguestfs fails.
/// </summary>
internal sealed class GuestMounts(GuestFish shell, GuestDevices disks, ImmutableArray<GuestFileSystem> all)
{
    private const string Fstab = "/etc/fstab";
    private const int FstabBytesMax = 1 << 20;

    /// <summary>Mounts the file systems of an operating system.</summary>
    /// <param name="root">From the command <c>inspect-os</c>.</param>
    /// <returns>The directories whose files the backup does not show.</returns>
    public ImmutableArray<UnmountedDirectory> Mount(string root)
    {
        (string Point, string Device)[] inspected = shell.Pairs($"inspect-get-mountpoints {GuestPath.Quoted(root)}");
        shell.Run($"mount-ro {GuestPath.Quoted(root)} /");
        GuestDevices devices = disks with { Properties = [.. all.SelectMany(PropertiesOf)] };
        List<UnmountedDirectory> unmounted = [];
        foreach (FstabEntry entry in FstabEntry.BelowRoot(ReadFstab()))
        {
            string? guessed = GuestDevices.NamesDisk(entry.Source) ? null : Array.Find(inspected, m => m.Point == entry.Point).Device;
            string? device = devices.Find(entry.Source) ?? guessed;
            byte[] named = Encoding.UTF8.GetBytes(entry.Point), point = Try(() => shell.RealPath(named)) ?? named;
            string options = GuestPath.Quoted(string.Join(',', entry.Subvolume.Prepend("ro")));
            string[] Attempt(string source) => shell.Run($"mount-options {options} {GuestPath.Quoted(source)} {GuestPath.Quoted(point)}");
            if (device is null || Try(() => Attempt(device)) is null)
            {
                unmounted.Add(new UnmountedDirectory(GuestPath.TextOf(point), entry.Source));
            }
        }

        return [.. unmounted];
    }

    private static T? Try<T>(Func<T> command)
        where T : class
    {
        try
        {
            return command();
        }
        catch (GuestFishException)
        {
            return null;
        }
    }

    /// <summary>A subvolume of btrfs is no device, and has no properties.</summary>
    private IEnumerable<(string Device, string Key, string Value)> PropertiesOf(GuestFileSystem system) =>
        from pair in Try(() => shell.Pairs($"blkid {GuestPath.Quoted(system.Device)}")) ?? []
        select (system.Device, pair.Key, pair.Value);

    /// <summary>Windows has no such file.</summary>
    private string ReadFstab()
    {
        if (shell.Run($"is-file {Fstab} followsymlinks:true") is not ["true"])
        {
            return "";
        }

        return Encoding.UTF8.GetString(shell.Bytes($"download {Fstab} -", FstabBytesMax));
    }
}

using System.Globalization;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Monitors;

namespace Kcore.Daemon.Vms.Running;

/// <summary>
/// Names the content of a disk while its VM is off, by the size of the file and the time of its last write. An unchanged disk is not copied again, and
/// after the next start only the changes are.
/// </summary>
internal static class DiskStamp
{
    private const string Prefix = "file:";
    private const char Inexact = '~';

    /// <param name="isExact">False after a hypervisor was killed. The writes that it had not completed may be on one of the nodes only.</param>
    /// <exception cref="IOException">The file is missing.</exception>
    public static string Of(string path, bool isExact = true) =>
        string.Create(CultureInfo.InvariantCulture, $"{Prefix}{Host.Files.LengthOf(path)}:{Host.Files.LastWriteOf(path).Ticks}") + (isExact ? "" : Inexact);

    /// <summary>Returns the stamps of disks by their names.</summary>
    public static SortedDictionary<string, string> Of(IEnumerable<Disk> disks, bool isExact = true) =>
        new(disks.ToDictionary(d => d.Name, d => Of(d.Path, isExact), StringComparer.Ordinal), StringComparer.Ordinal);

    /// <summary>Whether a base in a label is a stamp, and not the name of a bitmap in QEMU.</summary>
    public static bool Is(string name) => name.StartsWith(Prefix, StringComparison.Ordinal);

    /// <summary>Whether a base in a label is the stamp of a guest that has ended in order.</summary>
    public static bool IsExact(string? name) => name is not null && Is(name) && !name.EndsWith(Inexact);

    /// <summary>Whether a bitmap has all changes since the start of its guest.</summary>
    public static bool IsSinceStart(string bitmap) => bitmap.StartsWith(BitmapOf(Prefix), StringComparison.Ordinal);

    /// <summary>Whether two stamps name the same state of a file, exactly or not.</summary>
    public static bool IsSameFile(string? one, string? other) => one is not null && one.TrimEnd(Inexact) == other?.TrimEnd(Inexact);

    /// <summary>Whether a file has only grown between two exact stamps. Such a file keeps its time.</summary>
    public static bool HasOnlyGrown(string? before, string after) =>
        IsExact(before) && before!.Split(':') is [_, var was, var time] && after.Split(':') is [_, var bytes, var same] && time == same
        && long.TryParse(was, out long less) && long.TryParse(bytes, out long more) && less < more;

    /// <summary>Whether the stamps of all these disks name the same states as the known ones.</summary>
    public static bool AreSameFiles(IReadOnlyDictionary<string, string> stamps, IReadOnlyDictionary<string, string> known) =>
        stamps.All(s => IsSameFile(s.Value, known.GetValueOrDefault(s.Key)));

    /// <summary>Gives a file the stamp of another one that has the same content.</summary>
    /// <exception cref="InvalidDataException">The text is not an exact stamp.</exception>
    public static void Give(string path, string stamp) => SnapshotFiles.Date(
        path,
        long.TryParse(stamp.Split(':')[^1], NumberStyles.None, CultureInfo.InvariantCulture, out long ticks) && ticks <= DateTime.MaxValue.Ticks
            ? new DateTimeOffset(ticks, TimeSpan.Zero)
            : throw new InvalidDataException($"'{stamp}' does not name the state of a file"));

    /// <summary>Returns the name of the bitmap in QEMU that has all changes since a stamp. There is none for a stamp that is not exact.</summary>
    public static string BitmapOf(string stamp) => DirtyBitmaps.Mirrored + stamp;

    /// <summary>
    /// Lets QEMU track the changes since the present stamps, and makes these void. Call this before a guest that was started paused runs for the first
    /// time.
    /// </summary>
    /// <exception cref="IOException">The guest must not run yet. The call can be repeated.</exception>
    public static async Task BeginAsync(QmpMonitor guest, IEnumerable<Disk> disks, DateTimeOffset now, CancellationToken token)
    {
        HashSet<string> plugged = [.. await GuestDevices.ListAsync(guest, token)];
        foreach (Disk disk in disks.Where(d => (d.IsBoot || plugged.Contains(d.Node)) && Host.Files.Exists(d.Path)))
        {
            var bitmaps = new DirtyBitmaps(guest, disk.Node);
            string bitmap = BitmapOf(Of(disk.Path));
            if ((await bitmaps.AllAsync(token)).All(m => m.Name != bitmap))
            {
                await bitmaps.AddAsync(bitmap, DirtyBitmaps.MirrorBlockBytes, isRecording: true, token);
            }

            // The flushes of the guest do not include the time of the file. After a power cut, a changed disk could otherwise have its old stamp.
            SnapshotFiles.Date(disk.Path, now);
        }
    }
}

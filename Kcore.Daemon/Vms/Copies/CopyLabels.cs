using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Running;

namespace Kcore.Daemon.Vms.Copies;

/// <summary>How the label of a copy changes while one of its disks is updated. Pure.</summary>
internal static class CopyLabels
{
    /// <summary>Before the first write. A dirty bitmap stays true while the copy is written, because it is never reset. A stamp does not.</summary>
    public static DiskLabel Outdated(DiskLabel label, string disk) => label with
    {
        Role = DiskRole.OutdatedCopy,
        Bases = new((label.Bases ?? []).Where(b => b.Key != disk || !DiskStamp.Is(b.Value)).ToDictionary(StringComparer.Ordinal), StringComparer.Ordinal),
    };

    /// <summary>After a flush.</summary>
    public static DiskLabel Flushed(DiskLabel label, string disk, string state) =>
        label with { Bases = new(label.Bases ?? [], StringComparer.Ordinal) { [disk] = state } };
}

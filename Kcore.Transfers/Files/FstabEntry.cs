using System.Collections.Immutable;

namespace Kcore.Transfers.Files;

/// <summary>A line of a guest's <c>/etc/fstab</c> (fstab(5)). Pure.</summary>
internal sealed record FstabEntry(string Source, string Point, string Type, ImmutableArray<string> Options)
{
    /// <summary>Their files end with the guest, so no backup lacks them.</summary>
    private static readonly ImmutableArray<string> _volatileTypes =
        ["swap", "proc", "sysfs", "devpts", "devtmpfs", "tmpfs", "ramfs", "hugetlbfs", "cgroup", "cgroup2", "debugfs", "mqueue"];

    /// <summary>The options that choose what a mount shows.</summary>
    public IEnumerable<string> Subvolume => Options.Where(option => option.Split('=')[0] is "subvol" or "subvolid");

    /// <summary>
    /// Returns the file systems with lasting files that the guest mounts by itself below its root, the outer ones first.
    /// </summary>
    public static FstabEntry[] BelowRoot(string text) =>
    [
        .. from line in text.Split('\n')
           let fields = line.Split([' ', '\t', '\r'], StringSplitOptions.RemoveEmptyEntries).Select(Unescaped).ToArray()
           where fields is [[not '#', ..], ['/', ..], ..]
           let options = (fields.ElementAtOrDefault(3) ?? "").Split(',')
           let entry = new FstabEntry(fields[0], fields[1].TrimEnd('/'), fields.ElementAtOrDefault(2) ?? "auto", [.. options])
           where entry.Point.Length > 0 && !_volatileTypes.Contains(entry.Type)
           where !options.Contains("noauto") || options.Contains("x-systemd.automount")
           orderby entry.Point.Length
           select entry,
    ];

    private static string Unescaped(string field) => field
        .Replace(@"\040", " ", StringComparison.Ordinal)
        .Replace(@"\011", "\t", StringComparison.Ordinal)
        .Replace(@"\134", @"\", StringComparison.Ordinal);
}

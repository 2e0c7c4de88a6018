using System.Collections.Immutable;
using Kcore.Contracts;

namespace Kcore.Ctl.Output;

internal static class DiskText
{
    /// <summary>Returns the name of a kept disk, and VM/DISK for that of a VM.</summary>
    public static string NameOf(DiskInfo disk) => disk.Vm is null ? disk.Name : $"{disk.Vm}/{disk.Name}";

    public static void WriteAttached(TextWriter output, DiskInfo disk)
    {
        output.WriteLine(Printable.Of($"attached disk '{disk.Name}' {(disk.ReadOnly == true ? "read-only " : "")}to VM '{disk.Vm}' on node {disk.Node}"));
        new Labels("  ").Add("Size", FactsOf(disk)).Add("Linux", $"/dev/disk/by-id/virtio-{disk.Name}").Write(output);
    }

    public static void WriteDetached(TextWriter output, DiskInfo disk) => output.WriteLine(Printable.Of(
        disk.State == "Released" ? $"detached disk '{disk.Name}', which was read in a backup"
        : disk.State == "Lost" ? $"detached disk '{disk.Name}', whose file is missing on node {disk.Node}"
        : disk.Vm is null ? $"detached a disk, which is kept as '{disk.Name}' on node {disk.Node}"
        : $"disk '{disk.Name}' will be detached from VM '{disk.Vm}' on node {disk.Node}"));

    public static void WriteChanged(TextWriter output, DiskInfo disk) =>
        output.WriteLine(Printable.Of($"updated disk '{disk.Name}' of VM '{disk.Vm}' on node {disk.Node} ({FactsOf(disk)})"));

    public static void WriteMoved(TextWriter output, DiskInfo disk) => output.WriteLine(
        Printable.Of($"disk '{disk.Name}' of VM '{disk.Vm}' is in storage {disk.StorageName ?? StorageUsage.Default} on node {disk.Node}"));

    /// <summary>No backup has a read-only disk, which comes from one.</summary>
    private static string FactsOf(DiskInfo disk) =>
        ByteSize.Text(disk.SizeBytes) + (disk is { Backup: false, ReadOnly: not true } ? ", left out of backups and snapshots" : "");

    private static string StateOf(TextWriter output, DiskInfo disk)
    {
        string state = output is TerminalWriter && disk.State == "Kept" ? "Detached" : disk.State;
        return disk switch
        {
            { State: "Kept", Reason: { } reason } => $"{state}, {reason}",
            { ReadOnly: true } => $"{state}, read-only",
            { Backup: false } => $"{state}, no backup",
            _ => state,
        };
    }

    /// <summary>Returns what is not done yet, or null.</summary>
    public static string? Remark(DiskInfo disk) => disk switch
    {
        { State: "Waiting" } => $"VM '{disk.Vm}' gets disk '{disk.Name}' at its next start: kctl restart vm {disk.Vm} ({disk.Reason})",
        { State: "Detaching" } => $"VM '{disk.Vm}' still has disk '{disk.Name}': {disk.Reason ?? "the guest has not released it yet"}. At the latest, it loses the disk when it stops",
        { Reason: { } reason } => reason,
        _ => null,
    };

    public static void WriteList(TextWriter output, ImmutableArray<DiskInfo> disks, bool isWide)
    {
        if (disks.IsEmpty)
        {
            output.WriteLine("There are no disks.");
            return;
        }

        Table.Write(
            output,
            [new("VM"), new("DISK"), new("SIZE", Right: true), new("USED", Right: true), new("STATE"), new("STORAGE"), new("NODE"), .. isWide ? [new("PATH")] : Array.Empty<Column>()],
            disks.Select(d => ImmutableArray.Create(
                [d.Vm ?? "", d.Name, ByteSize.Text(d.SizeBytes), ByteSize.Text(d.UsedBytes), StateOf(output, d), d.StorageName ?? "",
                 d.Node, .. isWide ? [d.Path] : Array.Empty<string>()])));
    }
}

using System.Collections.Immutable;
using Kcore.Contracts;

namespace Kcore.Ctl.Output;

internal static class SnapshotText
{
    /// <summary>Returns the name by which commands accept a snapshot.</summary>
    public static string NameOf(SnapshotInfo snapshot) => $"{snapshot.Vm}/{snapshot.Name}";

    public static void WriteCreated(TextWriter output, SnapshotInfo snapshot)
    {
        string state = snapshot.Consistency == DiskConsistency.Crash ? " (as after a power cut: no guest agent has frozen the files)" : "";
        output.WriteLine(Printable.Of(
            $"created Snapshot '{NameOf(snapshot)}' on node {snapshot.Node}{Omissions.Clause(snapshot.OmittedDisks)}{state}"));
    }

    public static void WriteList(TextWriter output, ImmutableArray<SnapshotInfo> snapshots, TimeText times)
    {
        if (snapshots.IsEmpty)
        {
            output.WriteLine("There are no snapshots. Make one: kctl snapshot vm NAME");
            return;
        }

        Table.Write(
            output,
            [new("VM"), new("SNAPSHOT"), new(times.IsExact ? "CREATED" : "AGE"), new("DISK"), new("USED"), new("NODE")],
            snapshots.Select(s => ImmutableArray.Create(s.Vm, s.Name, times.Of(s.CreatedAt), ByteSize.Text(s.DiskBytes), ByteSize.Text(s.UsedBytes), s.Node)));
    }
}

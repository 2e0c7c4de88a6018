using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Vms.Records;

namespace Kcore.Daemon.Vms.Disks;

/// <summary>
/// Decides what a roll back does with the data disks of a VM. Only disks that have been attached since the snapshot was made get its content. A disk that has the name of
/// another one by now becomes a kept disk, and disks that the snapshot lacks stay as they are. Pure.
/// </summary>
/// <param name="Replaced">The present disks whose content becomes part of the snapshot with the disks as they were before.</param>
/// <param name="Next">The disks of the snapshot. <see cref="VmDisk.KeptAs"/> is set for those that the VM does not get.</param>
/// <param name="Warnings">What a user may not expect.</param>
internal sealed record RollbackDisks(ImmutableArray<VmDisk> Replaced, ImmutableArray<VmDisk> Next, ImmutableArray<string> Warnings)
{
    /// <param name="snapshot">The data disks of the snapshot.</param>
    /// <param name="keptName">Returns the name that a disk gets if it is kept.</param>
    /// <param name="hasFile">An omitted disk stays as it is, unless its file is lost.</param>
    public static RollbackDisks Of(VmRecord vm, ImmutableArray<VmDisk> snapshot, Func<VmDisk, string> keptName, Func<VmDisk, bool> hasFile)
    {
        var replaced = ImmutableArray.CreateBuilder<VmDisk>();
        var next = ImmutableArray.CreateBuilder<VmDisk>();
        var warnings = ImmutableArray.CreateBuilder<string>();
        Queue<int> ports = new(vm.FreePorts);
        VmDisk[] spared = [.. vm.Disks.Where(d => d.IsOmitted && !d.IsLeaving && snapshot.Any(d.IsSameAs) && hasFile(d))];
        warnings.AddRange(spared.Select(d => $"disk '{d.Name}' has --backup=false, and stays as it is"));
        foreach (VmDisk disk in snapshot.Where(disk => !spared.Any(disk.IsSameAs)))
        {
            VmDisk? present = vm.Disks.FirstOrDefault(d => d.Name == disk.Name);
            if (present is { IsLeaving: false } && present.IsSameAs(disk))
            {
                replaced.Add(present);
                next.Add(present with { Bytes = disk.Bytes });
                warnings.AddRange(Shrinking(disk.Name, present.Bytes, disk.Bytes));
            }
            else if (present is null && VmDisk.IsPossible(vm) && ports.TryDequeue(out int port))
            {
                next.Add(disk with { Port = port });
                warnings.Add($"disk '{disk.Name}', which was detached after the snapshot, is attached again with its content of that time");
            }
            else
            {
                string kept = keptName(disk), reason = present is null ? "the VM can have no more disks" : "the VM has another disk of this name";
                next.Add(disk with { KeptAs = kept });
                warnings.Add($"disk '{disk.Name}' of the snapshot is kept as '{kept}', because {reason} (kctl get disks)");
            }
        }

        IEnumerable<VmDisk> untouched = vm.Disks.Except(replaced).Except(spared).Where(d => !d.IsLeaving);
        warnings.AddRange(untouched.Select(d => $"disk '{d.Name}' is not in the snapshot, and stays as it is"));
        return new RollbackDisks(replaced.ToImmutable(), next.ToImmutable(), warnings.ToImmutable());
    }

    /// <summary>Returns a warning if a disk was enlarged after the snapshot.</summary>
    public static ImmutableArray<string> Shrinking(string disk, long present, long earlier) =>
        earlier < present ? [$"disk '{disk}' has {ByteSize.Text(earlier)} again instead of {ByteSize.Text(present)}"] : [];

    /// <summary>Returns the data disks of the VM after the roll back. Idempotent.</summary>
    public static ImmutableArray<VmDisk> After(ImmutableArray<VmDisk> present, IReadOnlyCollection<VmDisk> next)
    {
        VmDisk[] got = [.. next.Where(n => !n.IsLeaving)];
        return got.Length == 0 ? present : [.. present.Where(d => got.All(g => g.Name != d.Name)), .. got];
    }
}

using System.Collections;

namespace Kcore.Daemon.Vms.Disks;

/// <summary>All disks of a VM, a snapshot or a restore. The boot disk is the first one.</summary>
internal sealed class DiskSet(params IEnumerable<Disk> disks) : IReadOnlyList<Disk>
{
    private readonly Disk[] _disks = [.. disks];

    public int Count => _disks.Length;

    public Disk Boot => _disks[0];

    public IEnumerable<Disk> Data => _disks.Skip(1);

    /// <summary>The order of transfers and commits: the boot disk under its final name means that the set is complete.</summary>
    public IEnumerable<Disk> BootLast => Data.Append(Boot);

    /// <summary>The set without the disks that are being detached.</summary>
    public DiskSet Attached => new(_disks.Where(d => !d.Spec.IsLeaving));

    /// <summary>The set without the disks whose storage this node lacks.</summary>
    public DiskSet Reachable => new(_disks.Where(d => d.Path.Length > 0));

    public Disk this[int index] => _disks[index];

    public IEnumerator<Disk> GetEnumerator() => _disks.AsEnumerable().GetEnumerator();

    IEnumerator IEnumerable.GetEnumerator() => GetEnumerator();
}

using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Transfers.Store;

namespace Kcore.Transfers.Restores;

/// <summary>The latest backup in a folder.</summary>
/// <param name="Rank">Orders the backups of all folders by their age. The newest one has the highest number.</param>
internal sealed record LatestBackup(string Folder, string File, DateTimeOffset Time, int Rank, BackupRecord Record)
{
    public VmIdentity Identity => new(Record.Name ?? Folder, Record.Instance);
}

/// <param name="Name">The last name of the machine. It can be newer than its backup.</param>
/// <param name="MayBeDeleted">Whether the backups suggest that the machine was deleted, but do not prove it.</param>
internal sealed record LastVm(string Name, LatestBackup Backup, bool MayBeDeleted);

/// <summary>The VMs that existed when the newest backup of a directory was made. Each backup lists the VMs of its cluster. Pure.</summary>
/// <param name="Vms">Ordered by name.</param>
/// <param name="Deleted">The backups of machines that no longer existed, or whose name another one had.</param>
/// <param name="WithoutBackup">The names of VMs that existed, and have no backup here.</param>
/// <param name="Newest">Has the networks, groups and schedules. Null if all descriptions are damaged.</param>
internal sealed record LastState(ImmutableArray<LastVm> Vms, ImmutableArray<LatestBackup> Deleted, ImmutableArray<string> WithoutBackup, LatestBackup? Newest)
{
    /// <summary>A weekly backup is never older.</summary>
    private static readonly TimeSpan Stale = TimeSpan.FromDays(8);

    /// <summary>VMs that still existed, but whose name a VM of another cluster gets: of the present cluster, or else the newest.</summary>
    public ImmutableArray<LastVm> Namesakes { get; private init; } = [];

    /// <param name="cluster">The id of the cluster that gets the VMs.</param>
    /// <param name="present">The VMs that it has. The cluster knows their names better than any backup.</param>
    public static LastState Of(IEnumerable<LatestBackup> folders, string? cluster, params VmIdentity[] present)
    {
        // Older versions began a new folder after a rename.
        LatestBackup[] machines = [.. folders.OrderByDescending(b => b.Rank).DistinctBy(b => b.Record.Instance ?? $"/{b.Folder}")];
        LatestBackup[] lists = [.. machines.Where(b => b.Record.ClusterVms is not null).DistinctBy(b => b.Record.Cluster)];
        LatestBackup? newest = Array.Find(machines, b => b.Record.Consistency is not null);
        IEnumerable<LastVm> known =
            from machine in machines
            join vm in present on machine.Record.Instance equals vm.Instance
            select new LastVm(vm.Name, machine, false);
        LastVm[] living =
            [.. known.UnionBy(machines.Select(Last).OfType<LastVm>().OrderBy(vm => vm.Backup.Record.Cluster != cluster), vm => vm.Backup)];
        IEnumerable<VmIdentity> others = (newest?.Record.ClusterVms ?? []).Where(vm => !known.Any(k => vm.IsSameAs(k.Backup.Identity)));
        LastVm[] vms = [.. living.DistinctBy(vm => vm.Name.ToUpperInvariant()).OrderBy(vm => vm.Name, StringComparer.Ordinal)];
        LastVm[] namesakes = [.. living.Except(vms).Where(vm => vm.Backup.Record is { ClusterVms: not null } r && r.Cluster != cluster)];
        return new LastState(
            [.. vms],
            [.. machines.Except(vms.Concat(namesakes).Select(vm => vm.Backup)).OrderBy(b => b.Folder, StringComparer.Ordinal)],
            [.. others.Select(vm => vm.Name).Except(vms.Select(vm => vm.Name), StringComparer.Ordinal)],
            newest)
        {
            Namesakes = [.. namesakes],
        };

        LastVm? Last(LatestBackup machine) => Array.Find(lists, list => list.Rank > machine.Rank && Decides(list, machine)) is not { } later
            ? new LastVm(machine.Identity.Name, machine, machine.Record.ClusterVms is null && newest?.Time - machine.Time > Stale)
            : later.Record.ClusterVms!.Value.FirstOrDefault(machine.Identity.IsSameAs) is { } listed ? new LastVm(listed.Name, machine, false)
            : MayBeNewer(machine, later) ? new LastVm(machine.Identity.Name, machine, MayBeDeleted: true)
            : null;

        // A cluster that has restored some VMs of another one is its successor. The present cluster is none yet, because it may be about to restore the rest.
        bool Decides(LatestBackup list, LatestBackup machine) => machine.Record.Cluster is null || machine.Record.Cluster == list.Record.Cluster
            || (list.Record.Cluster != cluster && Array.Find(lists, own => own.Record.Cluster == machine.Record.Cluster) is { } earlier
                && InstancesOf(earlier).Intersect(InstancesOf(list), StringComparer.Ordinal).Any());
    }

    /// <summary>If a wrong clock has ranked a backup too low, its machine may have been created after the list that lacks it.</summary>
    private static bool MayBeNewer(LatestBackup machine, LatestBackup list) =>
        ClockSkew.IsFuture(BackupFolder.TimeOf(machine.File), list.Time)
        && !list.Record.ClusterVms!.Value.Any(vm => vm.Name == machine.Identity.Name);

    private static IEnumerable<string> InstancesOf(LatestBackup list) => (list.Record.ClusterVms ?? []).Select(vm => vm.Instance).OfType<string>();
}

using Kcore.Contracts;
using Kcore.Daemon.Findings;

namespace Kcore.Daemon.Vms.Schedules;

/// <summary>Finds backups that are not where their schedule says. Pure.</summary>
internal static class PlaceFindings
{
    /// <summary>An NFS client caches directories for a minute, and a node reads again after another one.</summary>
    private static readonly TimeSpan Caching = TimeSpan.FromMinutes(10);

    public static IEnumerable<Finding> Of(ScheduleState state, DateTimeOffset now)
    {
        (string name, string? to) = (state.Schedule.Name, state.Schedule.Spec.To);
        if (state.Vms.Select(vm => Directories(state, vm, now)).FirstOrDefault(found => found.Length > 1) is [var best, .. var others])
        {
            string rest = string.Join(", ", others.SelectMany(nodes => nodes).Order(StringComparer.Ordinal));
            yield return FindingKinds.BackupsUnshared.For(
                name,
                $"schedule '{name}': the backups in {to} on {string.Join(", ", best)} cannot be seen on {rest}",
                Remedy.Run($"kctl set schedule {name} --node {string.Join(" --node ", best)}"))
                .WithAdvice("mount the same share on all its nodes, or name only those that have it");
        }

        if (state.HasNode && state.Vms.Where(vm => vm is { Exists: true, Reach.Unreachable: not null }).ToArray() is [var first, ..] lost)
        {
            string more = lost.Length == 1 ? "" : $" and {lost.Length - 1} more";
            yield return FindingKinds.BackupsUnreachable.For(
                name,
                $"schedule '{name}': no live node finds the latest backup of VM '{first.Vm}'{more} in {to}; "
                    + $"node {first.Reach.Unreachable!.Node} has made it",
                Remedy.ShowSchedule(name)).WithGuests(first.Vm) with
            {
                Vms = [.. lost.Select(vm => vm.Vm)],
            };
        }
    }

    /// <summary>Groups the nodes by directory, the best one first. A copy of a directory has its id, but lacks later backups.</summary>
    private static string[][] Directories(ScheduleState state, VmBackupState vm, DateTimeOffset now) =>
    [
        .. from node in state.Schedule.Nodes
           from reader in vm.Reach.Readers
           where reader.Node == node && reader.Sight is not null
           let lags = reader.Latest?.Made != vm.Reach.Latest?.Made && now - vm.Reach.Latest?.Made > Caching
           group reader by (reader.Sight!.Directory, lags) into same
           orderby same.Max(reader => ClockSkew.Rank(reader.Latest?.Made, now)) descending, same.Key.Directory is null
           select same.Select(reader => reader.Node).ToArray(),
    ];
}

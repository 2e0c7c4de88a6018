using System.Collections.Concurrent;
using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Validation;
using Kcore.Daemon.Tasks;
using Kcore.Transfers.Restores;
using Kcore.Transfers.Store;

namespace Kcore.Daemon.Vms.Schedules;

/// <summary>Reads the directories of schedules on this node, and publishes what they have (<see cref="BackupSight"/>).</summary>
internal sealed class BackupSurveys(
    LocalNode self, CatalogHub catalog, BackupSchedules schedules, TransferWorkers workers, TimeProvider time)
{
    /// <summary>For a node that misses a backup. There are no other periodic surveys, because each would wake a NAS.</summary>
    private static readonly TimeSpan InDoubt = TimeSpan.FromMinutes(1);

    private readonly ConcurrentDictionary<string, Occasion> _last = new(StringComparer.Ordinal);

    /// <summary>A survey follows each run, each change of the schedule, and the end or the return of any node.</summary>
    public bool IsDue(ScheduleState state, CatalogSnapshot now)
    {
        HashSet<string> live = BackupSchedules.Live(now);
        if (!BackupReach.NodesOf(state.Schedule, live).Contains(self.Name) && !state.Vms.Any(vm => OwnOf(vm) is not null))
        {
            return false;
        }

        Occasion present = OccasionOf(state, now);
        if (!_last.TryGetValue(state.Schedule.Name, out Occasion? last) || last.Cluster != present.Cluster)
        {
            return true;
        }

        return !state.Vms.Any(vm => vm.Node is not null)
            && (last.Backups != present.Backups || (state.Vms.Any(IsInDoubt) && time.GetElapsedTime(last.Begun) >= InDoubt));
    }

    public async Task RunAsync(string name, CancellationToken token)
    {
        CatalogSnapshot now = catalog.Current.Current;
        if (StateOf(name, now) is not { } before)
        {
            return;
        }

        Occasion occasion = OccasionOf(before, now);
        Survey? found = await ReadAsync(before, token);
        now = catalog.Current.Current;
        if (found is not null && StateOf(name, now) is { } state && state.Schedule.Place == before.Schedule.Place)
        {
            await PublishAsync(before, state, found, now, token);
        }

        _last[name] = occasion;
        foreach (string deleted in _last.Keys.Where(known => BackupSchedule.Find(catalog.Current.Current.View, known) is null))
        {
            _last.TryRemove(deleted, out _);
        }
    }

    /// <summary>Returns the folders by the present names of their VMs. A deleted VM whose name is taken gets a longer one.</summary>
    private static Dictionary<string, SurveyedVm> ByName(ImmutableArray<SurveyedVm> folders, Machines machines) => (
        from vm in folders
        let name = machines.NameOf(vm.Vm.Name, vm.Vm.Instance) ?? BackupDirectory.Aside(vm.Vm)
        where ObjectName.IsValid(BackupDirectory.VmOf(name))
        orderby vm.Latest descending
        select vm with { Vm = vm.Vm with { Name = name } })
        .DistinctBy(vm => vm.Vm.Name)
        .ToDictionary(vm => vm.Vm.Name, StringComparer.Ordinal);

    /// <param name="before">The state when the survey began.</param>
    private Task PublishAsync(ScheduleState before, ScheduleState state, Survey found, CatalogSnapshot now, CancellationToken token)
    {
        (BackupSchedule schedule, var machines) = (state.Schedule, new Machines(now.View));
        Dictionary<string, SurveyedVm> folders = ByName(found.Vms, machines);
        var revisions = before.Vms.ToDictionary(vm => vm.Vm, vm => vm.Reach.Revision, StringComparer.Ordinal);

        // No node knows of these backups. Their node was removed, or belonged to another cluster.
        HashSet<string> unknown = [.. folders.Keys.Where(name => schedule.Covers(BackupDirectory.VmOf(name)))];
        unknown.ExceptWith(state.Vms.Concat(before.Vms).Where(vm => vm.Latest is not null || vm.Node is not null).Select(vm => vm.Vm));

        // The fact with the latest backup of a renamed VM has the old name, which a new VM may have now.
        IEnumerable<string> taken = schedules.Own(now)
            .Where(f => f.Schedule == schedule.Name && f.Made is not null && (machines.NameOf(f.Vm, f.Instance) ?? f.Vm) != f.Vm)
            .Select(f => f.Vm);
        IEnumerable<VmIdentity> vms = state.Vms.Where(vm => vm.Exists || vm.Latest is not null)
            .Select(vm => new VmIdentity(vm.Vm, vm.Instance))
            .Concat(unknown.Select(vm => folders[vm].Vm))
            .ExceptBy(taken, vm => vm.Name, StringComparer.Ordinal);
        return schedules.UpdateAsync(schedule.Name, vms, Change, token);

        BackupFact Change(BackupFact fact)
        {
            var sight = new BackupSight(schedule.Place, revisions.GetValueOrDefault(fact.Vm))
            {
                Directory = found.Directory,
                FreeBytes = found.FreeBytes is null ? 0 : Math.Max(1, found.FreeBytes.Value),
            };
            if (!folders.TryGetValue(fact.Vm, out SurveyedVm? vm))
            {
                // A deleted VM is listed until its folder is gone.
                bool isGone = found.Directory is not null && machines.Find(fact.Vm) is null;
                return fact with { Sight = sight, Made = isGone ? null : fact.Made };
            }

            sight = sight with { Latest = vm.Latest, Bytes = vm.Bytes, Count = vm.Backups, TotalBytes = vm.TotalBytes };
            return fact.Made is null && unknown.Contains(fact.Vm)
                ? fact with { Sight = sight, Made = vm.Latest, Bytes = vm.Bytes, Count = vm.Backups, TotalBytes = vm.TotalBytes }
                : fact with { Sight = sight };
        }
    }

    /// <summary>Returns null if the last result stays. A server that does not answer says nothing about its backups.</summary>
    private async Task<Survey?> ReadAsync(ScheduleState state, CancellationToken token)
    {
        BackupSchedule schedule = state.Schedule;
        try
        {
            var job = new SurveyJob(schedule.Spec.To!) { Marks = schedule.Nodes.Contains(self.Name) };
            return (await workers.RunAsync(new WorkerOrder { Survey = job }, JobGrant.OfDaemon, task: null, token)).Survey!;
        }
        catch (RefusedException e)
        {
            // The next backup or restore reports the cause.
            bool hasResult = state.Vms.Any(vm => OwnOf(vm)?.Sight is not null);
            return hasResult && e.Problem.Code == ErrorCode.Unavailable ? null : new Survey(null, []);
        }
    }

    private ScheduleState? StateOf(string name, CatalogSnapshot now) =>
        schedules.StatesOf(now).FirstOrDefault(state => state.Schedule.Name == name);

    private BackupReader? OwnOf(VmBackupState vm) => vm.Reach.Readers.FirstOrDefault(reader => reader.Node == self.Name);

    private bool IsInDoubt(VmBackupState vm) => vm.Exists && OwnOf(vm) is { Sight: { } sight } own
        && (own.Latest?.Made != (vm.Reach.Unreachable ?? vm.Reach.Latest)?.Made
            || vm.Reach.Readers.Any(other => other.Sight?.Directory is { } id && id != sight.Directory));

    private Occasion OccasionOf(ScheduleState state, CatalogSnapshot now) => new(
        (state.Schedule.Since, BackupSchedules.Live(now).Count, now.View.Removals.Count),
        (state.Vms.Aggregate(0UL, (sum, vm) => sum + vm.Reach.Revision), state.Vms.Any(vm => vm.Exists)),
        time.GetTimestamp());

    /// <summary>What was known when a survey began. The facts of a removed node have gone with it.</summary>
    private sealed record Occasion(
        (DateTimeOffset Since, int Live, int Removed) Cluster, (ulong Revision, bool HasVms) Backups, long Begun);
}

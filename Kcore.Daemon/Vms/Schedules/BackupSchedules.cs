using System.Collections.Immutable;
using System.Globalization;
using System.Text;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Validation;
using Kcore.Daemon.Cluster.Founding;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Storage.Events;
using Kcore.Gossip;

namespace Kcore.Daemon.Vms.Schedules;

/// <summary>The schedules of the cluster. Each change is a fact of this node, so it needs no quorum.</summary>
internal sealed class BackupSchedules(LocalNode self, ClusterLoop cluster, CatalogHub catalog, EventLog events, TimeProvider time) : IDisposable
{
    /// <summary>Older versions refuse a setting with a longer value.</summary>
    private const int ValueBytesMax = 512;

    /// <summary>The first <see cref="Cluster.FeatureLevel"/> whose nodes make backups.</summary>
    private const int Level = 4;

    /// <summary>The first <see cref="Cluster.FeatureLevel"/> whose nodes check, limit and list backups, and know all options of a restore.</summary>
    private const int OptionsLevel = 12;

    // Serializes changes of this node's facts. Otherwise one could undo another.
    private readonly SemaphoreSlim _turn = new(1, 1);

    public ImmutableArray<ScheduleState> Current => StatesOf(catalog.Current.Current);

    public ImmutableArray<ScheduleState> StatesOf(CatalogSnapshot now)
    {
        var live = now.Gossip.Members.Members.Where(m => m.IsActive && now.View.Nodes.GetValueOrDefault(m.Id)?.Level >= Level).Select(m => m.Name).ToHashSet(StringComparer.Ordinal);
        return [.. BackupSchedule.All(now.View).Select(s => ScheduleState.Of(s, now.View, live, time.GetUtcNow(), time.LocalTimeZone))];
    }

    /// <param name="updates">Whether a schedule with this name is changed. Otherwise it is an error, unless it is the same. VMs may be missing, because a printed schedule still names deleted ones.</param>
    /// <param name="isDry">Changes nothing. VMs may be missing, because they can be created before the schedule.</param>
    /// <exception cref="RefusedException">InvalidArgument, NotFound or AlreadyExists.</exception>
    public async Task<ChangeReceipt> CreateAsync(CreateBackupRequest request, bool updates, bool isDry, CancellationToken token)
    {
        CatalogSnapshot now = catalog.Current.Current;
        var wanted = new BackupSchedule(Check(request, now, mayMiss: isDry || updates), time.GetUtcNow());
        BackupSchedule? present = BackupSchedule.Find(now.View, wanted.Name);
        if (present is not null && (wanted with { Since = present.Since }).Text == present.Text)
        {
            return Receipt("unchanged", wanted.Name);
        }

        if (present is not null && !updates)
        {
            throw new RefusedException(
                ErrorCode.AlreadyExists, $"backup '{wanted.Name}' exists already, with other settings", ["kctl apply changes it"], $"kctl describe backup {wanted.Name}");
        }

        if (!isDry)
        {
            await ClusterSetting.SetAsync(self, cluster, catalog, BackupSchedule.SettingOf(wanted.Name), wanted.Text, token);
            string text = present is null
                ? $"daily at {wanted.Spec.At} to {wanted.Spec.To}"
                : ChangeText.Between(present.Spec, wanted.Spec, ApiJson.Default.CreateBackupRequest);
            events.Add(present is null ? "BackupCreated" : "BackupChanged", $"backup '{wanted.Name}': {text}", self.Id.ToString(), wanted.Name);
        }

        ImmutableArray<string> missing = isDry ? [] : [.. (wanted.Spec.Vms ?? []).Except(now.View.Vms.Select(v => v.Fact.Name)).Select(vm => $"backup '{wanted.Name}' names VM '{vm}', which does not exist")];
        string verb = (isDry, present) switch { (true, null) => "would create", (true, _) => "would update", (_, null) => "created", _ => "updated" };
        return Receipt(verb, wanted.Name) with { Warnings = missing.IsEmpty ? null : missing };
    }

    /// <summary>Deletes a schedule. All backups stay.</summary>
    /// <exception cref="RefusedException">NotFound.</exception>
    public async Task<ChangeReceipt> DeleteAsync(string name, CancellationToken token)
    {
        BackupSchedule schedule = Find(name);
        await ClusterSetting.SetAsync(self, cluster, catalog, BackupSchedule.SettingOf(schedule.Name), "", token);
        events.Add("BackupDeleted", $"backup '{schedule.Name}' deleted; its files stay in {schedule.Spec.To}", self.Id.ToString(), schedule.Name);
        return Receipt("deleted", schedule.Name);
    }

    /// <summary>Requests backups besides those of the schedule. The schedule never merges them.</summary>
    /// <exception cref="RefusedException">NotFound, or Unavailable if no node can make them.</exception>
    public async Task<ChangeReceipt> RunAsync(string name, RunBackupRequest request, CancellationToken token)
    {
        BackupSchedule schedule = Find(name);
        CatalogSnapshot now = catalog.Current.Current;
        string node = schedule.Nodes.FirstOrDefault(n => now.Gossip.Members.Members.Any(m => m.IsActive && m.Name == n))
            ?? throw new RefusedException(ErrorCode.Unavailable, $"no node of backup '{schedule.Name}' is up: {string.Join(", ", schedule.Nodes)}", next: "kctl get nodes");
        string[] all = [.. now.View.Vms.Select(v => v.Fact.Name).Distinct(StringComparer.Ordinal)];
        string[] vms = request.Vms is { IsDefaultOrEmpty: false } given ? [.. given.Select(vm => CheckVm(vm, now, mayMiss: false))] : [.. all.Where(vm => schedule.Spec.Vms?.Contains(vm) != false)];
        DateTimeOffset requested = time.GetUtcNow();
        await UpdateAsync(schedule.Name, vms, fact => fact with { Requested = requested }, token);
        return new ChangeReceipt("requested", "Backup", schedule.Name, node);
    }

    /// <summary>Changes what this node publishes about the backups of some VMs. Returns when the catalog shows it.</summary>
    public async Task UpdateAsync(string schedule, IEnumerable<string> vms, Func<BackupFact, BackupFact> change, CancellationToken token)
    {
        using Turn turn = await Turn.TakeAsync(_turn, token);
        var present = Own(catalog.Current.Current).Where(f => f.Schedule == schedule).ToDictionary(f => f.Vm, StringComparer.Ordinal);
        ImmutableArray<LocalWrite> writes = [.. vms.Select(vm => FactCodec.Publish(change(present.GetValueOrDefault(vm) ?? new BackupFact(schedule, vm, self.Name)) with { Node = self.Name }))];
        await cluster.PutAsync(writes, token);
        await catalog.Current.WhenAsync(now => writes.IsEmpty || now.View.Origins.GetValueOrDefault(self.Id)?.Entries.Any(e => e.Key == writes[^1].Key && e.Value.Span.SequenceEqual(writes[^1].Value.Span)) == true, token);
    }

    /// <summary>Refuses nodes that would ignore the newer options of schedules and restores.</summary>
    /// <param name="lack">What such a node cannot do.</param>
    /// <exception cref="RefusedException">FailedPrecondition.</exception>
    public static void CheckLevel(ImmutableArray<string> nodes, CatalogSnapshot now, string lack)
    {
        if (OlderNodes.AllBelow(OptionsLevel, now).Select(n => n.Value).FirstOrDefault(n => nodes.Contains(n.Name)) is { } older)
        {
            throw new RefusedException(
                ErrorCode.FailedPrecondition,
                $"node {older.Name} runs version {older.Version}, which {lack}",
                [$"upgrade kcored on {older.Name}"],
                "kctl get nodes -o wide");
        }
    }

    public void Dispose() => _turn.Dispose();

    /// <summary>The facts that this node publishes.</summary>
    public IEnumerable<BackupFact> Own(CatalogSnapshot now) => now.View.Origins.GetValueOrDefault(self.Id)?.Others.OfType<BackupFact>() ?? [];

    private BackupSchedule Find(string name) => BackupSchedule.Find(catalog.Current.Current.View, name.Trim())
        ?? throw new RefusedException(ErrorCode.NotFound, $"backup '{name.Trim()}' does not exist", next: "kctl get backups");

    private ChangeReceipt Receipt(string verb, string name) => new(verb, "Backup", name, self.Name);

    /// <summary>Checks a request and adds the values that it left out.</summary>
    private CreateBackupRequest Check(CreateBackupRequest request, CatalogSnapshot now, bool mayMiss)
    {
        string name = ObjectName.CheckNew(request.Name, "backup"), at = request.At is { Length: > 0 } given ? given.Trim() : "01:00";
        if (request.To?.Trim() is not ['/', ..] to)
        {
            throw new RefusedException(
                ErrorCode.InvalidArgument, request.To is null ? "a directory for the backups is required" : $"the directory for the backups must begin with '/': {request.To}", next: $"kctl create backup {name} --to /mnt/backup");
        }

        if (!TimeOnly.TryParse(at, CultureInfo.InvariantCulture, out TimeOnly time))
        {
            throw new RefusedException(ErrorCode.InvalidArgument, $"'{at}' is not a time of day", next: $"kctl create backup {name} --to {KctlCommand.Quoted(to)} --at 01:00");
        }

        if (request.KeepDaily < 0 || request.KeepWeekly < 0 || request.KeepMonthly < 0)
        {
            throw new RefusedException(ErrorCode.InvalidArgument, "the number of backups to keep must not be negative");
        }

        string? limit = string.IsNullOrWhiteSpace(request.Limit) ? null : request.Limit.Trim();
        if (limit is not null && TransferRate.Read(limit) is not >= ByteSize.MiB)
        {
            throw new RefusedException(ErrorCode.InvalidArgument, $"the limit '{limit}' is not a rate of at least 1 MiB/s", [TransferRate.Examples]);
        }

        CreateBackupRequest spec = request with
        {
            Name = name,
            To = to,
            At = time.ToString(BackupSchedule.TimeFormat, CultureInfo.InvariantCulture),
            Nodes = request.Nodes is { IsDefaultOrEmpty: false } nodes ? [.. nodes.Select(n => NodeOf(n, now)).Distinct(StringComparer.Ordinal)] : [self.Name],
            Vms = request.Vms is { IsDefaultOrEmpty: false } vms ? [.. vms.Select(vm => CheckVm(vm, now, mayMiss)).Distinct(StringComparer.Ordinal)] : null,
            KeepDaily = request.KeepDaily is 0 ? null : request.KeepDaily,
            KeepWeekly = request.KeepWeekly is 0 ? null : request.KeepWeekly,
            KeepMonthly = request.KeepMonthly is 0 ? null : request.KeepMonthly,
            Limit = limit,
            Check = request.Check == true || request.Boot == true ? true : null,
            Boot = request.Boot == true ? true : null,
        };
        CheckLevel(spec is { Limit: null, Check: null } ? [] : spec.Nodes.Value, now, "can neither check nor limit backups");
        int bytes = Encoding.UTF8.GetByteCount(new BackupSchedule(spec, DateTimeOffset.MaxValue).Text);
        return bytes <= ValueBytesMax ? spec : throw new RefusedException(
            ErrorCode.InvalidArgument,
            $"backup '{name}' has too many names of VMs and nodes: {bytes} of {ValueBytesMax} bytes",
            ["without names of VMs, all are backed up", "two schedules can share a directory"],
            "kctl get backups");
    }

    private static string NodeOf(string name, CatalogSnapshot now) => now.FindNode(name.Trim()) is { } node
        ? now.NameOf(node)
        : throw new RefusedException(ErrorCode.NotFound, $"node '{name.Trim()}' does not exist", next: "kctl get nodes");

    private static string CheckVm(string text, CatalogSnapshot now, bool mayMiss)
    {
        string vm = ObjectName.Check(text, "VM");
        return mayMiss || now.View.Vms.Any(v => v.Fact.Name == vm) ? vm : throw new RefusedException(ErrorCode.NotFound, $"VM '{vm}' does not exist", next: "kctl get vms");
    }
}

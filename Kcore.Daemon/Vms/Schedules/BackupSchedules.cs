using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Cluster.Founding;
using Kcore.Daemon.Events;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Tasks;
using Kcore.Gossip;
using Kcore.Transfers.Shares;
using Kcore.Transfers.Store;

namespace Kcore.Daemon.Vms.Schedules;

/// <summary>The schedules of the cluster. Each change is a fact of this node, so it needs no quorum.</summary>
internal sealed class BackupSchedules(LocalNode self, ClusterLoop cluster, CatalogHub catalog, EventLog events, TimeProvider time) : IDisposable
{
    private readonly HostZone _zone = new(time);

    // Serializes changes of this node's facts. Otherwise one could undo another, which would wait for ever to see its result.
    private readonly SemaphoreSlim _turn = new(1, 1);

    public ImmutableArray<ScheduleState> Current => StatesOf(catalog.Current.Current);

    public ulong NextSerial => BackupOrder.NextSerial(catalog.Current.Current.View);

    /// <summary>The time zone of this host.</summary>
    public TimeZoneInfo Zone => _zone.Current;

    /// <summary>Returns the names of the nodes that are up, and whose facts have arrived.</summary>
    public static HashSet<string> Live(CatalogSnapshot now) =>
        [.. now.Gossip.Members.Members.Where(m => m.IsActive && now.View.Nodes.ContainsKey(m.Id)).Select(m => m.Name)];

    public ImmutableArray<ScheduleState> StatesOf(CatalogSnapshot now)
    {
        ImmutableArray<BackupSchedule> schedules = BackupSchedule.All(now.View);
        HashSet<string> live = schedules.IsEmpty ? [] : Live(now);
        return [.. schedules.Select(s => ScheduleState.Of(s, now.View, live, time.GetUtcNow(), Zone))];
    }

    /// <exception cref="RefusedException">NotFound.</exception>
    public ScheduleState StateOf(string name)
    {
        CatalogSnapshot now = catalog.Current.Current;
        return ScheduleState.Of(Find(name), now.View, Live(now), time.GetUtcNow(), Zone);
    }

    /// <param name="updates">
    /// Whether a schedule with this name is changed. Otherwise it is an error, unless it is the same. VMs and the password may be missing, because a
    /// printed schedule still names deleted VMs, and has no password.
    /// </param>
    /// <param name="isDry">Changes nothing. VMs may be missing, because they can be created before the schedule.</param>
    /// <exception cref="RefusedException">InvalidArgument, NotFound or AlreadyExists.</exception>
    public async Task<ChangeReceipt> CreateAsync(CreateBackupRequest request, bool updates, bool isDry, CancellationToken token)
    {
        using Turn turn = await Turn.TakeAsync(_turn, token);
        return await ApplyAsync(request, updates, isDry, token);
    }

    /// <summary>Changes the given settings, and keeps all others.</summary>
    /// <exception cref="RefusedException">InvalidArgument or NotFound.</exception>
    public async Task<ChangeReceipt> ChangeAsync(string name, SetScheduleRequest changes, bool isDry, CancellationToken token)
    {
        using Turn turn = await Turn.TakeAsync(_turn, token);
        return await ApplyAsync(ScheduleRequest.Merge(Find(name).Spec, changes), updates: true, isDry, token);
    }

    /// <summary>Deletes a schedule. All backups stay.</summary>
    /// <exception cref="RefusedException">NotFound.</exception>
    public async Task<ChangeReceipt> DeleteAsync(string name, CancellationToken token)
    {
        using Turn turn = await Turn.TakeAsync(_turn, token);
        BackupSchedule schedule = Find(name);
        await SetAsync(BackupSchedule.SettingOf(schedule.Name), "", token);
        if (BackupSchedule.SecretOf(catalog.Current.Current.View, schedule.Name) is not null)
        {
            await SetAsync(BackupSchedule.SecretSettingOf(schedule.Name), "", token);
        }

        await ForgetLoginAsync(schedule, token);
        events.Add(
            EventTypes.BackupDeleted, $"schedule '{schedule.Name}' deleted; its files stay in {schedule.Spec.To}", self.Id.ToString(),
            schedule.Name);
        return Receipt("deleted", schedule.Name);
    }

    /// <summary>Gives a VM its new name in all schedules. Idempotent.</summary>
    /// <exception cref="RefusedException">A schedule has no space for the longer name.</exception>
    public async Task RenameVmAsync(string name, string newName, CancellationToken token)
    {
        using Turn turn = await Turn.TakeAsync(_turn, token);
        foreach (BackupSchedule present in BackupSchedule.All(catalog.Current.Current.View).Where(s => s.Spec.Vms?.Contains(name) == true))
        {
            ImmutableArray<string> vms = [.. present.Spec.Vms!.Value.Select(vm => vm == name ? newName : vm).Distinct(StringComparer.Ordinal)];
            BackupSchedule renamed = present with { Spec = present.Spec with { Vms = vms } };
            ScheduleRequest.CheckSize(renamed);
            await StoreAsync(renamed, present, null, null, null, token);
        }
    }

    /// <summary>Requests backups besides those of the schedule. The schedule never merges them.</summary>
    /// <exception cref="RefusedException">NotFound, or Unavailable if no node can make them.</exception>
    public async Task<ChangeReceipt> RunAsync(string name, RunBackupRequest request, CancellationToken token)
    {
        BackupSchedule schedule = Find(name);
        CatalogSnapshot now = catalog.Current.Current;
        string node = schedule.Nodes.FirstOrDefault(Live(now).Contains) ?? throw Errors.Unavailable(
            $"no node of schedule '{schedule.Name}' is up: {string.Join(", ", schedule.Nodes)}",
            Remedy.Run($"kctl set schedule {schedule.Name} --node {self.Name}"));
        IEnumerable<string> vms = request.Vms is { IsDefaultOrEmpty: false } given
            ? [.. given.Select(vm => ScheduleRequest.CheckVm(vm, now, mayMiss: false))]
            : new Machines(now.View).Names.Where(schedule.Covers);
        (DateTimeOffset requested, ulong serial) = (time.GetUtcNow(), NextSerial);
        await UpdateAsync(schedule.Name, vms.Distinct(StringComparer.Ordinal).Select(vm => new VmIdentity(vm, null)), Request, token);
        return new ChangeReceipt("requested", "Backup", schedule.Name, node);

        BackupFact Request(BackupFact fact) => fact with { Requested = requested, RequestSerial = serial };
    }

    /// <summary>Changes what this node publishes about the backups of some VMs. Returns when the catalog shows it.</summary>
    /// <param name="vms">One without an identity is the machine that has the name now.</param>
    public async Task UpdateAsync(string schedule, IEnumerable<VmIdentity> vms, Func<BackupFact, BackupFact> change, CancellationToken token)
    {
        using Turn turn = await Turn.TakeAsync(_turn, token);
        CatalogSnapshot before = catalog.Current.Current;
        var machines = new Machines(before.View);
        var present = Own(before).Where(f => f.Schedule == schedule).ToDictionary(f => f.Vm, StringComparer.Ordinal);
        ImmutableArray<LocalWrite> writes = [.. vms.Select(vm => FactCodec.Publish(change(FactOf(vm.Name, vm.Instance ?? machines.Find(vm.Name)?.Instance))))];
        await cluster.PutAsync(writes, token);
        await catalog.Current.WhenAsync(now => writes.IsEmpty || Has(now, writes[^1]), token);

        // A new VM with an old name inherits nothing.
        BackupFact FactOf(string vm, string? instance) =>
            present.GetValueOrDefault(vm) is { } known && new VmIdentity(vm, known.Instance).IsSameAs(new VmIdentity(vm, instance))
                ? known with { Node = self.Name, Instance = instance ?? known.Instance }
                : new BackupFact(schedule, vm, self.Name) { Instance = instance };
    }

    /// <summary>Withdraws the facts that are <see cref="Unneeded"/>. Returns when the catalog shows it.</summary>
    public async Task ForgetAsync(CancellationToken token)
    {
        using Turn turn = await Turn.TakeAsync(_turn, token);
        CatalogSnapshot before = catalog.Current.Current;
        HashSet<string> keys = Unneeded(before, StatesOf(before));
        await cluster.PutAsync([.. keys.Select(key => LocalWrite.Remove(key, (ushort)FactKind.Backup))], token);
        await catalog.Current.WhenAsync(now => !keys.Overlaps(OwnKeys(now)), token);
    }

    /// <summary>Returns the keys of this node's facts about schedules and VMs that are gone.</summary>
    public HashSet<string> Unneeded(CatalogSnapshot now, ImmutableArray<ScheduleState> states) =>
        [.. OwnKeys(now).Except(states.SelectMany(KeysOf), StringComparer.Ordinal)];

    public void Dispose() => _turn.Dispose();

    /// <summary>The facts that this node publishes.</summary>
    public IEnumerable<BackupFact> Own(CatalogSnapshot now) => now.View.Origins.GetValueOrDefault(self.Id)?.Others.OfType<BackupFact>() ?? [];

    /// <summary>Returns the keys of the facts that are still needed. The latest ones of a renamed VM have its old name.</summary>
    private static IEnumerable<string> KeysOf(ScheduleState state) =>
        from vm in state.Vms
        where vm.Exists || vm.Latest is not null
        from name in (string[])[vm.Vm, vm.Latest?.Vm ?? vm.Vm, vm.Copy.Latest?.Vm ?? vm.Vm]
        select FactKeys.Backup(state.Schedule.Name, name);

    /// <summary>Returns the warning for a missing password.</summary>
    /// <exception cref="RefusedException">The request is no update.</exception>
    private static string Lack(string name, string place, string flag, bool updates)
    {
        string lack = $"schedule '{name}' needs the password of {place}";
        return updates
            ? $"{lack}: kctl set schedule {name} {flag} FILE"
            : throw Errors.Invalid(lack, Remedy.Run("kctl help create schedule"), $"{flag} names a file that has it");
    }

    private async Task<ChangeReceipt> ApplyAsync(CreateBackupRequest request, bool updates, bool isDry, CancellationToken token)
    {
        CatalogSnapshot now = catalog.Current.Current;
        (BackupSchedule? present, TimeZoneInfo host) = (BackupSchedule.Find(now.View, request.Name?.Trim() ?? ""), _zone.Read());
        string? zone = present is null ? HostZone.Find(host.Id)?.Id : present.Spec.TimeZone;
        CreateBackupRequest spec = ScheduleRequest.Check(request, self.Name, zone, mayMiss: isDry || updates, now);
        var wanted = new BackupSchedule(spec, time.GetUtcNow()) { Owed = present?.DueAt(time.GetUtcNow(), host) };
        ScheduleRequest.CheckSize(wanted);
        string? stored = BackupSchedule.SecretOf(now.View, spec.Name), secret = spec.CopyTo is null ? null : request.CopySecret ?? stored;
        var share = ShareRequest.Of(spec.To, request.SharePassword);
        ShareRequest? login = share?.ChangesPassword(now.View) == true ? share : null;
        if (present is not null && (present with { Spec = spec }).Text == present.Text && secret == stored && login is null)
        {
            return Receipt("unchanged", spec.Name);
        }

        if (present is not null && !updates)
        {
            throw Errors.Exists(
                $"schedule '{spec.Name}' exists already, with other settings",
                Remedy.ShowSchedule(spec.Name), "kctl apply and kctl set schedule change it");
        }

        string[] lacks =
        [
            .. share?.LacksPassword(now.View) == true ? (string[])[Lack(spec.Name, spec.To!, SharePassword.Flag, updates)] : [],
            .. spec.CopyTo is not null && secret is null ? (string[])[Lack(spec.Name, spec.CopyTo, "--password-file", updates)] : [],
        ];
        if (!isDry)
        {
            await StoreAsync(wanted, present, secret, stored, login, token);
        }

        ImmutableArray<string> warnings =
        [
            .. from vm in isDry ? [] : (spec.Vms ?? []).Except(now.View.Vms.Select(v => v.Fact.Name))
               select $"schedule '{spec.Name}' names VM '{vm}', which does not exist",
            .. lacks,
            .. present is not null && present.Spec.To != spec.To ? LeftBehind(present, now) : [],
        ];
        string verb = (isDry, present) switch
        {
            (true, null) => "would create",
            (true, _) => "would update",
            (_, null) => "created",
            _ => "updated",
        };
        return Receipt(verb, spec.Name) with { Warnings = warnings.IsEmpty ? null : warnings };
    }

    private static IEnumerable<string> LeftBehind(BackupSchedule present, CatalogSnapshot now) =>
        now.View.Backups.Any(fact => fact.Schedule == present.Name && fact.Made is not null)
            ? [$"the present backups stay in {present.Spec.To}; schedule '{present.Name}' cannot restore them until you move them along"]
            : [];

    private IEnumerable<string> OwnKeys(CatalogSnapshot now) => Own(now).Select(f => FactKeys.Backup(f.Schedule, f.Vm));

    private bool Has(CatalogSnapshot now, LocalWrite write) =>
        now.View.Origins.Find(self.Id)?.Entries.Find(write.Key)?.Value.Span.SequenceEqual(write.Value.Span) == true;

    /// <summary>The secret comes first, so that no node sees a repository without it.</summary>
    /// <param name="stored">The present secret.</param>
    /// <param name="login">The share, if it has a new password.</param>
    private async Task StoreAsync(
        BackupSchedule wanted, BackupSchedule? present, string? secret, string? stored, ShareRequest? login, CancellationToken token)
    {
        if (login is { Address.Login: var user, Password: { } password })
        {
            await SetAsync(ShareLogins.SettingOf(user), ShareLogins.ValueOf(user, password), token);
        }

        if (secret != stored)
        {
            await SetAsync(BackupSchedule.SecretSettingOf(wanted.Name), secret ?? "", token);
        }

        await SetAsync(BackupSchedule.SettingOf(wanted.Name), wanted.Text, token);
        await ForgetLoginAsync(present, token);
        string[] texts =
        [
            present is null
                ? $"daily at {wanted.Spec.At} to {wanted.Spec.To}"
                : ChangeText.Between(present.Spec, wanted.Spec, ApiJson.Default.CreateBackupRequest),
            present is not null && secret is not null && secret != stored ? "new password for the offsite copy" : "",
            login is null ? "" : $"new password for {login.Address.Login}",
        ];
        string text = string.Join(", ", texts.Where(part => part.Length > 0));
        events.Add(
            present is null ? EventTypes.BackupCreated : EventTypes.BackupChanged, $"schedule '{wanted.Name}': {text}",
            self.Id.ToString(), wanted.Name);
    }

    private Task ForgetLoginAsync(BackupSchedule? former, CancellationToken token) =>
        former is not null && ShareRequest.UnusedLogin(former, catalog.Current.Current.View) is { } login
            ? SetAsync(ShareLogins.SettingOf(login), "", token)
            : Task.CompletedTask;

    private Task SetAsync(string setting, string value, CancellationToken token) => ClusterSetting.SetAsync(self, cluster, catalog, setting, value, token);

    private BackupSchedule Find(string name) => BackupSchedule.Find(catalog.Current.Current.View, name.Trim())
        ?? throw Errors.NotFound($"schedule '{name.Trim()}' does not exist", Remedy.ListSchedules);

    private ChangeReceipt Receipt(string verb, string name) => new(verb, "Backup", name, self.Name);
}

using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Naming;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Storage.Events;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Drivers;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Monitors;
using Kcore.Daemon.Vms.Protection;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Requests;
using Kcore.Daemon.Vms.Running;
using Kcore.Daemon.Vms.Seed;

namespace Kcore.Daemon.Vms;

/// <summary>Creates, changes, starts, stops and deletes the VMs of this node at the request of users.</summary>
internal sealed class VmService(
    LocalNode self, ICatalog catalog, VmAdmission admission, VmTable table, LocalVms locals, VmReports reports, DiskService diskService, VmDisks disks,
    IsoDrives drives, VmDirectories directories, VmRunner runner, HypervisorHost hypervisors, ProtectionService protection, VmHealth health,
    VmJobs jobs, VmNics nics, TimeProvider time)
{
    /// <summary>Time to wait in addition to the limit of a stop, so that the caller receives the result.</summary>
    private static readonly TimeSpan Grace = TimeSpan.FromSeconds(15);

    private readonly DiskStore _store = new(directories);

    /// <summary>Creates a VM and reports the progress. The last report has the result. The creation continues if the caller disconnects.</summary>
    public async Task CreateAsync(VmRequest request, bool dryRun, Func<VmProgress, Task> report, CancellationToken token)
    {
        HostCapabilities host = await hypervisors.CapabilitiesAsync(token);

        // Only QEMU has a screen, CD drives, BIOS and Secure Boot.
        HypervisorChoice choice = HypervisorChoice.Choose(host, request.Hypervisor ?? (request is { Os: null, Firmware: null or VmFirmware.Uefi } ? null : HypervisorChoice.Qemu));
        HardwareChoice.Check(request, choice.Kind, host);
        admission.Check(request);
        disks.CheckMounted(table.Current.Current);
        ImmutableArray<string> keys = request.SshKeys ?? (request.UserData is null ? SshKeys.OfNode() : []);
        VmRecord asked = NewRecord(request, choice.Kind, keys) with
        {
            Protection = protection.Begin(request.Name, request.Nics.Select(n => n.Network), request.Protect, request.CopyOn),
        };
        admission.CheckVersions(asked, present: null);
        CheckProtected(asked, host);
        if (!asked.Disks.IsEmpty)
        {
            VmDisk.CheckPossible(asked);
            Array.ForEach([.. asked.Disks], d => _store.CheckStorage(d.Storage, table.Current.Current));
        }

        await runner.CheckUnusedAsync(asked, directories.Of(asked.Name), token);
        ImmutableArray<string> kept = [];
        if (dryRun)
        {
            (VmRecord planned, kept) = disks.Settle(asked, dryRun);
            await report(new VmProgress { Vm = new VmReceipt("created", reports.Summarise(planned), [], [.. kept, .. WarningsOf(planned, choice)]) });
            return;
        }

        VmRecord vm = locals.TryAdd(request.Name, () =>
        {
            (VmRecord settled, kept) = disks.Settle(asked);
            return VmNicRules.WithPorts(settled);
        }) ?? throw VmAdmission.Exists(request.Name, self.Name);
        ImmutableArray<string> warnings = [.. kept, .. WarningsOf(vm, choice)];
        LocalVm local = locals.Of(vm);
        VmStatus status = await local.FollowAsync(IsSettled, report, token);
        if (status.Refusal is { } refusal)
        {
            await GoneAsync(vm, token);
            throw new RefusedException(refusal.Code, refusal.Message, [.. refusal.Details, .. disks.Continues(vm.Name, vm.Image, vm.DiskBytes) ? [] : kept], refusal.Next);
        }

        VmRecord made = locals.Find(vm.Name);
        await report(new VmProgress { Vm = new VmReceipt("created", reports.Summarise(made), [], warnings) });
    }

    /// <summary>Changes an existing VM to match a request, for manifests.</summary>
    /// <returns>Null if the VM does not exist.</returns>
    public async Task<VmReceipt?> UpdateAsync(CreateVmRequest asked, VmRequest request, bool dryRun, CancellationToken token)
    {
        if (table.Current.Current.Find(request.Name) is not { } vm)
        {
            return null;
        }

        if (vm.Phase == VmPhase.Unreadable)
        {
            locals.CheckReady(vm);
        }

        request = request with { Nics = [.. request.Nics.Select(nic => AsRecorded(vm, nic))] };
        VmComparison difference = VmComparison.Of(vm, asked, request);
        if (difference.Immutable.Length > 0)
        {
            throw new RefusedException(
                ErrorCode.InvalidArgument,
                $"VM '{vm.Name}' exists with other values of fields that cannot change: {string.Join(", ", difference.Immutable)}",
                ["another name creates another VM"],
                $"kctl get vm {vm.Name} -o yaml");
        }

        admission.CheckSpoofing(vm.Name, request.Nics, vm.Nics);
        admission.CheckVersions(difference.Apply(vm), vm);
        if (difference.Changed.Contains("isos") && !dryRun)
        {
            difference = VmComparison.Of(vm, asked, request with { Isos = await FetchAsync(vm, request.Isos, token) });
        }

        return await ApplyAsync(vm, difference, request.Protect, request.CopyOn, dryRun, token);
    }

    /// <param name="caller">The user whose permissions apply when a path is opened. Null if the caller may not use paths.</param>
    public async Task<VmReceipt> SetAsync(string name, SetVmRequest request, PathCaller? caller, CancellationToken token)
    {
        VmRecord vm = locals.Find(name);
        int? cpus = VmRequest.CheckCpus(request.Cpu);
        long? memory = VmRequest.CheckMemory(request.MemoryBytes, next: $"kctl set vm {name} --memory 2G"), disk = VmRequest.CheckDisk(request.StorageSizeBytes, next: $"kctl describe vm {name}");
        VmRestart? restart = VmRequest.CheckRestart(request.Restart);
        string? machine = request.Machine is null ? null : HardwareChoice.CheckMachine(name, request.Machine, await hypervisors.CapabilitiesAsync(token));
        ImmutableArray<VmImage>? isos = VmRequest.CheckIsos(request.Isos, caller);
        bool? bootsFromIso = VmRequest.CheckBoot(request.Boot, vm.Os is not null || isos is { IsEmpty: false });
        bool asksNewest = HardwareChoice.Newest.Equals(request.Machine?.Trim(), StringComparison.OrdinalIgnoreCase);
        MachineIdentity? identity = asksNewest ? NewIdentity() : null;
        ImmutableDictionary<string, bool>? spoofing = VmRequest.CheckSpoofing(vm, request);
        ImmutableArray<string>? keys = VmRequest.CheckNewKeys(request.SshKeys);
        string? passwordHash = request.Password is null ? null : GuestPassword.Hash(request.Password);
        VmComparison Compare() =>
            VmComparison.Of(vm, cpus, memory, disk, restart, machine: machine, isos: isos, bootsFromIso: bootsFromIso, identity: identity, spoofing: spoofing)
                .AndNotes(vm, request).AndLogin(vm, keys, passwordHash);
        VmComparison difference = Compare();
        admission.CheckSpoofing(name, difference.Apply(vm).Nics, vm.Nics);
        admission.CheckVersions(difference.Apply(vm), vm);
        if (difference.Changed.Contains("isos"))
        {
            isos = await FetchAsync(vm, isos!.Value, token);
            difference = Compare();
        }

        VmReceipt receipt = await ApplyAsync(vm, difference, request.Protect, request.CopyOn, dryRun: false, token);
        return asksNewest ? receipt with { Warnings = [.. receipt.Warnings, .. OlderHardware(vm)] } : receipt;
    }

    public async Task<VmReceipt> StartAsync(string name, CancellationToken token)
    {
        VmRecord vm = locals.FindReady(name);
        LocalVm local = locals.Of(vm);
        if (vm.IsWanted && local.Status.Current.State is VmState.Running or VmState.Paused)
        {
            return Receipt(await TryWakeAsync(local, token) ? "started" : "unchanged", vm, []);
        }

        VmStatus before = local.Status.Current;
        locals.Edit(vm, v => v.Started());
        return await StartedAsync(vm, local, before, "started", token);
    }

    public async Task<VmReceipt> StopAsync(string name, StopVmRequest request, CancellationToken token)
    {
        VmRecord vm = locals.FindReady(name);
        TimeSpan timeout = TimeoutOf(request);
        LocalVm local = locals.Of(vm);
        bool isOff = !vm.IsWanted && local.Status.Current.State == VmState.Stopped;
        if (isOff)
        {
            return Receipt("unchanged", vm, []);
        }

        locals.Edit(vm, v => v with { IsWanted = false, IsRestarting = false, StopSeconds = (int)timeout.TotalSeconds });
        await WithinAsync(local, t => local.Status.WhenAsync(s => s.State == VmState.Stopped, t), timeout + Grace, token);
        return Receipt("stopped", locals.Find(name), []);
    }

    /// <summary>Restarts a VM, and starts one that is off. The restart continues if the caller disconnects or the daemon restarts.</summary>
    public async Task<VmReceipt> RestartAsync(string name, StopVmRequest request, CancellationToken token)
    {
        VmRecord vm = locals.FindReady(name);
        TimeSpan timeout = TimeoutOf(request);
        LocalVm local = locals.Of(vm);
        VmStatus before = local.Status.Current;
        locals.Edit(vm, v => v with { IsWanted = true, IsRestarting = true, StopSeconds = (int)timeout.TotalSeconds });
        await WithinAsync(local, t => table.Current.WhenAsync(s => s.Find(name) is not { IsRestarting: true }, t), timeout + Grace, token);
        return await StartedAsync(vm, local, before, "restarted", token);
    }

    public async Task<VmReceipt> DeleteAsync(string name, bool force, bool keepDisk, CancellationToken token)
    {
        VmRecord vm = locals.Find(name);
        LocalVm local = locals.Of(vm);
        bool isUnreadable = vm.Phase == VmPhase.Unreadable;
        bool runs = isUnreadable
            ? (await runner.LookAsync(vm, directories.Of(name), token)).Process is not null
            : local.Status.Current.State is VmState.Running or VmState.Starting or VmState.Paused or VmState.Stopping;
        if (!force && runs)
        {
            throw new RefusedException(ErrorCode.FailedPrecondition, $"VM '{name}' runs", ["--force deletes it nevertheless"], isUnreadable ? $"systemctl stop {VmUnits.NameOf(name)}" : $"kctl stop vm {name}");
        }

        int snapshots = SnapshotFiles.Of(directories.Of(name)).Length;
        ImmutableArray<string> dataDisks = disks.Owns(vm) ? [.. _store.Of(name).Select(f => _store.Kept.NameFor(name, f.Name))] : [];
        VmReceipt receipt = Receipt("deleted", vm, []) with { KeptDisk = keepDisk ? disks.KeptPathOf(vm) : null, Snapshots = snapshots == 0 ? null : snapshots, KeptDisks = dataDisks.IsEmpty ? null : dataDisks };
        locals.EditUnlessLeaving(vm, v => v with { Phase = VmPhase.Deleting, IsWanted = false, KeepDisk = keepDisk });
        if (!await GoneAsync(vm, token))
        {
            throw new RefusedException(ErrorCode.Unavailable, $"VM '{name}' is not removed yet; its deletion goes on by itself", [local.Status.Current.Reason ?? "it takes longer than usual"], "kctl get vms");
        }

        return receipt;
    }

    /// <summary>Waits for the end of a roll back, and for the start of the VM if it is supposed to run.</summary>
    public async Task<VmReceipt> RolledBackAsync(VmRecord vm, CancellationToken token)
    {
        await WithinAsync(locals.Of(vm), t => table.Current.WhenAsync(s => s.Find(vm.Name) is not { Phase: VmPhase.RollingBack }, t), VmRecord.UsualStop + Grace, token);
        return vm.IsWanted ? await StartAsync(vm.Name, token) : Receipt("stopped", locals.Find(vm.Name), []);
    }

    /// <summary>Leaves out addresses that a NIC has without having requested them. The description of a backup names them, and is no change.</summary>
    private VmNic AsRecorded(VmRecord vm, VmNic nic) => reports.Describe(vm).Nics.FirstOrDefault(n => n.Network == nic.Network) is not { } present ? nic
        : nic with
        {
            Mac = nic.Mac is { } mac && DerivedNames.MacText(mac) == present.Mac ? null : nic.Mac,
            Address = nic.Address?.ToString() == present.Address?.Split('/')[0] ? null : nic.Address,
        };

    /// <summary>Waits until a VM and its NICs are removed, so that the caller can use the name again at once.</summary>
    /// <returns>False if it takes unusually long.</returns>
    private Task<bool> GoneAsync(VmRecord vm, CancellationToken token) => TimeLimit.TryAsync(
        async t =>
        {
            await table.Current.WhenAsync(s => s.Find(vm.Name)?.Id != vm.Id, t);
            await catalog.Current.WhenAsync(
                c => !c.View.Nics.Any(n => n.Node == self.Id && n.Fact.Name == vm.Name && vm.Nics.Any(v => c.View.NetworksByUid.GetValueOrDefault(n.Fact.Network)?.Name == v.Network)), t);
        },
        Grace * 2,
        time,
        token);

    /// <summary>Wakes a guest that has suspended itself, and waits until its status says so.</summary>
    /// <returns>False if the guest is not suspended.</returns>
    private async Task<bool> TryWakeAsync(LocalVm local, CancellationToken token)
    {
        try
        {
            if (local.Status.Current.State != VmState.Paused || local.Status.Current.Process is { IsStopped: true }
                || local.Monitor is not QmpMonitor guest || !await guest.TryWakeAsync(token))
            {
                return false;
            }
        }
        catch (IOException e)
        {
            string name = local.First.Name;
            throw new RefusedException(ErrorCode.Unavailable, $"the hypervisor of VM '{name}' does not answer", [e.Message], $"kctl describe vm {name}");
        }

        await WithinAsync(local, t => local.Status.WhenAsync(s => s.State != VmState.Paused, t), Grace, token);
        return true;
    }

    /// <summary>Returns null while the cluster has an older node, because the VM could not move there.</summary>
    private MachineIdentity? NewIdentity() => OlderNodes.Below(MachineIdentity.Level, catalog.Current.Current) is null ? MachineIdentity.New() : null;

    /// <summary>Returns a warning if <see cref="NewIdentity"/> has none for the VM.</summary>
    private ImmutableArray<string> OlderHardware(VmRecord vm) =>
        vm.Identity is null && OlderNodes.Below(MachineIdentity.Level, catalog.Current.Current) is { } older
            ? [$"VM '{vm.Name}' has no UUID and no balloon device, because node {older.Name} runs version {older.Version}; "
                + $"after its upgrade: kctl set vm {vm.Name} --machine {HardwareChoice.Newest}"]
            : [];

    private static TimeSpan TimeoutOf(StopVmRequest request) => request.TimeoutSeconds switch
    {
        _ when request.Force == true => TimeSpan.Zero,
        null => VmRecord.UsualStop,
        >= 0 and <= 3600 and { } seconds => TimeSpan.FromSeconds(seconds),
        _ => throw new RefusedException(ErrorCode.InvalidArgument, "the time-out must be 0 to 3600 seconds"),
    };

    private static bool IsSettled(VmStatus s) =>
        s.Refusal is not null || s.State is VmState.Running or VmState.Stopped or VmState.Paused or VmState.Failed;

    private ImmutableArray<string> WarningsOf(VmRecord created, HypervisorChoice choice) =>
        [
            .. choice.Warnings, .. VmReports.WarningsOf(created, hasUsers: created.InstanceId is not null), .. OlderHardware(created),
            .. health.Memory(created) is { } memory ? [memory] : Array.Empty<string>(),
            .. LocalNetworks.WarningOf(created, self.Id, catalog.Current.Current) is { } tied ? [tied] : Array.Empty<string>(),
        ];

    private VmReceipt Receipt(string verb, VmRecord vm, ImmutableArray<string> fields) => new(verb, reports.Summarise(vm), fields, []);

    private VmRecord NewRecord(VmRequest request, HypervisorKind hypervisor, ImmutableArray<string> keys) => new()
    {
        Id = Uid.NewRandom(),
        Name = request.Name,
        Description = request.Description,
        Labels = request.Labels,
        Cpus = request.Cpus,
        MemoryBytes = request.MemoryBytes,
        DiskBytes = request.DiskBytes,
        Hypervisor = hypervisor,
        Identity = NewIdentity(),
        Image = request.Image,
        Disks = request.Disks,
        HasPorts = hypervisor != HypervisorKind.CloudHypervisor,
        Nics = request.Nics,
        SshKeys = keys,
        SshKeysRevision = request.SshKeysRevision,
        PasswordHash = request.PasswordHash,
        UserData = request.UserData,
        Os = request.Os,
        Isos = request.Isos,
        BootsFromIso = request.BootsFromIso,
        Firmware = request.Firmware,
        IsFirmwareRequested = request.Firmware is not null,
        Restart = request.Restart,
        IsWanted = request.IsWanted,
        CreatedAt = time.GetUtcNow(),
    };

    /// <summary>Makes the changes of a request, and records them as one event.</summary>
    private async Task<VmReceipt> ApplyAsync(VmRecord vm, VmComparison difference, bool? protect, string? copyOn, bool dryRun, CancellationToken token)
    {
        using IDisposable? resize = dryRun ? null : await ReserveForResizeAsync(vm, difference, token);
        ImmutableArray<string> fields = [.. await ProtectAsync(vm, protect, copyOn, dryRun, token), .. difference.Changed];
        if (dryRun || fields.IsEmpty)
        {
            return Receipt(fields.IsEmpty ? "unchanged" : "updated", vm, fields);
        }

        try
        {
            VmReceipt receipt = difference.Changed.IsEmpty
                ? Receipt("updated", vm, fields)
                : await ChangeAsync(locals.Find(vm.Name), difference, token) with { Fields = fields };
            bool isNewlyProtected = vm.Protection is null && (protect ?? copyOn is not null);
            return isNewlyProtected ? receipt with { Warnings = [.. receipt.Warnings, .. UncopiedSnapshots(vm)] } : receipt;
        }
        finally
        {
            // If a step fails or the caller disconnects, the earlier steps stay, so they need their event too.
            if (table.Current.Current.Find(vm.Id) is { } now
                && ChangeText.Of(ChangedSettings.Of(vm, now, fields, catalog.Current.Current.NameOf)) is { Length: > 0 } text)
            {
                locals.Of(now).Event("VmChanged", $" was changed: {text}");
            }
        }
    }

    private async Task<ImmutableArray<string>> ProtectAsync(VmRecord vm, bool? protect, string? copyOn, bool dryRun, CancellationToken token)
    {
        if (protect == true || copyOn is not null)
        {
            VmDisk.CheckWritable(vm, "be protected");
            CheckProtected(vm with { Protection = new VmProtection(null, 0) }, await hypervisors.CapabilitiesAsync(token));
        }

        return await protection.ChangeAsync(vm, protect, copyOn, dryRun, token);
    }

    private ImmutableArray<string> UncopiedSnapshots(VmRecord vm) => SnapshotFiles.Of(directories.Of(vm.Name)).Length == 0
        ? []
        : [$"snapshots are not copied: after a failover, VM '{vm.Name}' has none, and node {self.Name} keeps them as disks (kctl get disks)"];

    private static void CheckProtected(VmRecord vm, HostCapabilities host)
    {
        if (vm.Protection is not null && GuestHardware.HasTpm(vm.Os, host))
        {
            throw new RefusedException(
                ErrorCode.FailedPrecondition, $"VM '{vm.Name}' cannot be protected, because its TPM exists only on its node", ["kctl create backup backs the VM up regularly"], "kctl create backup --help");
        }

        if (vm is { Protection: not null, Hypervisor: HypervisorKind.CloudHypervisor })
        {
            throw new RefusedException(
                ErrorCode.FailedPrecondition, $"VM '{vm.Name}' cannot be protected, because it runs with Cloud Hypervisor", ["a VM that was created with --hypervisor qemu can be protected"], $"kctl describe vm {vm.Name}");
        }
    }

    private async Task<VmReceipt> ChangeAsync(VmRecord vm, VmComparison difference, CancellationToken token)
    {
        VmRecord changed = difference.Apply(locals.CheckReady(vm));
        LocalVm local = locals.Of(vm);
        string? warning = null;
        if (changed.DiskBytes is { } bytes && bytes != vm.DiskBytes)
        {
            VmBuilder.CheckGrowth(vm, bytes);
            warning = await diskService.GrowAsync(vm, vm.AllDisks[0], bytes, token) is not { } cause ? null
                : $"the running guest cannot be told of its larger disk ({cause}); it sees it after: kctl restart vm {vm.Name}";
        }

        VmRecord stored = locals.Edit(vm, difference.Apply);
        nics.ApplySpoofing(stored);
        if (difference.Changed.Contains("isos") && local.Monitor is QmpMonitor guest)
        {
            warning ??= await InsertAsync(stored, vm.Isos, guest, token);
        }

        string? doubt = stored.Image.IsNone && difference.Changed.Any(field => field is "sshKeys" or "password")
            ? $"the system of VM '{vm.Name}' is not from a cloud image, so it gets keys and passwords only if it has cloud-init"
            : null;
        VmReceipt receipt = Receipt("updated", stored, difference.Changed) with { Warnings = [.. new[] { warning, doubt }.OfType<string>()] };

        // A booting host starts the VM from files, so report success only when the change is in them.
        try
        {
            await WithinAsync(local, t => local.Status.WhenAsync(s => stored.Equals(s.Prepared) || s.NextStartProblem is not null || s.State == VmState.Failed, t), Grace, token);
            drives.DeleteUnused(stored, vm.Isos);
            return receipt;
        }
        catch (RefusedException)
        {
            return receipt with { Warnings = [.. receipt.Warnings, $"the next start of VM {vm.Name} is not prepared yet, so a reboot may start it as it was"] };
        }
    }

    /// <summary>Gets the ISO files for the CD drives of a VM.</summary>
    /// <exception cref="RefusedException">A file cannot be used, or the VM cannot have CD drives.</exception>
    private async Task<ImmutableArray<VmImage>> FetchAsync(VmRecord vm, ImmutableArray<VmImage> isos, CancellationToken token)
    {
        GuestHardware.CheckDevices(locals.CheckReady(vm).Name, vm.Hypervisor, await hypervisors.CapabilitiesAsync(token), next: $"kctl describe vm {vm.Name}");
        var fetched = ImmutableArray.CreateBuilder<VmImage>(isos.Length);
        foreach (VmImage iso in isos)
        {
            fetched.Add(drives.Find(vm, iso) ?? (await drives.FetchAsync(vm.Name, [iso], progress: null, token))[0]);
        }

        return fetched.ToImmutable();
    }

    /// <summary>Changes the content of the CD drives of a running guest.</summary>
    /// <returns>A warning if the guest does not see the change.</returns>
    private async Task<string?> InsertAsync(VmRecord vm, ImmutableArray<VmImage> before, QmpMonitor guest, CancellationToken token)
    {
        try
        {
            await drives.InsertAsync(vm, before, guest, token);
            return null;
        }
        catch (IOException e)
        {
            return $"the running guest does not see the change of its CD drives ({e.Message}); it does after: kctl restart vm {vm.Name}";
        }
    }

    /// <returns>Null if the size of the disk stays the same.</returns>
    private async Task<IDisposable?> ReserveForResizeAsync(VmRecord vm, VmComparison difference, CancellationToken token) =>
        difference.Changed.Contains("storageSizeBytes") ? await jobs.BeginAsync(locals.CheckReady(vm).Name, Job.Resize, token) : null;

    private async Task<VmReceipt> StartedAsync(VmRecord vm, LocalVm local, VmStatus before, string verb, CancellationToken token)
    {
        VmStatus status = await WithinAsync(
            local,
            t => local.Status.WhenAsync(s => s.State is VmState.Running or VmState.Paused || (s.State == VmState.Failed && !ReferenceEquals(s, before)) || IsOffAgain(s), t),
            Grace * 4,
            token);
        return status.State switch
        {
            VmState.Failed => throw Failed(vm, status),
            VmState.Stopped => throw new RefusedException(
                ErrorCode.FailedPrecondition, $"VM '{vm.Name}' was stopped again, by another command or by its guest", next: $"kctl start vm {vm.Name}"),
            _ => Receipt(verb, locals.Find(vm.Name), []),
        };

        bool IsOffAgain(VmStatus s) => s.State == VmState.Stopped && table.Current.Current.Find(vm.Name) is { IsWanted: false };
    }

    private async Task<T> WithinAsync<T>(LocalVm local, Func<CancellationToken, Task<T>> wait, TimeSpan timeout, CancellationToken token)
    {
        using var limit = new TimeLimit(timeout, time, token);
        try
        {
            return await wait(limit.Token);
        }
        catch (OperationCanceledException) when (!token.IsCancellationRequested)
        {
            throw new RefusedException(
                ErrorCode.Unavailable,
                $"VM '{local.First.Name}' is still {local.Status.Current.State} after {timeout.TotalSeconds:0} s; it goes on by itself",
                local.Status.Current.Reason is { } reason ? [reason] : [],
                $"kctl describe vm {local.First.Name}");
        }
    }

    private static RefusedException Failed(VmRecord vm, VmStatus status) => new(
        ErrorCode.FailedPrecondition, $"VM '{vm.Name}' does not start: {status.Reason}", [$"kctl logs {vm.Name} shows what the guest has written"], $"kctl describe vm {vm.Name}");
}

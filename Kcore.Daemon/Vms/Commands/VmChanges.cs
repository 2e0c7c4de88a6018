using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Events;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Drivers;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Health;
using Kcore.Daemon.Vms.HighAvailability;
using Kcore.Daemon.Vms.Monitors;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Requests;
using Kcore.Daemon.Vms.Running;

namespace Kcore.Daemon.Vms.Commands;

/// <summary>Changes the settings of this node's VMs, for <c>kctl set vm</c> and for manifests.</summary>
internal sealed class VmChanges(
    ICatalog catalog, VmAdmission admission, VmTable table, LocalVms locals, VmReports reports, DiskService diskService, IsoDrives drives,
    HypervisorHost hypervisors, ProtectionService protection, VmJobs jobs, VmNics nics, VmDirectories directories, LocalNode self,
    SizeWarnings sizes, VmAddresses addresses)
{
    /// <summary>How long a change waits until the files for the next start have it.</summary>
    private static readonly TimeSpan Grace = TimeSpan.FromSeconds(15);

    /// <summary>Changes an existing VM to match a request, for manifests.</summary>
    /// <param name="request">As from <see cref="VmNicService.Numbered"/>.</param>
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

        if (request.Hardware is { Machine: { } type } hardware)
        {
            QemuMachines? machines = (await hypervisors.CapabilitiesAsync(token)).For(vm.Hardware).Machines;
            request = request with { Hardware = hardware with { Machine = machines?.Nearest(type) } };
        }

        if (request.Hardware?.Fixed.BootDisk is { } boot && boot != vm.Hardware?.BootDisk)
        {
            HardwareChanges.CheckPresent(vm with { Disks = [.. vm.Disks, .. request.Disks] }, boot);
        }

        VmProcessor? processor = await ProcessorAsync(vm, asked.CpuType, token);
        VmComparison difference = VmComparison.Of(vm, asked, request).AndProcessor(processor);
        if (difference.Immutable.Length > 0)
        {
            throw Errors.Invalid(
                $"VM '{vm.Name}' exists with other values of fields that cannot change: {string.Join(", ", difference.Immutable)}",
                Remedy.Run($"kctl get vm {vm.Name} -o yaml"), "another name creates another VM");
        }

        admission.CheckVlans(vm.Name, request.Nics, vm.Nics);
        admission.CheckSettings(difference.Apply(vm), vm);
        if (difference.Changed.Contains("isos") && !dryRun)
        {
            difference = VmComparison.Of(vm, asked, request with { Isos = await FetchAsync(vm, request.Isos, token) })
                .AndProcessor(processor);
        }

        VmReceipt receipt = await ApplyAsync(vm, difference, request.Protect, request.CopyOn, dryRun, token);
        IEnumerable<string> kept = ChosenModels.IgnoredIn(request.Nics, vm).Select(nic =>
            $"the NIC on {nic.Key} stays {GuestHardware.Nic(vm.Os)}; if the guest has the driver for virtio, stop it and run: "
            + $"kctl set vm {vm.Name} --nic-model virtio --network {nic.Numbered}");
        return receipt with { Warnings = [.. receipt.Warnings, .. kept] };
    }

    /// <param name="caller">The user whose permissions apply when a path is opened. Null if the caller may not use paths.</param>
    public async Task<VmReceipt> SetAsync(
        string name, SetVmRequest request, PathCaller? caller, CancellationToken token, bool dryRun = false)
    {
        VmRecord vm = locals.Find(name);
        if (request.Network?.Trim() is { } selected)
        {
            request = request with { Network = new NicChoice(vm, nics.Of(vm)).Find(selected)?.Key ?? selected };
        }

        VmRequest.CheckMemory(request.MemoryBytes, next: Remedy.Run("kctl set vm --help"));
        VmRequest.CheckDisk(request.StorageSizeBytes, next: Remedy.ShowVm(name));
        string? machine = request.Machine is null ? null
            : HardwareChoice.CheckMachine(name, request.Machine, (await hypervisors.CapabilitiesAsync(token)).For(vm.Hardware));
        ImmutableArray<VmImage>? isos = VmRequest.CheckIsos(request.Isos, caller);
        bool? bootsFromIso = VmRequest.CheckBoot(request.Boot, vm.Os is not null || isos is { IsEmpty: false });
        bool asksNewest = HardwareChoice.Newest.Equals(request.Machine?.Trim(), StringComparison.OrdinalIgnoreCase);
        MachineIdentity? identity = asksNewest ? MachineIdentity.New() : null;
        ImmutableArray<VmNic> spoofing = VmRequest.CheckSpoofing(vm, request);
        ImmutableArray<VmNic> trunks = VmTrunks.Requested(vm, request, catalog.Current.Current.View);
        ImmutableArray<VmNic> links = VmRequest.CheckLink(request.Link) is { } isDown
            ? [.. NicChoice.WithKey(vm, request.Network).Select(n => n.WithLink(isDown))]
            : [];
        VmHardware? hardware = HardwareChanges.Requested(vm, request);
        string? model = request.NicModel is null ? null : HardwareRequest.CheckModel(request.NicModel, "nicModel", DeviceModels.Nics).Name;
        ImmutableArray<VmNic> models = model is null ? [] : [.. NicChoice.WithKey(vm, request.Network).Select(n => n with { Model = model })];
        VmProcessor? processor = await ProcessorAsync(vm, request.CpuType, token);
        VmComparison Compare() => VmComparison.Of(vm, request).AndProcessor(processor)
            .AndMachine(machine, identity, asksNewest && vm.Os == GuestSystem.Windows, asksNewest && HardwareChoice.TunesForLinux(vm))
            .AndDrives(isos, bootsFromIso).AndNics(spoofing, trunks, links).AndAddresses(NicChoice.WithAddress(vm, request))
            .AndHardware(hardware, models, HardwareChanges.AsksNewTpm(request));
        VmComparison difference = Compare();
        admission.CheckVlans(name, difference.Apply(vm).Nics, vm.Nics);
        admission.CheckSettings(difference.Apply(vm), vm);
        if (difference.Changed.Contains("isos") && !dryRun)
        {
            isos = await FetchAsync(vm, isos!.Value, token);
            difference = Compare();
        }

        return await ApplyAsync(vm, difference, request.Protect, request.CopyOn, dryRun, token);
    }

    /// <param name="asked">Null keeps the processor.</param>
    private async Task<VmProcessor?> ProcessorAsync(VmRecord vm, string? asked, CancellationToken token) =>
        asked is null ? vm.Spec.Processor
        : ProcessorChoice.Of(catalog.Current.Current).For(vm, asked, self.Name, await hypervisors.CapabilitiesAsync(token));

    /// <summary>Refuses changes of the hardware that this node or the firmware cannot follow.</summary>
    private async Task CheckHardwareAsync(VmRecord vm, VmComparison difference, CancellationToken token)
    {
        VmRecord wanted = difference.Apply(vm);
        HardwareChanges.CheckBoots(wanted, vm);
        if (vm.Hardware?.Tpm is null && wanted.Hardware?.Tpm is not null && (await hypervisors.CapabilitiesAsync(token)).Tpm is null)
        {
            throw Errors.Precondition(
                $"VM '{vm.Name}' cannot get a TPM, because swtpm is not installed", Remedy.Run("apt-get install swtpm"));
        }

        CheckStopped(vm, difference);
    }

    /// <summary>A running guest must have the hardware of its record, because a live migration and a hot-plug rely on it.</summary>
    private void CheckStopped(VmRecord vm, VmComparison difference)
    {
        if (difference.Changed.Any(field =>
                field is HardwareChanges.Field or HardwareChanges.Controller or HardwareChanges.NicModel or HardwareChanges.NewTpm)
            && (vm.IsWanted || locals.Of(vm).Status.Current.Process is not null))
        {
            throw Errors.Precondition($"VM '{vm.Name}' must be stopped to change its hardware", Remedy.Stop(vm.Name));
        }
    }

    /// <summary>Makes the changes of a request, and records them as one event.</summary>
    private async Task<VmReceipt> ApplyAsync(VmRecord vm, VmComparison difference, bool? protect, string? copyOn, bool dryRun, CancellationToken token)
    {
        admission.CheckOrder(difference.Apply(vm), vm);
        ImportedVmRules.Check(NicChoice.CheckLinks(difference.Apply(vm)));
        await CheckHardwareAsync(vm, difference, token);
        if (difference.Changed.Contains("storageSizeBytes"))
        {
            new DiskStore(directories).CheckSizes(vm, "change its disks");
            VmBuilder.CheckGrowth(vm, difference.Apply(vm).DiskBytes);
        }

        ImmutableArray<string> warnings =
            [.. sizes.Of(difference.Apply(vm), vm), .. ApartFindings.Warnings(difference.Apply(vm), vm, self.Id, catalog.Current.Current)];
        if (difference.Changed.Contains(InheritedGroups.Field))
        {
            warnings = [.. warnings, .. InheritedGroups.WarningsOf(difference.Apply(vm), catalog.Current.Current.View)];
        }

        using IDisposable? resize = dryRun ? null : await ReserveForResizeAsync(vm, difference, token);
        if (difference.Changed.Contains("ip"))
        {
            // A refused address must leave the replica as it is, and the other way round.
            await ProtectAsync(vm, protect, copyOn, dryRun: true, token);
            await addresses.ChangeAsync(vm, difference.Apply(vm), dryRun, token);
        }

        ImmutableArray<string> fields = [.. await ProtectAsync(vm, protect, copyOn, dryRun, token), .. difference.Changed];
        if (dryRun || fields.IsEmpty)
        {
            // The user may repeat a command because of this warning.
            warnings = dryRun ? warnings : [.. warnings, .. await protection.UntilReplicaKnowsAsync(vm, token)];
            return reports.Receipt(fields.IsEmpty ? "unchanged" : "updated", vm, fields) with { Warnings = warnings };
        }

        try
        {
            VmReceipt receipt = difference.Changed.IsEmpty
                ? reports.Receipt("updated", vm, fields)
                : await ChangeAsync(locals.Find(vm.Name), difference, token) with { Fields = fields };
            if (difference.Changed.Contains("ip"))
            {
                receipt = await WithAddressesAsync(locals.Find(vm.Name), receipt, token);
            }

            warnings = [.. warnings, .. await protection.UntilReplicaKnowsAsync(vm, token)];
            bool isNewlyProtected = vm.Protection is null && (protect ?? copyOn is not null);
            return receipt with { Warnings = [.. warnings, .. receipt.Warnings, .. isNewlyProtected ? UncopiedSnapshots(vm) : []] };
        }
        finally
        {
            // If a step fails or the caller disconnects, the earlier steps stay, so they need their event too.
            if (table.Current.Current.Find(vm.Id) is { } now
                && ChangeText.Of(ChangedSettings.Of(vm, now, fields, catalog.Current.Current.NameOf)) is { Length: > 0 } text)
            {
                locals.Of(now).Event(EventTypes.VmChanged, $" was changed: {text}");
            }
        }
    }

    /// <summary>Waits until a VM that is off has its new addresses, and adds what is left to do for them.</summary>
    private async Task<VmReceipt> WithAddressesAsync(VmRecord vm, VmReceipt receipt, CancellationToken token)
    {
        await addresses.SettleAsync(vm, token);
        return receipt with { Vm = reports.Summarise(vm), Warnings = [.. receipt.Warnings, .. addresses.WarningsOf(vm)] };
    }

    private async Task<ImmutableArray<string>> ProtectAsync(VmRecord vm, bool? protect, string? copyOn, bool dryRun, CancellationToken token)
    {
        if (protect == true || copyOn is not null)
        {
            VmDevice.CheckNone(vm, "be protected");
            VmAdmission.CheckProtected(vm with { Protection = new VmProtection(null, 0) });
        }

        if (protect != false && await protection.ChangeAsync(vm, protect, copyOn, dryRun: true, token) is not [])
        {
            new DiskStore(directories).CheckSizes(vm, "get a new replica");
        }

        return await protection.ChangeAsync(vm, protect, copyOn, dryRun, token);
    }

    private async Task<VmReceipt> ChangeAsync(VmRecord vm, VmComparison difference, CancellationToken token)
    {
        VmRecord changed = difference.Apply(locals.CheckReady(vm));
        LocalVm local = locals.Of(vm);
        string? warning = null;
        if (changed.DiskBytes is { } bytes && bytes != vm.DiskBytes)
        {
            warning = await diskService.GrowAsync(vm, vm.AllDisks[0], bytes, token) is not { } cause ? null
                : $"the running guest cannot be told of its larger disk ({cause}); it sees it after: kctl restart vm {vm.Name}";
        }

        VmRecord stored = locals.Edit(vm, present =>
        {
            // No start can begin during the edit.
            CheckStopped(present, difference);
            if (difference.Changed.Contains(HardwareChanges.NewTpm) && TpmReset.Run(directories.Of(vm)) is { } kept)
            {
                warning = $"the old state of the TPM is kept in {kept} on node {self.Name}";
            }

            return difference.Apply(present);
        });
        nics.ApplyPermissions(stored);
        if (difference.Changed.Contains("isos") && local.Monitor is QmpMonitor guest)
        {
            warning ??= await InsertAsync(stored, vm.Isos, guest, token);
        }

        string? doubt = stored.Image.IsNone && difference.Changed.Any(field => field is "sshKeys" or "password")
            ? $"the system of VM '{vm.Name}' is not from a cloud image, so it gets keys and passwords only if it has cloud-init"
            : null;
        string? order = difference.Changed.Contains("after") ? reports.OrderWarning(stored) : null;
        VmReceipt receipt = reports.Receipt("updated", stored, difference.Changed) with { Warnings = [.. new[] { warning, doubt, order }.OfType<string>()] };

        // A booting host starts the VM from files, so report success only when the change is in them.
        // A later record has the change too. A start or a new replica can replace the stored one before it is prepared.
        bool IsPrepared(VmStatus s) => stored.Equals(s.Prepared) || table.Current.Current.Find(vm.Id)?.Equals(s.Prepared) == true
            || s.NextStartProblem is not null || s.State == VmState.Failed;
        bool HasLinks(VmStatus s) => !difference.Changed.Contains("link") || s.Process is null || s.Nics?.Wanted.SequenceEqual(stored.Nics) == true;
        try
        {
            await local.WithinAsync(t => local.Status.WhenAsync(s => IsPrepared(s) && HasLinks(s), t), Grace, token);
            drives.DeleteUnused(stored, vm.Isos);
            return receipt;
        }
        catch (RefusedException)
        {
            string late = HasLinks(local.Status.Current)
                ? $"the next start of VM {vm.Name} is not prepared yet, so a reboot may start it as it was"
                : $"the link of VM {vm.Name} has not changed yet, because its hypervisor does not answer";
            return receipt with { Warnings = [.. receipt.Warnings, late] };
        }
    }

    /// <summary>Gets the ISO files for the CD drives of a VM.</summary>
    /// <exception cref="RefusedException">A file cannot be used, or the VM cannot have CD drives.</exception>
    private async Task<ImmutableArray<VmImage>> FetchAsync(VmRecord vm, ImmutableArray<VmImage> isos, CancellationToken token)
    {
        GuestHardware.CheckDevices(
            locals.CheckReady(vm).Name, vm.Hypervisor, await hypervisors.CapabilitiesAsync(token), next: Remedy.ShowVm(vm.Name));
        if (!isos.IsEmpty && !Host.Files.Exists(directories.Of(vm).Disk))
        {
            // A later mount would hide the files.
            new DiskStore(directories).CheckStorage(vm.Storage, table.Current.Current);
        }

        var fetched = ImmutableArray.CreateBuilder<VmImage>(isos.Length);
        foreach (VmImage iso in isos)
        {
            fetched.Add(drives.Find(vm, iso) ?? (await drives.FetchAsync(vm, [iso], progress: null, token))[0]);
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

    private ImmutableArray<string> UncopiedSnapshots(VmRecord vm) => SnapshotFiles.Of(directories.Of(vm)).Length == 0
        ? []
        : [$"snapshots are not replicated: after a failover, they stay on node {self.Name}, and a rollback needs VM '{vm.Name}' there"];
}

using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Drivers;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Protection;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Requests;
using Kcore.Daemon.Vms.Running;
using Kcore.Daemon.Vms.Seed;

namespace Kcore.Daemon.Vms;

/// <summary>Creates and deletes the VMs of this node at the request of users.</summary>
internal sealed class VmService(
    LocalNode self, ICatalog catalog, VmAdmission admission, VmTable table, LocalVms locals, VmReports reports, VmDisks disks, VmDirectories directories,
    VmRunner runner, HypervisorHost hypervisors, ProtectionService protection, VmHealth health, DeviceService devices,
    SizeWarnings sizes, NextStart start, TimeProvider time)
{
    private static readonly TimeSpan LongestRemoval = TimeSpan.FromSeconds(30);

    private readonly DiskStore _store = new(directories);

    /// <summary>Creates a VM and reports the progress. The last report has the result. The creation continues if the caller disconnects.</summary>
    /// <param name="replaces">See <see cref="ApplyOptions.Replaces"/>.</param>
    public async Task CreateAsync(
        VmRequest request, bool dryRun, Func<VmProgress, Task> report, CancellationToken token, string? replaces = null)
    {
        request = request.WithStoragesOf(directories);
        FailedDrives.Exclude(self.Id, VmDisk.StoragesOf(request.AllDisks), catalog.Current.Current);
        HostCapabilities host = (await hypervisors.CapabilitiesAsync(token)).For(request.Hardware?.Fixed);
        HypervisorChoice choice = HypervisorChoice.Choose(host, request.Hypervisor);
        HardwareChoice.Check(request, choice.Kind, host);
        await TpmVersions.CheckAsync(request.Name, request.Hardware?.TpmStateVersion, host, time, token);
        await admission.AwaitElectionAsync(token);
        await admission.RefreshAsync(request.Name, token);
        admission.Check(request);
        AdvertisedNetwork.Exclude(self.Id, catalog.Current.Current);
        disks.CheckMounted(table.Current.Current);
        _store.CheckStorage(request.Storage, table.Current.Current);
        VmLayout? layout = choice.Kind == HypervisorKind.CloudHypervisor ? null : RestoredLayout(request);
        string? machine = request.Hardware?.Machine ?? layout?.Machine;
        VmRecord asked = request.ToRecord(Uid.NewRandom(), choice.Kind, time.GetUtcNow()) with
        {
            Spec = request.TakesKeysOfNode ? request.Spec with { SshKeys = SshKeys.OfNode() } : request.Spec,
            Identity = request.Hardware?.IdentityOr(MachineIdentity.New()) ?? MachineIdentity.New(),
            Machine = request.Hardware is null && machine is null ? null : host.Machines?.Nearest(machine),
            IsTunedForWindows = request.Os == GuestSystem.Windows,
            Protection = protection.Begin(
                request.Name, request.Nics.Select(n => n.Network), request.Disks, request.Protect, request.CopyOn),
        };
        VmProcessor? processor = ProcessorChoice.Of(catalog.Current.Current).For(asked, request.CpuType, self.Name, host);
        asked = asked with { Spec = asked.Spec with { Processor = processor }, IsTunedForLinux = HardwareChoice.TunesForLinux(asked) };
        admission.CheckOrder(asked, present: null);
        ImportedVmRules.Check(NicChoice.CheckLinks(asked));
        admission.CheckSettings(asked, present: null);
        VmAdmission.CheckProtected(asked);
        if (!asked.Disks.IsEmpty)
        {
            VmDisk.CheckPossible(asked);
            Array.ForEach([.. asked.Disks], d => _store.CheckStorageFor(asked, d.Storage, table.Current.Current));
        }

        choice = choice with { Warnings = [.. choice.Warnings, .. WindowsRequirements.Check(asked, self.Name, host)] };
        Func<VmRecord, VmRecord> withDevices = devices.Assignment(request.Devices);
        _ = withDevices(asked);
        await runner.CheckUnusedAsync(asked, directories.Of(asked), token);
        ImmutableArray<string> kept = [];
        if (dryRun)
        {
            (VmRecord planned, kept) = disks.Settle(asked, dryRun);
            VmRecord? former = replaces is not null && table.Current.Current.Find(replaces) is { IsHere: true } own ? own : null;
            if (replaces is not null && planned.IsWanted
                && start.LackOfMemory(former is null ? [] : [former], planned.Spec.MemoryBytes) is { } lack)
            {
                throw Errors.Precondition($"the successor of VM '{replaces}' could not start: {lack}", Remedy.ShowUsage);
            }

            // The predecessor must not count as another VM.
            VmRecord shown = planned with { Id = former?.Id ?? planned.Id, Name = replaces ?? planned.Name };
            ImmutableArray<string> expected = [.. kept, .. WarningsOf(machine, shown, choice, planned.InstanceId is not null, former)];
            await report(new VmProgress { Vm = new VmReceipt("created", reports.Summarise(planned), [], expected) });
            return;
        }

        VmRecord settled = asked;
        VmRecord vm = locals.TryAdd(request.Name, () =>
        {
            (settled, kept) = disks.Settle(asked);
            VmRecord placed = VmNicRules.WithPorts(settled with { InstanceId = settled.InstanceId ?? DhcpIdentity.NewInstance(settled.Id) });
            return withDevices(layout is null ? placed : VmLayouts.WithPorts(placed, layout));
        }) ?? throw VmAdmission.Exists(request.Name, self.Name);
        ImmutableArray<string> warnings = [.. kept, .. WarningsOf(machine, vm, choice, hasUsers: settled.InstanceId is not null)];
        LocalVm local = locals.Of(vm);
        VmStatus status = await local.FollowAsync(IsSettled, report, token);
        if (status.Refusal is { } refusal)
        {
            await GoneAsync(vm, token);
            throw new RefusedException(
                refusal.Code, refusal.Message, [.. refusal.Details, .. disks.Continues(vm.Name, vm.Image, vm.DiskBytes) ? [] : kept],
                refusal.Remedy);
        }

        VmRecord made = locals.Find(vm.Name);
        await report(new VmProgress { Vm = new VmReceipt("created", reports.Summarise(made), [], warnings) });
    }

    public async Task<VmReceipt> DeleteAsync(string name, bool force, bool keepDisk, CancellationToken token)
    {
        VmRecord vm = locals.Find(name);
        LocalVm local = locals.Of(vm);
        bool isUnreadable = vm.Phase == VmPhase.Unreadable;
        bool runs = isUnreadable
            ? (await runner.LookAsync(vm, directories.Of(vm), token)).Process is not null
            : local.Status.Current.State is VmState.Running or VmState.Starting or VmState.Paused or VmState.Stopping;
        if (!force && runs)
        {
            throw Errors.Precondition(
                $"VM '{name}' runs",
                isUnreadable ? Remedy.Run($"systemctl stop {VmUnits.NameOf(name)}") : Remedy.Stop(name),
                "--force deletes it nevertheless");
        }

        int snapshots = SnapshotFiles.Of(directories.Of(vm)).Length;

        // The file of a disk that is read in a backup is empty, and is deleted.
        IEnumerable<DiskFile> files = _store.Of(name).Where(f => !vm.Disks.Any(d => d.Name == f.Name && d.BackupFile is not null));
        ImmutableArray<string> dataDisks = disks.Owns(vm) ? [.. files.Select(f => _store.Kept.NameFor(name, f.Name))] : [];
        bool hasStorage = _store.HasStorageOf(vm.BootDisk);
        VmReceipt receipt = reports.Receipt("deleted", vm, []) with
        {
            Warnings = [.. WarningsOfDeleting(vm)],
            KeptDisk = keepDisk && hasStorage ? disks.KeptPathOf(vm) : null,
            Snapshots = snapshots == 0 ? null : snapshots,
            KeptDisks = dataDisks.IsEmpty ? null : dataDisks,
        };
        locals.EditUnlessLeaving(vm, v => v with { Phase = VmPhase.Deleting, IsWanted = false, KeepDisk = keepDisk });
        if (!await GoneAsync(vm, token))
        {
            throw Errors.Unavailable(
                $"VM '{name}' is not removed yet; its deletion goes on by itself",
                Remedy.ListVms, local.Status.Current.Reason ?? "it takes longer than usual");
        }

        return receipt;
    }

    /// <summary>No text names another VM, which an operator may not see.</summary>
    private IEnumerable<string> WarningsOfDeleting(VmRecord vm)
    {
        if (!_store.HasStorageOf(vm.BootDisk))
        {
            yield return $"its files stay in storage '{vm.Storage}', which node {self.Name} no longer has";
        }

        if (catalog.Current.Current.View.Vms.Any(other => other.Fact.After == vm.Name))
        {
            yield return $"another VM has --after {vm.Name}, so each of its starts waits in vain";
        }
    }

    /// <summary>Waits until a VM and its NICs are removed, so that the caller can use the name again at once.</summary>
    /// <returns>False if it takes unusually long.</returns>
    private Task<bool> GoneAsync(VmRecord vm, CancellationToken token) => TimeLimit.TryAsync(
        async t =>
        {
            await table.Current.WhenAsync(s => s.Find(vm.Name)?.Id != vm.Id, t);
            await catalog.Current.WhenAsync(
                c => !c.View.Nics.Any(n => n.Node == self.Id
                    && vm.Nics.Any(v => n.Fact.Name == v.NameIn(vm.Name) && c.View.NetworksByUid.GetValueOrDefault(n.Fact.Network)?.Name == v.Network)),
                t);
        },
        LongestRemoval,
        time,
        token);

    private static bool IsSettled(VmStatus s) =>
        s.Refusal is not null || s.IsDelayed || s.State is VmState.Running or VmState.Stopped or VmState.Paused or VmState.Failed;

    /// <summary>Returns the layout that a restore has sent with the disks for this VM.</summary>
    private VmLayout? RestoredLayout(VmRequest request) => DiskLabel.Read(directories.Of(request.Name).Label)?.Origin?.Layout;

    private ImmutableArray<string> WarningsOf(
        string? machine, VmRecord created, HypervisorChoice choice, bool hasUsers, VmRecord? former = null) =>
        [
            .. choice.Warnings, .. VmReports.WarningsOf(created, hasUsers),
            .. reports.OrderWarning(created) is { } order ? [order] : Array.Empty<string>(),
            .. machine is { } asked && created.Machine is { } nearest && asked != nearest
                ? [$"VM '{created.Name}' has the machine type {nearest}, because QEMU on node {self.Name} does not provide {asked}"]
                : Array.Empty<string>(),
            .. health.Memory(created) is { } memory ? [memory] : Array.Empty<string>(),
            .. sizes.Of(created, former is null ? null : former with { DiskBytes = null, Disks = [] }),
            .. ApartFindings.Warnings(created, present: null, self.Id, catalog.Current.Current),
            .. InheritedGroups.WarningsOf(created, catalog.Current.Current.View),
            .. AddressWarnings.Of(created, created.Nics, catalog.Current.Current.View),
            .. LocalNetworks.WarningOf(created, self.Id, catalog.Current.Current) is { } tied ? [tied] : Array.Empty<string>(),
        ];
}

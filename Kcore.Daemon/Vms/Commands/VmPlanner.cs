using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Drivers;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Health;
using Kcore.Daemon.Vms.HighAvailability;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Requests;
using Kcore.Daemon.Vms.Running;
using Kcore.Daemon.Vms.Seed;

namespace Kcore.Daemon.Vms.Commands;

/// <summary>A new VM that has passed all checks. <see cref="VmService.CommitAsync"/> stores it.</summary>
internal sealed record VmPlan
{
    /// <summary>The VM as it would be stored now.</summary>
    public required VmRecord Record { get; init; }

    /// <summary>What would happen to the disks that an earlier VM of this name has left.</summary>
    public required ImmutableArray<string> DiskWarnings { get; init; }

    /// <summary>All other warnings.</summary>
    public required ImmutableArray<string> Warnings { get; init; }

    /// <summary>The VM before <see cref="VmDisks.Settle"/> and <see cref="Complete"/>. The commit repeats both under its lock.</summary>
    public required VmRecord Requested { get; init; }

    /// <summary>Adds the instance id, the PCI ports and the devices of the host. Refuses a device that another VM has.</summary>
    public required Func<VmRecord, VmRecord> Complete { get; init; }
}

/// <summary>The first step of <c>kctl create vm</c>, and all of its dry run: checks a request and builds the record. Stores nothing.</summary>
internal sealed class VmPlanner(
    LocalNode self, ICatalog catalog, VmAdmission admission, VmTable table, VmReports reports, VmDisks disks, VmDirectories directories,
    VmRunner runner, HypervisorHost hypervisors, ProtectionService protection, VmHealth health, DeviceService devices,
    SizeWarnings sizes, NextStart start, TimeProvider time)
{
    private readonly DiskStore _store = new(directories);

    /// <param name="replaces">See <see cref="ApplyOptions.Replaces"/>.</param>
    /// <exception cref="RefusedException">The VM cannot be created.</exception>
    public async Task<VmPlan> PlanAsync(VmRequest request, string? replaces, CancellationToken token)
    {
        request = request.WithStoragesOf(directories);
        FailedDrives.Exclude(self.Id, VmDisk.StoragesOf(request.AllDisks), catalog.Current.Current);
        HostCapabilities host = (await hypervisors.CapabilitiesAsync(token)).For(request.Hardware?.Fixed);
        HypervisorChoice choice = HypervisorChoice.Choose(host, request.Hypervisor);
        await CheckRequestAsync(request, choice.Kind, host, token);

        VmLayout? layout = choice.Kind == HypervisorKind.CloudHypervisor ? null : RestoredLayout(request);
        string? machine = request.Hardware?.Machine ?? layout?.Machine;
        VmRecord requested = RecordOf(request, choice.Kind, machine, host);
        CheckRecord(requested);
        ImmutableArray<string> hostWarnings = [.. choice.Warnings, .. WindowsRequirements.Check(requested, self.Name, host)];
        Func<VmRecord, VmRecord> complete = CompletionOf(request, layout);
        await runner.CheckUnusedAsync(requested, directories.Of(requested), token);

        (VmRecord settled, ImmutableArray<string> diskWarnings) = disks.Settle(requested, dryRun: true);
        VmRecord planned = complete(settled);
        VmRecord? former = replaces is null ? null : CheckReplacement(replaces, planned);

        // The predecessor must not count as another VM.
        VmRecord shown = planned with { Id = former?.Id ?? planned.Id, Name = replaces ?? planned.Name };
        return new VmPlan
        {
            Record = planned,
            DiskWarnings = diskWarnings,
            Warnings = [.. hostWarnings, .. WarningsOf(shown, machine, hasUsers: settled.InstanceId is not null, former)],
            Requested = requested,
            Complete = complete,
        };
    }

    /// <summary>Refuses a request that this host or the cluster cannot serve.</summary>
    private async Task CheckRequestAsync(VmRequest request, HypervisorKind hypervisor, HostCapabilities host, CancellationToken token)
    {
        HardwareChoice.Check(request, hypervisor, host);
        await TpmVersions.CheckAsync(request.Name, request.Hardware?.TpmStateVersion, host, time, token);
        await admission.AwaitElectionAsync(token);
        await admission.RefreshAsync(request.Name, token);
        admission.Check(request);
        AdvertisedNetwork.Exclude(self.Id, catalog.Current.Current);
        disks.CheckMounted(table.Current.Current);
        _store.CheckStorage(request.Storage, table.Current.Current);
    }

    /// <summary>Returns the layout that a restore has sent with the disks for this VM.</summary>
    private VmLayout? RestoredLayout(VmRequest request) => DiskLabel.Read(directories.Of(request.Name).Label)?.Origin?.Layout;

    /// <summary>Chooses what the request leaves open: the ids, the SSH keys, the machine type and the CPU type.</summary>
    private VmRecord RecordOf(VmRequest request, HypervisorKind hypervisor, string? machine, HostCapabilities host)
    {
        VmRecord vm = request.ToRecord(Uid.NewRandom(), hypervisor, time.GetUtcNow()) with
        {
            Spec = request.TakesKeysOfNode ? request.Spec with { SshKeys = SshKeys.OfNode() } : request.Spec,
            Identity = request.Hardware?.IdentityOr(MachineIdentity.New()) ?? MachineIdentity.New(),
            Machine = request.Hardware is null && machine is null ? null : host.Machines?.Nearest(machine),
            IsTunedForWindows = request.Os == GuestSystem.Windows,
            Protection = protection.Begin(
                request.Name, request.Nics.Select(n => n.Network), request.Disks, request.Protect, request.CopyOn),
        };
        VmProcessor? processor = ProcessorChoice.Of(catalog.Current.Current).For(vm, request.CpuType, self.Name, host);
        return vm with { Spec = vm.Spec with { Processor = processor }, IsTunedForLinux = HardwareChoice.TunesForLinux(vm) };
    }

    /// <summary>Refuses settings and disks that do not fit together.</summary>
    private void CheckRecord(VmRecord vm)
    {
        admission.CheckOrder(vm, present: null);
        ImportedVmRules.Check(NicChoice.CheckLinks(vm));
        admission.CheckSettings(vm, present: null);
        VmAdmission.CheckProtected(vm);
        if (!vm.Disks.IsEmpty)
        {
            VmDisk.CheckPossible(vm);
        }

        foreach (VmDisk disk in vm.Disks)
        {
            _store.CheckStorageFor(vm, disk.Storage, table.Current.Current);
        }
    }

    /// <summary>Returns <see cref="VmPlan.Complete"/>.</summary>
    private Func<VmRecord, VmRecord> CompletionOf(VmRequest request, VmLayout? layout)
    {
        Func<VmRecord, VmRecord> withDevices = devices.Assignment(request.Devices);
        return vm =>
        {
            VmRecord placed = VmNicRules.WithPorts(vm with { InstanceId = vm.InstanceId ?? DhcpIdentity.NewInstance(vm.Id) });
            return withDevices(layout is null ? placed : VmLayouts.WithPorts(placed, layout));
        };
    }

    /// <summary>Refuses a successor that could not start after its predecessor has stopped.</summary>
    /// <returns>The predecessor. Null if this node does not have it.</returns>
    private VmRecord? CheckReplacement(string name, VmRecord successor)
    {
        VmRecord? found = table.Current.Current.Find(name);
        VmRecord? former = found is { IsHere: true } ? found : null;
        string? lack = successor.IsWanted ? start.LackOfMemory(former is null ? [] : [former], successor.Spec.MemoryBytes) : null;
        if (lack is not null)
        {
            throw Errors.Precondition($"the successor of VM '{name}' could not start: {lack}", Remedy.ShowUsage);
        }

        return former;
    }

    /// <param name="machine">The machine type that was requested, if any.</param>
    /// <param name="hasUsers">Whether the VM continues with a disk whose guest has run before.</param>
    private IEnumerable<string> WarningsOf(VmRecord vm, string? machine, bool hasUsers, VmRecord? former)
    {
        CatalogSnapshot now = catalog.Current.Current;
        string? otherMachine = machine is not null && vm.Machine is not null && vm.Machine != machine
            ? $"VM '{vm.Name}' has the machine type {vm.Machine}, because QEMU on node {self.Name} does not provide {machine}"
            : null;
        string?[] warnings =
        [
            .. VmReports.WarningsOf(vm, hasUsers),
            reports.OrderWarning(vm),
            otherMachine,
            health.Memory(vm),
            .. sizes.Of(vm, former is null ? null : former with { DiskBytes = null, Disks = [] }),
            .. ApartFindings.Warnings(vm, present: null, self.Id, now),
            .. InheritedGroups.WarningsOf(vm, now.View),
            .. AddressWarnings.Of(vm, vm.Nics, now.View),
            LocalNetworks.WarningOf(vm, self.Id, now),
        ];
        return warnings.OfType<string>();
    }
}

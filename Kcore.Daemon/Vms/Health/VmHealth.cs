using System.Globalization;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Findings;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.HighAvailability;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Running;

namespace Kcore.Daemon.Vms.Health;

/// <summary>Finds VMs of this node that do not run as wanted, and resources of the host that are not sufficient for its VMs.</summary>
internal sealed class VmHealth(
    VmTable table, LocalVms locals, ProtectedVms protectedVms, ICatalog catalog, VmDirectories directories, TimeProvider time)
    : IFindingSource
{
    private const int FullPercent = 90, LastPercent = 97;

    private readonly DiskStore _disks = new(directories);
    private readonly VmDisks _files = new(directories);

    /// <summary>The longest time that a start usually takes. The hypervisor and the networks of the VM must be ready by then.</summary>
    private static readonly TimeSpan _usualStart = TimeSpan.FromMinutes(1);

    public IEnumerable<Finding> Findings
    {
        get
        {
            (VmRecord Vm, VmStatus Status)[] vms = [.. table.Current.Current.Records.Values.Select(v => (v, locals.Of(v).Status.Current))];
            DateTimeOffset now = time.GetUtcNow();
            return
            [
                .. vms.Where(v => !IsLeftOnFailedDrive(v.Vm, catalog.Current.Current))
                    .Select(v => DiskTrouble(v.Vm, v.Status) ?? Trouble(v.Vm, v.Status, now)).OfType<Finding>(),
                .. _disks.Storages.Select(storage => Space(storage, vms)).OfType<Finding>(),
                .. Memory() is { } memory
                    ? [FindingKinds.MemoryOvercommitted.For(memory, Remedy.ShowUsage)]
                    : Array.Empty<Finding>(),
            ];
        }
    }

    /// <summary>Warns if the VMs that should run may need more memory than the host has left.</summary>
    /// <param name="created">A VM to count in addition, whether it is stored already or not.</param>
    public string? Memory(VmRecord? created = null)
    {
        VmRecord[] others = [.. table.Current.Current.Records.Values.Where(v => v.IsWanted && v.Id != created?.Id)];
        VmRecord[] vms = created is { IsWanted: true } ? [.. others, created] : others;
        if (vms.Length == 0)
        {
            return null;
        }

        long memory = vms.Sum(v => v.Spec.MemoryBytes), growth = memory, available = Host.Current.AvailableMemory;

        // Reading a process is expensive, and cannot change the answer once the rest fits.
        for (int i = 0; i < others.Length && growth > available; i++)
        {
            growth -= Math.Min(others[i].Spec.MemoryBytes, locals.Of(others[i]).Status.Current.Process?.MemoryBytes() ?? 0);
        }

        return Memory(vms.Length, memory, growth, available);
    }

    /// <param name="memory">The memory of all VMs that should run, in bytes.</param>
    /// <param name="growth">The part of it that the guests do not use yet.</param>
    /// <param name="available">The memory of the host that is not in use.</param>
    internal static string? Memory(int vms, long memory, long growth, long available) => growth <= available ? null :
        $"{(vms == 1 ? "1 VM has" : $"{vms} VMs have")} {DiskSpace.Text(memory)} of memory and may use {DiskSpace.Text(growth)} more than now, but only {DiskSpace.Text(available)} are available on this host: "
            + "if none is left, the kernel ends a VM";

    /// <summary>Returns why a VM does not run as wanted, or may not do so after a reboot. Null if all is well, or if it is being created, started, stopped or moved.</summary>
    internal static Finding? Trouble(VmRecord vm, VmStatus status, DateTimeOffset now)
    {
        if (vm.Phase == VmPhase.Standby && status.State == VmState.Failed)
        {
            string cause = $"the replica of VM {vm.Name} cannot be kept here: {status.Reason}";
            return FindingKinds.ReplicaFailed.For(vm.Name, cause);
        }

        bool isLate = vm is { IsWanted: true, IsRestarting: false, Phase: VmPhase.Ready }
            && status.State is VmState.Starting or VmState.Stopped
            && now - status.Since >= _usualStart;
        if (!isLate && status.State is not (VmState.Failed or VmState.Paused) && status is not { State: VmState.Running, Reason: not null })
        {
            return status.NextStartProblem is { } problem
                ? FindingKinds.StartNotPrepared.For(
                    vm.Name,
                    $"the next start of VM {vm.Name} cannot be prepared{(vm.IsWanted ? ", so a reboot may start it as it was" : "")}: {problem}",
                    Remedy.ShowVm(vm.Name))
                : null;
        }

        string text = $"{vm.Name} is {status.State}: {status.Reason ?? "it should run"}";
        return FindingKinds.VmNotRunning.For(vm.Name, $"VM {text}", Remedy.ShowVm(vm.Name)) with
        { TextInCheck = text };
    }

    /// <summary>Whether another node runs a VM while a drive of this one has failed. The finding of the drive then says enough.</summary>
    private static bool IsLeftOnFailedDrive(VmRecord vm, CatalogSnapshot now) =>
        now.View.Protections.GetValueOrDefault(vm.Id) is { } row && row.Owner != now.Gossip.Members.Self
        && FailedDrives.FaultOf(now.Gossip.Members.Self, vm.PresentStorages(), now) is not null;

    /// <summary>Reports a disk that is lost or unreadable. It looks at the files again, because late advice could undo a repair.</summary>
    private Finding? DiskTrouble(VmRecord vm, VmStatus status)
    {
        if (vm.Phase != VmPhase.Ready)
        {
            return null;
        }

        ProtectedVm? known = vm.Protection?.Peer is null ? null : protectedVms.Of(vm);
        string? fault = status.LacksDisk || status.ShortDisk is not null || known?.DiskFault is not null ? _files.FaultOf(vm) : null;
        string? error = locals.Of(vm).DiskMark.Error;
        if (fault is null && error is null)
        {
            return null;
        }

        CatalogSnapshot now = catalog.Current.Current;
        bool isOnlyCopy = fault is null && vm.Protection is not { IsDegraded: false };
        (string advice, Remedy? next) = isOnlyCopy ? DiskAdvice.AfterError(now) : DiskAdvice.Of(vm, _files, table.Current.Current, now);
        return FindingKinds.DiskFailing.For(vm.Name, $"VM {vm.Name}: {fault ?? error}", next).WithAdvice(advice);
    }

    /// <summary>Warns if the disks of the VMs may soon fill a disk of the host.</summary>
    /// <param name="storage">As <see cref="VmDisk.Storage"/>.</param>
    private Finding? Space(string? storage, (VmRecord Vm, VmStatus Status)[] vms)
    {
        if (!vms.Any(v => v.Vm.AllDisks.Any(d => d.Storage == storage)))
        {
            return null;
        }

        string directory = _disks.RootOf(storage);
        try
        {
            var drive = Host.Files.SpaceOf(directory);
            string? text = Space(directory, drive.Total, drive.Free, () => vms.SelectMany(v => _disks.Of(v.Vm))
                .Where(d => d.Spec.Storage == storage).Sum(d => Math.Max(0, d.Spec.Bytes - Host.Files.UsedBytes(d.Path))));
            if (text is null)
            {
                return null;
            }

            CatalogSnapshot now = catalog.Current.Current;
            Dispensable? largest = new SpaceAccount(directories).Largest(storage, now.NameOf(now.Gossip.Members.Self));
            string relief = largest is null ? "" : $"; {largest.Text} takes {DiskSpace.Text(largest.Bytes)}, and no VM needs it to run";
            return FindingKinds.StorageNearlyFull.For(storage, text + relief, largest?.Next ?? Remedy.ListStorages);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return FindingKinds.StorageNearlyFull.For(storage, $"the free space of {directory} cannot be read: {e.Message}");
        }
    }

    /// <param name="readGrowth">Returns the bytes by which the sparse disks may still grow. It looks at each file.</param>
    internal static string? Space(string directory, long total, long free, Func<long> readGrowth)
    {
        long percent = total == 0 ? 0 : (total - free) * 100 / total;
        long growth = percent < FullPercent ? 0 : readGrowth();

        // Other words end an acknowledgement, but other numbers do not.
        string urgency = percent >= LastPercent ? "free space now, because " : "";
        return growth == 0 ? null : string.Create(
            CultureInfo.InvariantCulture,
            $"the disk of {directory} is {percent} % full: {DiskSpace.Text(free)} are free and the disks of the VMs "
            + $"may grow by {DiskSpace.Text(growth)}; {urgency}VMs pause when it is full");
    }
}

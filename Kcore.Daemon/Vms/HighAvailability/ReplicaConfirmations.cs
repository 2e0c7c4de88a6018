using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Nics;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Drivers;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Migration;
using Kcore.Daemon.Vms.Records;

namespace Kcore.Daemon.Vms.HighAvailability;

/// <summary>
/// Confirms the replicas on this node to their owners. Each confirmation is a dry run of the failover: it makes the same checks of NICs and hardware, and
/// compares the free memory with all VMs that would start here together.
/// </summary>
internal sealed class ReplicaConfirmations(
    LocalNode self, ICatalog catalog, VmTable table, VmDirectories directories, ReplicaStore store, VmArrivals arrivals,
    HypervisorHost hypervisors, FailoverRisks risks, SilentOwners owners, FormerReplicas former)
{
    /// <summary>Reading the hypervisors starts programs, so their list is used for this long unless it lacks something.</summary>
    private static readonly TimeSpan Freshness = TimeSpan.FromMinutes(10);

    private readonly DiskServers _servers = new(directories);

    private Probe? _probe;

    /// <summary>Serves <see cref="IReplicaHost.ConfirmAsync"/>.</summary>
    public async Task<ConfirmationResult[]> ConfirmAsync(ConfirmationRequest[] reports, CancellationToken token)
    {
        long free = Host.Current.AvailableMemory;
        List<ConfirmationResult> answers = [];
        foreach (ConfirmationRequest report in reports)
        {
            try
            {
                answers.Add(new ConfirmationResult(await AcceptAsync(report, free, token), null));
            }
            catch (RefusedException e)
            {
                answers.Add(new ConfirmationResult(null, new ReplicaRefusal(e.Problem.Code, e.Message)));
            }
        }

        return [.. answers];
    }

    /// <summary>Serves <see cref="IReplicaHost.ReportAsync"/>.</summary>
    /// <inheritdoc cref="ReplicaStore.Accept" path="/exception"/>
    public async Task<ReplicaAnswer> AcceptAsync(ConfirmationRequest report, CancellationToken token)
    {
        if (report.Report is { News: ReplicaNews.Unchanged, Stamps: { } stamps })
        {
            await store.UntilIdleAsync(report.Vm, stamps.Keys, token);
        }

        return await AcceptAsync(report, Host.Current.AvailableMemory, token);
    }

    /// <summary>Returns why the memory of this node is not enough for a VM and the others of its owner. Null if it is.</summary>
    /// <param name="together">The VMs that would start here if the owner failed.</param>
    internal static string? LackOfMemory(IReadOnlyCollection<VmRecord> together, string node, long free) =>
        together.Sum(v => v.Spec.MemoryBytes) is var needed && needed <= free ? null
        : $"{(together.Count == 1 ? "it needs" : $"{together.Count} VMs of its node need")} {DiskSpace.Text(needed)} of memory, "
            + $"and node {node} with {(together.Count == 1 ? "its replica" : "their replicas")} has {DiskSpace.Text(free)} free";

    internal async Task<ReplicaAnswer> AcceptAsync(ConfirmationRequest report, long free, CancellationToken token)
    {
        (VmRecord vm, DateTimeOffset? comparedAt) = store.Accept(report.Vm, report.Copy, report.Report);
        if (report.Report.News == ReplicaNews.Compared)
        {
            former.NoteCompared(vm);
        }

        CatalogSnapshot now = catalog.Current.Current;
        string? obstacle = null;
        try
        {
            foreach (VmNic nic in vm.Nics.Where(n => n.Stage == VmNicStage.Attached))
            {
                MoveCheck.Check(MoveCheck.Find(nic.NameIn(vm.Name), nic.Network, now, self.Id), self.Id, leadsIntoNamespace: false, force: true, now);
            }

            await CheckHardwareAsync(vm, token);
        }
        catch (RefusedException e)
        {
            obstacle = $"it could not start on node {self.Name}: {e.Message}";
        }

        string? lack = obstacle is null && vm.IsWanted ? LackOfMemory(Together(vm, now, free), self.Name, free) : null;
        return new ReplicaAnswer(obstacle ?? lack, comparedAt, FitsAlone: lack is not null && vm.Spec.MemoryBytes <= free)
        {
            Servers = _servers.Of(vm),
            LackOfQuorum = vm.Protection?.Peer is { } owner ? risks.LackOfQuorum(owner) : null,
            LackOfSpace = risks.LackOfSpace() ?? LackOfDiskSpace(vm),
            IsOwnerUnsteady = owners.IsUnsteady(vm, now),
        };
    }

    /// <summary>A replica is thin. On a full file system, its guest would be paused at the first write to a new block.</summary>
    private string? LackOfDiskSpace(VmRecord vm) => !vm.IsWanted ? null : new DiskStore(directories).Of(vm).Reachable
        .Where(disk => Host.Files.SpaceOf(disk.Folder).Free < ByteSize.MiB)
        .Select(disk => $"its guest could not write on node {self.Name}: the file system of {disk.Folder} is full")
        .FirstOrDefault();

    /// <summary>Another VM that is too large by itself would not start, so it takes no memory from this one.</summary>
    private VmRecord[] Together(VmRecord vm, CatalogSnapshot now, long free) =>
    [
        .. table.Current.Current.Records.Values.Where(other => other is { Phase: VmPhase.Standby, IsWanted: true }
            && other.Protection?.Peer == vm.Protection?.Peer && (other.Id == vm.Id || other.Spec.MemoryBytes <= free)
            && (other.Id == vm.Id || (now.View.Protections.GetValueOrDefault(other.Id) is { Ending: ReplicationEnd.None } row && row.Copy == self.Id))),
    ];

    private async Task CheckHardwareAsync(VmRecord vm, CancellationToken token)
    {
        Probe probe = _probe is { } known && Host.Uptime - known.At < Freshness ? known : new Probe(await hypervisors.CapabilitiesAsync(token), Host.Uptime);

        // After a refusal, the user may install what is missing.
        _probe = null;
        arrivals.CheckHardware(vm, directories.Of(vm).Firmware.HasTpm, probe.Host.For(vm.Hardware));
        _probe = probe;
    }

    private sealed record Probe(HostCapabilities Host, TimeSpan At);
}

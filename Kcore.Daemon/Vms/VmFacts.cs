using System.Collections.Immutable;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Cluster.Founding;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.HighAvailability;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Running;
using Kcore.Gossip;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Vms;

/// <summary>Publishes the VMs of this node to the other nodes.</summary>
internal sealed class VmFacts(
    LocalNode self, IOwnFacts cluster, ICatalog catalog, VmTable table, LocalVms locals, VmNics nics, OwnerView owner, ProtectedVms vms,
    DriveWatch drives, DriveFailover failover, TimeProvider time, ILogger logger)
    : Reconciler<ImmutableArray<LocalWrite>>("the published state of the virtual machines", time, logger)
{
    /// <summary>The NICs and the copies of the VMs send no notification.</summary>
    private static readonly TimeSpan PollInterval = TimeSpan.FromSeconds(5);

    /// <summary>Returns the writes that update the published facts to <paramref name="wanted"/>. Empty if nothing has changed.</summary>
    /// <param name="wanted">All VMs of this node. Each id occurs once.</param>
    public static ImmutableArray<LocalWrite> Difference(NodeId self, CatalogView view, IEnumerable<VmFact> wanted)
    {
        LocalWrite[] current = [.. wanted.Select(vm => FactCodec.Publish(vm with { Reason = FactText.Shortened(vm.Reason) }))];
        var published = (view.Origins.Find(self)?.Entries.Values ?? [])
            .Where(e => (FactKind)e.Kind == FactKind.Vm).ToDictionary(e => e.Key, StringComparer.Ordinal);
        return
        [
            .. published.Values.ExceptBy(current.Select(w => w.Key), e => e.Key, StringComparer.Ordinal).Select(e => LocalWrite.Remove(e.Key, e.Kind)),
            .. current.Where(w => published.GetValueOrDefault(w.Key)?.Value.Span.SequenceEqual(w.Value.Span) != true).OrderBy(w => w.Key, StringComparer.Ordinal),
        ];
    }

    /// <summary>Short, because a user may create a deleted VM again at once on another node, which refuses the name until then.</summary>
    protected override TimeSpan Settling => TimeSpan.FromMilliseconds(20);

    protected override IEnumerable<ImmutableArray<LocalWrite>> Plan(Watch read)
    {
        if (read.Read(cluster.State).Phase != ClusterPhase.Member)
        {
            return [];
        }

        read.Within(PollInterval);
        read.Read(drives.Failed);
        IEnumerable<VmFact> wanted = read.Read(table.Current).Records.Values.Where(v => v.IsHere)
            .Select(v => FactOf(v, read.Read(locals.Of(v).Status), HaStatusOf(v, read), FailoverCauseOf(v, read)) with
            {
                NextReplica = v.Protection is null ? null : read.Read(vms.Of(v).Successor).Node,
                ReleasedClaim = v.Protection is null ? 0 : read.Read(vms.Of(v).ReleasedClaim).Index,
            });
        CatalogView view = read.Read(catalog.Current, s => (s.View.Origins.Find(self.Id)?.Vms, s.View.Protections)).View;
        ImmutableArray<LocalWrite> writes = Difference(self.Id, view, wanted);
        return writes.IsEmpty ? [] : [writes];
    }

    /// <summary>Only the latest state counts, so all writes together are one step.</summary>
    protected override object KeyOf(ImmutableArray<LocalWrite> step) => self;

    protected override async Task<StepFailure?> DoAsync(ImmutableArray<LocalWrite> step, CancellationToken token)
    {
        await cluster.PutAsync(step, token);
        return null;
    }

    private VmFact FactOf(VmRecord vm, VmStatus status, HaStatus? ha, string? failoverCause) => new(
        vm.Id, vm.Name, vm.Spec.Cpus, vm.Spec.MemoryBytes, vm.DiskBytes ?? 0, status.State, status.Reason, nics.AttachmentsOf(vm),
        vm.CreatedAt.ToUnixTimeMilliseconds())
    {
        DrainedFrom = vm.DrainedFrom,
        UntilRestart = status.SizeUntilRestart(vm),
        HasNextAddress = status.Process is not null && nics.HasNextAddress(vm),
        Description = vm.Spec.Description,
        Labels = vm.Spec.Labels,
        Apart = vm.Spec.Apart,
        Destination = vm.Phase == VmPhase.Leaving ? vm.Move?.Peer : null,
        After = vm.Spec.After?.Vm,
        Instance = FactText.Shortened(nics.InstanceOf(vm)),
        SeeksFailover = failoverCause is not null,
        FailoverCause = FactText.Shortened(failoverCause),
        LacksMirror = failoverCause is not null && vms.Of(vm).Disk is { IsSilent: true },
        StartedAt = Math.Max(0, status.StartedAt?.ToUnixTimeSeconds() ?? 0),
        Cover = ha switch { null => VmCover.None, { State: HaState.Protected } => VmCover.Complete, _ => VmCover.Incomplete },
        HaState = ha?.State ?? HaState.Unknown,
        HaCause = FactText.Shortened(ha?.Cause?.Text),
    };

    private string? FailoverCauseOf(VmRecord vm, Watch read)
    {
        read.Read(locals.Of(vm).DiskMark.Evidence);
        return failover.SoughtFor(vm);
    }

    /// <summary>Prefers the text of the last event. A number in the present text would change the fact again and again.</summary>
    private HaStatus? HaStatusOf(VmRecord vm, Watch read)
    {
        if (vm.Protection is null)
        {
            return null;
        }

        HaStatus recorded = read.Read(vms.Of(vm).Recorded);
        HaStatus present = owner.StatusOf(vm);
        return present.IsLike(recorded) ? recorded : present;
    }
}

using System.Collections.Immutable;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Vms.Commands;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.HighAvailability;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Snapshots;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Vms;

/// <summary>Applies <see cref="LeftSnapshotRule"/> to the snapshots that failovers have left on this node.</summary>
internal sealed class LeftSnapshotLoop(
    LocalNode self, ICatalog catalog, VmTable table, LeftSnapshots left, VmSnapshots snapshots, VmOwnership ownership, TimeProvider time,
    ILogger logger)
    : HostReconciler("the snapshots that failovers have left", time, logger)
{
    /// <summary>No notification tells that a storage was mounted, or that a node or the Raft log answers again.</summary>
    private static readonly TimeSpan PollInterval = TimeSpan.FromSeconds(30);

    protected override async Task CheckAsync(Watch read, CancellationToken token)
    {
        read.Read(left.Additions);
        VmSet vms = read.Read(table.Current);
        foreach (LeftFolder folder in ReadableFolders())
        {
            read.Within(PollInterval);
            CatalogSnapshot now = read.Read(catalog.Current, s => StandingOf(folder, s));
            try
            {
                await ReviewAsync(folder, vms.Find(folder.Vm), now, token);
            }
            catch (RefusedException)
            {
                // The quorum is missing, or a command changes the snapshots of the VM. The snapshots stay until the next check.
            }
        }
    }

    private static Standing StandingOf(LeftFolder folder, CatalogSnapshot now) =>
        new(now.View.Protections.GetValueOrDefault(folder.Vm), now.View.Vms.Any(v => v.Fact.Id == folder.Vm));

    private ImmutableArray<LeftFolder> ReadableFolders()
    {
        try
        {
            return left.Folders();
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or RefusedException)
        {
            // The drive has its own finding.
            return [];
        }
    }

    private async Task ReviewAsync(LeftFolder folder, VmRecord? vm, CatalogSnapshot now, CancellationToken token)
    {
        Standing standing = StandingOf(folder, now);
        string name = standing.Row?.Name ?? folder.FormerName;
        switch (LeftSnapshotRule.FateOf(standing.Row, standing.IsListed, vm?.Phase))
        {
            case LeftSnapshotFate.Return:
                await snapshots.ReturnLeftAsync(vm!, token);
                break;
            case LeftSnapshotFate.Delete when await IsConfirmedAsync():
                left.DeleteAll(folder, name);
                break;
            case LeftSnapshotFate.Detach when await IsConfirmedAsync():

            // The log is asked after the owner, because a node passes the row on before it forgets a VM that has migrated.
            case LeftSnapshotFate.DetachIfLost when await OwnerLacksAsync(standing.Row, now, token) && await IsConfirmedAsync():
                left.DetachAll(folder, name);
                break;
            default:
                left.Tidy(folder);
                break;
        }

        async Task<bool> IsConfirmedAsync() => StandingOf(folder, await ownership.ReadAsync(token)) == standing;
    }

    private async Task<bool> OwnerLacksAsync(ProtectionFact? row, CatalogSnapshot now, CancellationToken token)
    {
        if (row is null || now.View.Removals.ContainsKey(row.Owner))
        {
            return true;
        }

        VmHolding? holding = row.Owner == self.Id ? ownership.HoldingOf(row.Vm) : await ownership.AskAsync(row.Owner, row.Vm, token);
        return holding is { Phase: null };
    }

    /// <summary>What the catalog says about a VM.</summary>
    private sealed record Standing(ProtectionFact? Row, bool IsListed);
}

using Kcore.Contracts;
using Kcore.Daemon.Api.Forwarding;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Vms.Disks;
using Kcore.Gossip;

namespace Kcore.Daemon.Api.Peers;

/// <summary>Implements <see cref="KeptDiskQuery"/> with the route of <c>kctl get disks</c>, which older nodes have too.</summary>
internal sealed class KeptDiskQueries(ICatalog catalog, NodeProxy proxy, TimeProvider time)
{
    /// <summary>The other node reads all its storages, and a drive may have to spin up for this.</summary>
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(20);

    public async Task<string[]> AskAsync(NodeId node, CancellationToken token)
    {
        using var limit = new TimeLimit(Limit, time, token);
        try
        {
            DiskReport report = await proxy.SendAsync(
                node, HttpMethod.Get, Routes.Disks + "?local=true", null, ApiJson.Default.DiskReport, null, limit.Token);
            return [.. report.Disks.Where(disk => disk.Vm is null).Select(disk => disk.Name)];
        }
        catch (OperationCanceledException) when (!token.IsCancellationRequested)
        {
            throw Errors.Unavailable(
                $"node {catalog.Current.Current.NameOf(node)} does not list its disks, so it may share a directory with this node",
                Remedy.ListDisks);
        }
    }
}

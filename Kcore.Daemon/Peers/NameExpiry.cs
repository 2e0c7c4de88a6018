using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Cluster.Founding;
using Kcore.Daemon.Peers.Forwarding;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Peers;

/// <summary>Withdraws the <see cref="DeletedNames"/> of this node, after it has compared its catalog with those of all others.</summary>
internal sealed class NameExpiry(
    LocalNode self, ClusterLoop cluster, CatalogHub catalog, NodeProxy proxy, TimeProvider time, ILogger logger)
    : HostReconciler("deleted names", time, logger)
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromMinutes(1), AnswerLimit = TimeSpan.FromSeconds(5);

    private readonly DeletedNames _names = new(self.Id);

    protected override async Task CheckAsync(Watch read, CancellationToken token)
    {
        read.Within(PollInterval);
        CatalogSnapshot now = catalog.Current.Current;
        foreach (NodeId node in _names.Awaited(now).Where(n => now.MemberOf(n) is { IsActive: true }).ToArray())
        {
            await TimeLimit.TryAsync(limit => CompareAsync(node, limit), AnswerLimit, Time, token);
        }

        if (_names.Next(catalog.Current.Current, Now) is { Length: > 0 } writes)
        {
            await cluster.PutAsync([.. writes], token);
        }
    }

    private async Task CompareAsync(NodeId node, CancellationToken token)
    {
        try
        {
            string before = catalog.Current.Current.Digest;
            await using NodeAnswer answer = await proxy.RequestAsync(node, HttpMethod.Get, Routes.Digest, null, null, token);
            using var body = new StreamReader(answer.Body);
            string? digest = await body.ReadLineAsync(token);
            if (digest == before || digest == catalog.Current.Current.Digest)
            {
                _names.Confirm(node);
            }
        }
        catch (RefusedException)
        {
            // The next check asks the node again.
        }
    }
}

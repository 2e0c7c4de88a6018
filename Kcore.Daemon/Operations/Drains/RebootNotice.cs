using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Cluster.Founding;
using Kcore.Daemon.Reconciliation;

namespace Kcore.Daemon.Operations.Drains;

/// <summary>Tells the other nodes that this one reboots on request.</summary>
internal sealed class RebootNotice(LocalNode self, IOwnFacts cluster, ICatalog catalog, OwnUnit unit, TimeProvider time)
{
    /// <summary>The daemon has 10 s for its whole stop, and protected VMs need most of them.</summary>
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(1);

    public Task PublishAsync(bool isStopping) => PutAsync(FactCodec.Publish(FactOf(isStopping)));

    public Task WithdrawAsync() => PutAsync(FactCodec.Withdraw(FactOf(isStopping: false)));

    /// <summary>
    /// Call this when the daemon stops. It covers all reboots that systemd performs, also after <c>systemctl reboot</c>.
    /// </summary>
    public async Task StoppingAsync()
    {
        if (await unit.IsHostRebootingAsync(Limit))
        {
            await PublishAsync(isStopping: true);
        }
    }

    private RebootFact FactOf(bool isStopping) =>
        new(catalog.Current.Current.MemberOf(self.Id)?.Epoch ?? 0, time.GetUtcNow() + RebootFact.Allowed, isStopping);

    private async Task PutAsync(Gossip.LocalWrite write)
    {
        try
        {
            await TimeLimit.TryAsync(token => cluster.PutAsync([write], token), Limit, time, CancellationToken.None);
        }
        catch (Exception e) when (e is ObstacleException or NoClusterException)
        {
            // The reboot goes on. The other nodes then report it as a failure.
        }
    }
}

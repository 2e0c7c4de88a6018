using Kcore.Contracts;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Consensus.Maintenance;
using Kcore.Daemon.Nics.Reserve;
using Kcore.Daemon.Tests.Catalog;

namespace Kcore.Daemon.Tests.Nics.Reserve;

public sealed class ReserveLoopTests
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(30);

    [Fact]
    public async Task A_node_fills_its_reserve_and_returns_it_when_it_is_drained()
    {
        await using var node = new LoneNode();
        await node.StartAsync();
        using var stop = new CancellationTokenSource();
        Task running = Task.WhenAll(node.Get<PoolLoop>().RunAsync(stop.Token), node.Get<ReserveLoop>().RunAsync(stop.Token));
        await node.Networks(vxlanDisabled: false).CreateAsync(
            new CreateNetworkRequest { Name = "spare", Type = "vxlan", GatewayIp = "10.91.0.1", EmergencyReserve = 3 }, updates: false, default);
        ReserveStore reserve = node.Get<ReserveStore>();

        await reserve.Current.WhenAsync(r => r.Rows.Values.Count(a => a.Use == ReserveUse.Available) == 3, default).WaitAsync(Timeout);
        node.Identity.Duty = Duty.Drained;
        await reserve.Current.WhenAsync(r => r.Rows.IsEmpty, default).WaitAsync(Timeout);

        await stop.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => running);
    }
}

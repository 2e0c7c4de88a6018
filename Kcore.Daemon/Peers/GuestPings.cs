using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Peers.Forwarding;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Vms.Commands;
using Kcore.Daemon.Vms.Running;
using Kcore.Gossip;

namespace Kcore.Daemon.Peers;

/// <summary>Implements <see cref="GuestPing"/>. The node of the VM sends the ping, because other nodes may have no way to its network.</summary>
internal sealed class GuestPings(LocalNode self, VmReports reports, LocalVms locals, NodeProxy proxy, TimeProvider time)
{
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(5);

    public async Task<bool> AnswersAsync(string vm, CancellationToken token)
    {
        bool answers = false;
        try
        {
            NodeId node = reports.Locate(vm).Node;
            await TimeLimit.TryAsync(async limited => answers = (await PingAsync(vm, node, limited)).Answers, Limit, time, token);
        }
        catch (Exception e) when (e is RefusedException or IOException)
        {
            // The caller asks again.
        }

        return answers;
    }

    private Task<VmPing> PingAsync(string vm, NodeId node, CancellationToken token) => node == self.Id
        ? reports.PingAsync(locals.Find(vm), token)
        : proxy.SendAsync(node, HttpMethod.Get, $"{Routes.Vms}/{vm}{Routes.Ping}", null, ApiJson.Default.VmPing, null, token);
}

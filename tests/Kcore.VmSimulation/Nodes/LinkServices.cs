using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Dataplane.Probes.Links;
using Kcore.Daemon.Operations.Placement;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Requests;
using Kcore.Daemon.Vms.Commands;
using Kcore.Daemon.Vms.Running;
using Kcore.Gossip;
using Kcore.VmSimulation.Qemu;
using Microsoft.Extensions.DependencyInjection;

namespace Kcore.VmSimulation.Nodes;

/// <summary>How the migrations end that no user has asked for.</summary>
internal enum AutomaticMigration
{
    Works,

    /// <summary>As between unequal CPUs, which the simulated hosts do not have.</summary>
    IsRefused,

    /// <summary>It begins, and the hypervisor of the other node crashes.</summary>
    Fails,
}

/// <summary>The loops that move VMs away from a lost LAN, and fakes behind their seams.</summary>
internal static class LinkServices
{
    public static IServiceCollection AddLinks(this IServiceCollection services) => services
        .AddSingleton(new Published<LinkStatus>(LinkStatus.None))
        .AddSingleton<IDirectProbe, WiringProbe>()
        .AddSingleton<AdvertisedWatch>()
        .AddSingleton<IVmMover, LocalMover>()
        .AddSingleton<LanFollowing>();

    private sealed class WiringProbe(SimulatedNode self, TimeProvider time) : IDirectProbe
    {
        public async Task<bool> ReachesAsync(Member node, CancellationToken token)
        {
            SimulatedNode other = self.Cluster[node.Id];
            bool answers = other.Machine.IsOn && other.Side == self.Side && self.Cluster.Wiring.IsDirect(self, other);
            await Task.Delay(answers ? self.Cluster.Scheduler.Latency() : Timeout.InfiniteTimeSpan, time, token);
            return answers;
        }
    }

    /// <summary>Moves the VMs of its own node, without a task.</summary>
    private sealed class LocalMover(SimulatedNode self, VmMigrations moves, LocalVms locals) : IVmMover
    {
        public Task MoveAsync(
            string vm, MoveVmRequest request, ApiCaller? caller, Func<VmProgress, Task> report, CancellationToken token)
        {
            if (self.Cluster.AutomaticMigration == AutomaticMigration.IsRefused)
            {
                throw Errors.Precondition("the other node lacks the CPU model", Remedy.ListNodes);
            }

            if (self.Cluster.AutomaticMigration == AutomaticMigration.Fails)
            {
                // The other node would start the hypervisor again, a few seconds later.
                request = request with { TimeoutSeconds = 2 };
                self.Cluster.Scheduler.Observe(KillArrivingHypervisorAsync());
            }

            return moves.MoveAsync(locals.Find(vm), request, report, token);
        }

        private async Task KillArrivingHypervisorAsync()
        {
            await self.Cluster.Scheduler.AtOnceWhenAsync(() => Arriving() is not null, seconds: 30);
            Arriving()?.Process.Exit();

            SimulatedQemu? Arriving() =>
                self.Cluster.Nodes.SelectMany(node => node.Machine.Hypervisors).FirstOrDefault(qemu => qemu.State == "inmigrate");
        }
    }
}

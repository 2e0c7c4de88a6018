using Kcore.Contracts;
using Kcore.Daemon.Api.Placement;
using Kcore.Daemon.Api.Requests;
using Kcore.Daemon.Dataplane.Links;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Vms;
using Kcore.Daemon.Vms.Running;
using Microsoft.Extensions.DependencyInjection;

namespace Kcore.VmSimulation.Nodes;

/// <summary>The loops that move VMs away from a lost LAN, and fakes behind their seams.</summary>
internal static class LinkServices
{
    public static IServiceCollection AddLinks(this IServiceCollection services) => services
        .AddSingleton(new Published<LinkStatus>(LinkStatus.None))
        .AddSingleton<IVmMover, LocalMover>()
        .AddSingleton<LanFollowing>();

    /// <summary>Moves the VMs of its own node, without a task.</summary>
    private sealed class LocalMover(VmMoves moves, LocalVms locals) : IVmMover
    {
        public Task MoveAsync(
            string vm, MoveVmRequest request, ApiCaller? caller, Func<VmProgress, Task> report, CancellationToken token) =>
            moves.MoveAsync(locals.Find(vm), request, report, token);
    }
}

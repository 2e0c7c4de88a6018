using System.Net;
using System.Net.Sockets;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Dataplane.Facts;
using Kcore.Daemon.Programs;
using Kcore.Daemon.Reconciliation;
using Kcore.Netlink.Route;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Nics;

/// <summary>
/// Removes the empty bridge of a routed network after this node has given up its subnet. The standard plugin leaves the bridge behind, and its address
/// would block every later network with this name or range.
/// </summary>
internal sealed class SubnetBridgeLoop(
    LocalNode self, CatalogHub catalog, Published<IntendedState> intended, HomeNamespace home, TimeProvider time, ILogger logger)
    : HostReconciler("the bridges of routed networks", time, logger)
{
    /// <summary>The host sends no notification when the last container of a bridge ends.</summary>
    private static readonly TimeSpan PollInterval = TimeSpan.FromSeconds(5);

    /// <summary>Removes the bridges without ports that have an address outside their subnet. Returns false if such a bridge still has ports.</summary>
    /// <param name="subnets">See <see cref="SubnetRules.Bridges"/>.</param>
    internal static bool RemoveStale(RouteSocket socket, IReadOnlyDictionary<string, IPNetwork?> subnets)
    {
        bool isDone = true;
        foreach (LinkInfo bridge in socket.DumpLinks("bridge").Where(b => subnets.ContainsKey(b.Name)))
        {
            // The plugin adds the address after the first port, so a bridge that it is just creating stays.
            IPNetwork? own = subnets[bridge.Name];
            if (socket.DumpAddresses(bridge.Index).All(a => a.Address.AddressFamily != AddressFamily.InterNetwork || own?.Contains(a.Address) == true))
            {
                continue;
            }

            if (socket.DumpLinks(master: bridge.Index).Count > 0)
            {
                isDone = false;
                continue;
            }

            RouteBatch batch = new();
            batch.DeleteLink(bridge.Index);
            socket.Execute(batch).ThrowIfFailed();
        }

        return isDone;
    }

    protected override Task CheckAsync(Watch read, CancellationToken token)
    {
        // The intent changes with every NIC, so the loop watches only the networks and this node's subnets.
        IntendedState state = read.Read(
            intended, s => s.Intent is { Self.DeletionsHeldBack: null } i ? string.Join(' ', i.Routed.Select(r => (r.Name, r.HasSubnet))) : null);
        CatalogView view = read.Read(catalog.Current, s => s.View.Verdicts).View;
        if (state.Intent is not { Self.DeletionsHeldBack: null } intent || SubnetRules.Bridges(view, self.Id) is not { Count: > 0 } subnets)
        {
            return Task.CompletedTask;
        }

        // A node that leaves or is reset wants no network, although its catalog can still have the subnets.
        using RouteSocket socket = home.OpenRoute();
        if (!RemoveStale(socket, intent.Routed.IsEmpty ? subnets.ToDictionary(s => s.Key, _ => (IPNetwork?)null, StringComparer.Ordinal) : subnets))
        {
            read.Within(PollInterval);
        }

        return Task.CompletedTask;
    }
}

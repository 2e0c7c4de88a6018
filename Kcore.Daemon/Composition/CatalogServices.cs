using System.Net;
using Kcore.Daemon.Attachments;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Groups;
using Kcore.Daemon.Catalog.Networks;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Daemon.Findings;
using Kcore.Daemon.Hosting;
using Kcore.Daemon.Operations.Health;
using Kcore.Daemon.Reconciliation;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Composition;

internal static class CatalogServices
{
    /// <summary>
    /// Registers the catalog: the nodes, networks, NICs and VMs that all nodes know, as facts replicated by gossip. Also registers the service that
    /// creates and deletes networks.
    /// </summary>
    public static IServiceCollection AddCatalog(this IServiceCollection services, DaemonOptions options, string version) => services
        .AddSingleton(p => Self(options, version, p))
        .AddSingleton(p => new HostDevices(p.GetRequiredService<Published<Underlay>>(), options.Dataplane.GatewayInterface, HostInterfaceReader.Read))
        .AddSingleton<IFindingSource>(p => new GuestFindings(p.GetRequiredService<CatalogHub>()))
        .AddSingleton<IFindingSource, FloatingFindings>()
        .AddSingleton<CatalogFindings>()
        .AddSingleton<IFindingSource, SearchFindings>()
        .AddWitnessCheck(options.Node)
        .AddSingleton<GroupService>()
        .AddSingleton<IFindingSource>(p => p.GetRequiredService<CatalogFindings>())
        .AddSingleton<ICatalog>(p => p.GetRequiredService<CatalogHub>())
        .AddLoop<CatalogHub>((catalog, token) => catalog.RunAsync(token))
        .AddReconciler<NetworkService>();

    private static IServiceCollection AddWitnessCheck(this IServiceCollection services, NodeOptions options) =>
        options.Witness ? services.AddSingleton<WitnessCheck>().AddSingleton<IFindingSource>(p => p.GetRequiredService<WitnessCheck>()) : services;

    private static LocalNode Self(DaemonOptions options, string version, IServiceProvider p)
    {
        ILogger logger = p.GetRequiredService<ILogger>();
        NodeIdentity identity = p.GetRequiredService<NodeIdentity>();
        bool isWitness = options.Node.Witness && p.GetRequiredService<WitnessCheck>().HasPassed;
        bool vxlanDisabled = isWitness || IsVxlanDisabled(options.Dataplane, p.GetRequiredService<AttachmentTable>().Current.Current, logger);
        var self = new LocalNode(
            identity.Id, NameOf(options.Node), vxlanDisabled, version, (ushort)options.Dataplane.WireguardPort, (ushort)options.Cluster.GossipPort, (ushort)options.Cluster.RaftPort);
        NodeLog.Starting(logger, version, self.Name, self.Id.ToString(), vxlanDisabled);
        return self with { IsWitness = isWitness, Site = options.Node.Site is "" ? null : options.Node.Site };
    }

    private static string NameOf(NodeOptions options)
    {
        if (options.Name is { } given)
        {
            return given;
        }

        // Host names follow looser rules than node names. Reject an invalid one here, because other nodes could not decode it.
        string host = Dns.GetHostName();
        return NodeOptions.IsName(host)
            ? host
            : throw new ConfigurationException($"the host name '{host}' cannot be the node's name: give one with --node-name (1 to 63 letters, digits, dots and dashes)");
    }

    /// <summary>
    /// Decides whether VXLAN is disabled on this node. The setting is ignored while NICs of this node use overlays, because it would disconnect
    /// running guests.
    /// </summary>
    private static bool IsVxlanDisabled(DataplaneOptions options, AttachmentSet attachments, ILogger logger)
    {
        bool asked = options.DisableVxlan || File.Exists(options.DisableMarker);
        if (asked && attachments.Wanted.Any(a => !a.Local))
        {
            NodeLog.VxlanInUse(logger, string.Join(", ", attachments.Wanted.Where(a => !a.Local).Select(a => $"{a.Name} on {a.NetworkName}")));
            return false;
        }

        return asked;
    }
}

using System.Collections.Immutable;
using System.Net;
using Kcore.Contracts;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Cluster.Addressing;

namespace Kcore.Daemon.Catalog.Networks;

/// <summary>Which ranges a mesh can have, as far as the catalog shows. Each node also checks its own host. Pure.</summary>
internal static class MeshRanges
{
    private static readonly IPNetwork[] _private =
        [.. ((string[])["10.0.0.0/8", "100.64.0.0/10", "172.16.0.0/12", "192.168.0.0/16", "198.18.0.0/15"]).Select(IPNetwork.Parse)];

    private static readonly IPNetwork _ofTests = IPNetwork.Parse("198.18.128.0/17");

    /// <summary>
    /// The ranges that a cluster tries by itself, in this order. A proxy that has the first one can have all of 198.18.0.0/15, and
    /// Tailscale drops packets from 100.64.0.0/10.
    /// </summary>
    public static ImmutableArray<IPNetwork> Automatic { get; } =
        [MeshAddresses.DefaultRange, .. ((string[])["10.198.0.0/17", "172.29.128.0/17", "10.141.128.0/17"]).Select(IPNetwork.Parse)];

    /// <summary>Returns a clause that says why no mesh can have a range, or null.</summary>
    public static string? FaultOf(IPNetwork range)
    {
        if (range.PrefixLength != MeshAddresses.PrefixLength || !_private.Any(scope => scope.Contains(range.BaseAddress)))
        {
            return $"it is not a private IPv4 range of /{MeshAddresses.PrefixLength}";
        }

        if (MeshPool.Overlaps(range))
        {
            return $"encrypted networks use {MeshPool.Network}";
        }

        return range == _ofTests ? "the tests of the cluster and of backups use it" : null;
    }

    /// <summary>Returns the ranges that a change to the mesh may take, in order. Some of them may be in use.</summary>
    public static ImmutableArray<IPNetwork> Options(MeshSetting setting, CatalogSnapshot now) =>
        setting.IsRangeFixed || setting.IsOn || now.AnyLacks(Feature.MeshRanges) ? [setting.Range] : Automatic;

    /// <summary>Returns the free ranges to suggest instead of one. Those after it come first, so that advice leads in no circle.</summary>
    public static IEnumerable<IPNetwork> InsteadOf(IPNetwork taken, CatalogView view) =>
        Automatic.Skip(Automatic.IndexOf(taken) + 1).Union(Automatic.Remove(taken)).Where(range => UserOf(range, view) is null);

    /// <summary>Returns the range that the mesh uses and that overlaps a subnet, or null.</summary>
    public static IPNetwork? Overlapping(IPNetwork subnet, CatalogSnapshot now) =>
        MeshSetting.Of(now).RangesInUse.Where(range => HostSubnets.Overlap(subnet, range)).Cast<IPNetwork?>().FirstOrDefault();

    /// <summary>Returns the name of something that has addresses of a range, or null.</summary>
    public static string? UserOf(IPNetwork range, CatalogView view)
    {
        Network? network = view.AllNetworks.FirstOrDefault(n => n.Spec.HasGateway && HostSubnets.Overlap(n.Spec.Subnet, range));
        if (network is not null)
        {
            return $"network '{network.Name}'";
        }

        if (HostSubnets.Overlap(view.TransitRange ?? TransitRange.Default, range))
        {
            return "the transit range";
        }

        if (ClusterLinks.Of(view).Any(link => HostSubnets.Overlap(link, range)))
        {
            return "a link between hosts";
        }

        NodeFact? node = view.Nodes.Values.FirstOrDefault(n => n.CardAddresses.All.Append(n.HostAddress).Any(range.Contains));
        return node is null ? null : $"node {node.Name}";
    }
}

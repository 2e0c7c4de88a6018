using System.Collections.Immutable;
using System.Net;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Groups;
using Kcore.Daemon.Catalog.Networks;
using Kcore.Daemon.Catalog.View;
using Kcore.Gossip;

namespace Kcore.Daemon.Dataplane.Desired;

/// <summary>A port at the address of the cluster. Every server has its rules, so that none changes when the address moves.</summary>
/// <param name="IsRelayed">True if it leads to the same port of another node, because only that node forwards it to the guest.</param>
internal sealed record ClusterPortIntent(PublishedPort Port, bool IsRelayed)
{
    /// <summary>The name of these ports in plans, in the place of a network.</summary>
    public const string Name = "(cluster address)";

    /// <summary>The destinations of relayed ports.</summary>
    public const string Relayed = "inet cluster_relays4";

    /// <summary>The other node would answer the client directly, from an address that the client has not asked.</summary>
    public const string Masquerade = "ct status dnat ip daddr . meta l4proto . th dport @cluster_relays4 masquerade";

    public IEnumerable<(string Set, string Element)> Elements =>
        IsRelayed ? [(NftSkeleton.Published, Port.Element), (Relayed, Port.Opened), .. Port.GuardElements] : Port.Elements;

    /// <param name="intent">The networks of this node, with the ports that it publishes at its own address.</param>
    public static ImmutableArray<ClusterPortIntent> Of(DataplaneIntent intent, CatalogSnapshot now)
    {
        if (ClusterAddress.Of(now.View) is not { } address || now.IsWitness(intent.Self.Uid))
        {
            return [];
        }

        PublishedPort[] own = [.. intent.Published];

        RuleParties parties = new(now.View, intent.Self.Uid);

        // --external-ip can name the address of the cluster, and a key of a map can have only one value.
        return [.. ClusterPorts.Of(now).Select(Forward).OfType<ClusterPortIntent>().Where(p => own.All(o => !o.Key.Equals(p.Port.Key)))];

        ClusterPortIntent? Forward(ClusterPort port)
        {
            if (PortChecks.IsOpenOn(port.Rule, port.Network, intent.Self.Uid, now))
            {
                return Array.Find(own, p => p.Key.Equals((intent.Self.HostAddress, port.Rule.Protocol, port.Rule.Port))) is { } here
                    ? new ClusterPortIntent(here with { External = address }, IsRelayed: false)
                    : null;
            }

            IEnumerable<IPAddress> nodes =
                from node in now.View.Nodes
                where PortChecks.IsOpenOn(port.Rule, port.Network, node.Key, now)
                orderby now.Gossip.Members.Find(node.Key) is not { Status: MemberStatus.Alive or MemberStatus.Suspect }, node.Key
                select node.Value.HostAddress;
            IPAddress? other = nodes.FirstOrDefault();
            if (other is null)
            {
                return null;
            }

            string? guest = GuestOf(port, now.View);
            PublishedPort relayed = new(address, port.Rule.Protocol, port.Rule.Port, other, port.Rule.Port)
            {
                Guard = guest is null ? null : PortGuard.Of(GroupedNic.Named(guest, now.View), port.Rule, now.View, parties),
            };
            return new ClusterPortIntent(relayed, IsRelayed: true);
        }
    }

    private static string? GuestOf(ClusterPort port, CatalogView view) => port.Rule switch
    {
        { Floating: { } shared } => view.FloatingOf(port.Network.Uid).FirstOrDefault(floating => floating.Address.Equals(shared))?.Holder,
        { Nic: null } => view.NicsOf(port.Network.Uid).FirstOrDefault()?.Fact.Name,
        _ => port.Rule.Nic,
    };
}

using Kcore.Contracts;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Groups;
using Kcore.Daemon.Catalog.View;

namespace Kcore.Daemon.Catalog.Networks;

/// <summary>Describes the forwarded ports of all networks. Pure.</summary>
internal static class ForwardedPorts
{
    public static IEnumerable<ForwardedPort> In(CatalogSnapshot now) =>
        from network in now.View.AllNetworks
        from rule in PortChecks.Named(network.Spec, now).Ports.Rules
        orderby network.Name, rule.Port
        select Describe(rule, network, now);

    private static ForwardedPort Describe(PublishRule rule, Network network, CatalogSnapshot now)
    {
        NicFact? nic = NicOf(rule, network, now.View);
        string? home = network.Home is null ? null : now.NameOf(network.Home.Value);
        PortRange port = PortRange.Of((int)rule.Protocol, rule.TargetPort, rule.TargetPort);
        string[] limiting =
        [
            .. from @group in now.View.Groups
               where nic is not null && @group.Limits(GroupedNic.Of(nic)) && @group.Rules.Any(own => own.Restricts(port))
               select @group.Name,
        ];
        string target = rule.Nic ?? nic?.Name ?? "";
        return new ForwardedPort(
            network.Name, (rule with { Nic = target }).ToString(), rule.Port, rule.ProtocolName, target, rule.TargetPort)
        {
            NetworkNode = home,
            Node = rule.Host ?? home,
            Guest = nic is null ? null : GuestPattern.OwnerOf(nic.Name).ToString(),
            Urls = PortUrls.Of(rule, network, now),
            LimitedBy = [.. limiting],
        };
    }

    /// <summary>A rule without a target leads to the only NIC of its network.</summary>
    private static NicFact? NicOf(PublishRule rule, Network network, CatalogView view)
    {
        if (rule.Nic is null)
        {
            return view.NicsOf(network.Uid).Take(2).ToArray() is [var only] ? only.Fact : null;
        }

        string name = view.FloatingOf(network.Uid).FirstOrDefault(shared => shared.Address.Equals(rule.Floating))?.Holder ?? rule.Nic;
        return view.Named(network.Uid, name).FirstOrDefault()?.Fact;
    }
}

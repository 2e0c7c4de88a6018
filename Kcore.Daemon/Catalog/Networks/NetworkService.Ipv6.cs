using System.Collections.Immutable;
using System.Net;
using Kcore.Contracts;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Validation;
using Kcore.Gossip;

namespace Kcore.Daemon.Catalog.Networks;

// IPv6 of networks.
internal sealed partial class NetworkService
{
    /// <param name="home">The node that has the network. Null for an overlay.</param>
    /// <exception cref="RefusedException">FailedPrecondition: another network or this host has the IPv6 prefix.</exception>
    private void CheckPrefix(string name, NodeId? home, NetworkSpec spec, CatalogSnapshot now)
    {
        if (spec.Prefix6 is not { } first || first.Equals(IPAddress.IPv6Any))
        {
            return;
        }

        var prefix = new IPNetwork(first, Ipv6.PrefixLength);
        if (now.View.AllNetworks.FirstOrDefault(n => n.Name != name && n.Prefix6 == prefix) is { } other)
        {
            throw Errors.Precondition($"{prefix} is the IPv6 prefix of network '{other.Name}'", Remedy.ShowNetwork(other.Name));
        }

        // Other hosts can have IPv6 even if this one has none.
        if ((home is null || home == self.Id) && HostSubnets.HasIpv6 && HostSubnets.ObstacleTo(prefix) is { } obstacle)
        {
            throw Errors.Precondition(
                obstacle, Remedy.ListNetworks, "the network needs a prefix of its own, which the router sends to the hosts");
        }
    }

    /// <summary>
    /// Names public networks, a way out that avoids the VLAN, and the guests that have no IPv6 address yet. Null if there is none.
    /// </summary>
    private static ImmutableArray<string>? WarningsOf(Decision decision, CatalogSnapshot now)
    {
        bool isRelevant = decision.Existing is null
            || decision.Changes.Any(
                c => c is "publish" or "externalIp" or "nodes" or "publicAccess" or "encryption" or "vlanRouter" or "ipv6");
        if (decision.Spec is not { } spec || !isRelevant)
        {
            return null;
        }

        ImmutableArray<string> warnings =
        [
            .. decision.Existing is null
                ? PublicNetworks.WarningsForNew(decision.Name, spec, decision.IsEncryptionLeftOpen, now)
                : PublicNetworks.WarningsForChange(decision.Name, decision.Existing.Spec, spec, now),
            .. (decision.Existing is null || decision.Changes.Contains("vlanRouter")) && VlanRequest.NoteOn(decision.Name, spec) is { } note
                ? (string[])[note] : [],
            .. decision.Existing is { } existing && decision.Changes.Contains("ipv6") && spec.Prefix6 is not null && now.View.NicsOf(existing.Uid).Any(n => n.Fact.Netns is null)
                ? (string[])["VMs that run have their IPv6 address after kctl restart vm NAME"]
                : [],
        ];
        return warnings.IsEmpty ? null : warnings;
    }
}

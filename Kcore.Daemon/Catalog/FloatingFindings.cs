using System.Net;
using Kcore.Contracts;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Networks;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Findings;
using Kcore.Gossip;

namespace Kcore.Daemon.Catalog;

/// <summary>
/// Finds floating addresses that a new NIC could get or has got. Kcore does not reserve them itself, because a guest could then use up the addresses of its
/// network.
/// </summary>
internal sealed class FloatingFindings(ICatalog catalog) : IFindingSource
{
    public IEnumerable<Finding> Findings => Finding.ClusterWide(Find(catalog.Current.Current));

    internal static IEnumerable<Finding> Find(CatalogSnapshot now)
    {
        foreach (IGrouping<NetworkUid, FloatingAddress> addresses in now.View.Floating.GroupBy(f => f.Claim.Network))
        {
            Network network = now.View.NetworksByUid[addresses.Key];
            foreach (FloatingAddress twice in addresses.Where(f => f.AssignedTo is not null))
            {
                yield return FindingKinds.FloatingTaken.For(
                    $"{twice.Address}",
                    $"network {network.Name}: '{twice.Holder}' uses {twice.Address} as a floating address, "
                        + $"but NIC '{twice.AssignedTo}' has got it",
                    Remedy.ListAddresses(network.Name))
                    .WithAdvice("give one of them another address")
                    .WithGuests(twice.Holder, twice.AssignedTo!);
            }

            if (addresses.Where(f => f.AssignedTo is null && IsAssignable(f.Address, network, now.View)).ToArray() is [var first, .. var more])
            {
                string text = $"network {network.Name}: a new NIC can get the floating address {first.Address} of '{first.Holder}'"
                    + (more.Length == 0 ? "" : $", and {more.Length} more");
                string nic = $"floating-{first.Address}".Replace('.', '-');
                (string advice, Remedy next) = network.Spec.IsTranslated && GuestRange.Of(network.Spec) is var range
                    ? ($"choose one outside of {range.First} - {range.Last}", Remedy.ShowNetwork(network.Name))
                    : ("reserve it, or choose another one if it was assigned before",
                        Remedy.Run($"kctl reserve nic {nic} --network {network.Name} --ip {first.Address}"));
                yield return FindingKinds.FloatingUnreserved.For(network.Name, text, next).WithAdvice(advice).WithGuests(first.Holder);
            }
        }
    }

    private static bool IsAssignable(IPAddress address, Network network, CatalogView view) => network.Spec.IsTranslated
        ? GuestRange.Of(network.Spec).Contains(address)
        : !network.Spec.Excluded.Contains(address)
            && !(view.Origins.GetValueOrDefault(NodeId.Raft)?.Reserved ?? []).Any(l => l.Network == network.Uid && l.Address.Equals(address));
}

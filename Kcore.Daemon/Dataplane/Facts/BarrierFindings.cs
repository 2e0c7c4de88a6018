using System.Globalization;
using System.Net;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Groups;
using Kcore.Daemon.Catalog.Naming;
using Kcore.Daemon.Catalog.Validation;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Findings;
using Kcore.Gossip;

namespace Kcore.Daemon.Dataplane.Facts;

/// <summary>Names the senders that the limits for all guests have stopped on this node, and that they would still stop.</summary>
internal sealed class BarrierFindings(CatalogHub catalog, DataplaneReports kernel) : IFindingSource
{
    /// <summary>For each kind. A scan can cause hundreds of refusals.</summary>
    private const int FindingsMax = 10;

    public IEnumerable<Finding> Findings => Of(catalog.Current.Current, kernel.Status.Current.Barred);

    internal static IEnumerable<Finding> Of(CatalogSnapshot now, BarredTraffic barred)
    {
        RuleParties parties = new(now.View, now.Gossip.Members.Self);
        return barred.Packets.Select(packets => Of(packets, parties, now))
            .Concat(barred.Vlans.GroupBy(each => (each.Network, each.Nic), each => each.Vlan).Select(nic => OfVlans(nic, now)))
            .OfType<Finding>()
            .DistinctBy(finding => finding.Key)
            .GroupBy(finding => finding.Key.Kind, StringComparer.Ordinal)
            .SelectMany(kind => kind.Take(FindingsMax));
    }

    private static Finding? Of(BarredPackets packets, RuleParties parties, CatalogSnapshot now)
    {
        (IPAddress source, IPAddress target, RulePort port) = (packets.Source, packets.Destination, new(packets.Protocol, packets.Port));
        if (packets.Barrier == BarrierKind.ClosedNetwork)
        {
            Network? closed = NetworkAt(target, now.View);
            return closed is null || !BarrierAdvice.IsClosed(closed)
                ? null
                : Create(FindingKinds.ClosedToSender, closed.Name, BarrierAdvice.OfClosed(source.ToString(), closed, now));
        }

        string? nic = parties.At(source).Guests.FirstOrDefault();
        if (nic is null)
        {
            bool isPod = NetworkAt(source, now.View)?.Spec.IsRouted == true && packets.Barrier == BarrierKind.HostPrivilege;
            return isPod ? Create(FindingKinds.HostPrivilege, $"pods to {target}", BarrierAdvice.OfPod(source, target, port)) : null;
        }

        bool isToHost = packets.Barrier == BarrierKind.HostPort;
        if (ExemptionAdvice.IsExempt(nic, parties.At(target), port, isToHost, now.View, now.Gossip.Members.Self))
        {
            return null;
        }

        Finding finding = isToHost
            ? Create(FindingKinds.HostPort, $"{nic} to {port}", BarrierAdvice.OfHostPort(nic, target, port, now.View))
            : Create(FindingKinds.HostPrivilege, $"{nic} to {target}", BarrierAdvice.OfPrivilege(nic, target, port, now.View));
        return finding with { Vms = [GuestPattern.OwnerOf(nic).ToString()] };
    }

    private static Finding? OfVlans(IGrouping<(string Network, string Nic), int> refused, CatalogSnapshot now)
    {
        NodeId self = now.Gossip.Members.Self;
        Network? network = now.View.AllNetworks.FirstOrDefault(n => n.Name == refused.Key.Network && (n.Home ?? self) == self);
        NicFact? nic = network is null ? null : now.View.Named(network.Uid, refused.Key.Nic).FirstOrDefault(n => n.Node == self)?.Fact;
        VlanList present = VlanList.Read(nic?.Vlans).List;
        int[] missing =
            [.. refused.Where(id => !present.Ranges.Any(range => range.First <= id && id <= range.Last)).Order().Take(FindingsMax)];
        if (nic is null || missing.Length == 0)
        {
            return null;
        }

        string ids = string.Join(',', missing.Select(id => id.ToString(CultureInfo.InvariantCulture)));
        VlanList wanted = VlanList.Read(nic.Vlans is null ? ids : $"{nic.Vlans},{ids}").List;
        return FindingKinds.DroppedVlan.For(
            $"{network!.Name}/{nic.Name}",
            $"NIC {nic.Name} on {network.Name} sends into VLAN {ids}, which it does not have, and these frames are dropped",
            TrunkRules.CarriesTrunks(network.Spec) ? SetVlans(nic, network, wanted, now) : null);
    }

    private static Remedy SetVlans(NicFact nic, Network network, VlanList vlans, CatalogSnapshot now)
    {
        HostedVm? vm = now.View.Vms.FirstOrDefault(vm => vm.Fact.Attachments.Contains(nic.AttachmentId));
        return vm is null
            ? Remedy.Run($"kctl set nic {nic.Name} --network {network.Name} --vlans {vlans}")
            : Remedy.Run($"kctl set vm {vm.Fact.Name} --network {DerivedNames.MacText(nic.Mac)} --vlans {vlans}");
    }

    private static Network? NetworkAt(IPAddress address, CatalogView view) =>
        view.Networks.Values.Where(n => n.Spec.Type == NetworkType.Vxlan)
            .FirstOrDefault(n => n.Spec.Subnet.Contains(address) || n.Prefix6?.Contains(address) == true);

    private static Finding Create(FindingKind kind, string name, BarrierAdvice advice) => kind.For(name, advice.Text, advice.Next);
}

using System.Collections.Immutable;
using Kcore.Contracts;

namespace Kcore.Client;

// Firewall groups, networks, addresses and NICs.
public sealed partial class KcoreClient
{
    public Reply<ImmutableArray<GroupSummary>> ListGroups() => List(Routes.Groups, Json.ImmutableArrayGroupSummary);

    public Reply<ChangeReceipt> CreateGroup(CreateGroupRequest request, bool update = false, bool dryRun = false) =>
        Post(Routes.Groups.With("dryRun", dryRun).With("update", update), Body(request, Json.CreateGroupRequest));

    public Reply<GroupDetail> GetGroup(string group) => Get(Paths.Group(group), Json.GroupDetail);

    public Reply<ChangeReceipt> DeleteGroup(string group) => Delete(Paths.Group(group));

    public Reply<ImmutableArray<NetworkSummary>> ListNetworks(bool all = false, bool specs = false) =>
        List(Routes.Networks.With("all", all).With("specs", specs), Json.ImmutableArrayNetworkSummary);

    public Reply<ChangeReceipt> CreateNetwork(CreateNetworkRequest request, bool update = false, bool dryRun = false) =>
        Post(Routes.Networks.With("dryRun", dryRun).With("update", update), Body(request, Json.CreateNetworkRequest));

    public Reply<ImmutableArray<ChangeReceipt>> PlanNetworks(NetworkPlanRequest request, bool update) => Reply.OfList(
        Post(Routes.NetworkPlan.With("update", update ? null : "false"), Body(request, Json.NetworkPlanRequest)).Json, Json.ImmutableArrayChangeReceipt);

    public Reply<NetworkDetail> GetNetwork(string network, string? targetNode = null) =>
        Get(Paths.Network(network).With("targetNode", targetNode), Json.NetworkDetail);

    public Reply<ChangeReceipt> SetNetwork(string network, ChangeNetworkRequest request, string? targetNode = null) =>
        Post(Paths.Network(network).With("targetNode", targetNode), Body(request, Json.ChangeNetworkRequest));

    public Reply<ChangeReceipt> DeleteNetwork(string network, string? targetNode = null) => Delete(Paths.Network(network).With("targetNode", targetNode));

    public Reply<ChangeReceipt> ReclaimAddresses(string network) => Post(Paths.Network(network) + Routes.Reclaim, []);

    public Reply<ReleasedOrphans> ReleaseOrphans(string network, ReleaseOrphansRequest request) =>
        Post(Paths.Network(network) + Routes.ReleaseOrphans, Body(request, Json.ReleaseOrphansRequest), Json.ReleasedOrphans);

    public Reply<NetworkAddresses> ListAddresses(string network, bool local = false) =>
        Get(Routes.Ips.With("network", network).With("local", local), Json.NetworkAddresses);

    public Reply<NicReservation> ReserveAddress(ReserveNicRequest request) =>
        Post(Routes.Reservations, Body(request, Json.ReserveNicRequest), Json.NicReservation);

    public Reply<ChangeReceipt> UnreserveAddress(string network, string nic) => Delete(Paths.Reservation(network, nic));

    public Reply<ImmutableArray<NicInfo>> ListNics(string? network = null, string? owner = null) =>
        List(Routes.Nics.With("network", network).With("owner", owner), Json.ImmutableArrayNicInfo);

    public Reply<NicInfo> AttachNic(AttachNicRequest request, string? targetNode = null) =>
        Post(Routes.Nics.With("targetNode", targetNode), Body(request, Json.AttachNicRequest), Json.NicInfo);

    public Reply<NicInfo> SetNic(string network, string nic, SetNicRequest request) =>
        Patch(Paths.Nic(network, nic), Body(request, Json.SetNicRequest), Json.NicInfo);

    public Reply<ChangeReceipt> DetachNic(string network, string nic, bool keep = false) => Delete(Paths.Nic(network, nic).With("keep", keep));

    public Reply<MovedNic> MoveNic(string network, string nic, MoveNicRequest request) =>
        Post(Paths.Nic(network, nic) + Routes.Move, Body(request, Json.MoveNicRequest), Json.MovedNic);
}

using System.Collections.Immutable;
using System.Net;
using System.Net.NetworkInformation;
using Kcore.Contracts;
using Kcore.Daemon.Attachments;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Naming;
using Kcore.Daemon.Catalog.Networks;
using Kcore.Daemon.Catalog.Validation;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Programs;

namespace Kcore.Daemon.Nics;

// Decides whether a request creates a NIC, and with which MAC, device and address.
internal sealed partial class NicService
{
    /// <summary>Chooses the MAC and the device name, and stores the attachment. From then on the NIC exists.</summary>
    /// <param name="guestIdentity">
    /// The identity of the requested namespace (<see cref="GuestNamespace.Identify"/>) or device (<see cref="GuestPort.IdentityOf"/>).
    /// </param>
    private AttachmentRecord Reserve(NicRequest request, string? guestIdentity, Network network, CatalogSnapshot now)
    {
        AttachmentRecord? existing = null;
        AttachmentRecord? made = table.Change(set =>
        {
            existing = set.Find(network.Uid, request.Name);
            if (existing is not null)
            {
                return request.Device is null ? InNewNamespace(existing, request, guestIdentity)
                    : existing.Port == guestIdentity ? existing with { Aliases = request.Aliases }
                    : null;
            }

            // Check this inside the change of the table. A concurrent drain waits for this change and then sees every NIC.
            if (!identity.TakesGuests)
            {
                throw identity.Departure != Departure.None
                    ? Errors.Precondition($"node {self.Name} is out of its cluster", Remedy.Run("kctl node reset"))
                    : Errors.Precondition(
                        $"node {self.Name} is in maintenance mode and takes no new NICs", Remedy.EndMaintenance(self.Name),
                        "other nodes take new NICs");
            }

            HostedNic[] named = [.. now.View.Named(network.Uid, request.Name)];
            if (named.FirstOrDefault(n => n.Fact.Name == request.Name && n.Node != self.Id) is { } elsewhere)
            {
                throw Errors.Exists(
                    $"NIC '{request.Name}' exists on network '{network.Name}', on node {now.NameOf(elsewhere.Node)}",
                    Remedy.ShowNic(request.Name, network.Name));
            }

            if (named.Select(n => n.Fact.Name).Concat(set.Named(request.Name).Where(r => !r.Releasing && r.Network == network.Uid).Select(r => r.Name))
                .FirstOrDefault(name => GuestName.IsSimilar(name, request.Name)) is { } similar)
            {
                throw GuestName.Taken(request.Name, similar, $"on network '{network.Name}'", Remedy.ShowNic(similar, network.Name));
            }

            if (set.Records.Count >= MaxNicsPerNode)
            {
                throw Errors.Exhausted(
                    $"node {self.Name} has {MaxNicsPerNode:N0} NICs, the most one node can have",
                    Remedy.ListNodes, "--target-node can name another node");
            }

            // The tunnel or the card of the host is a port as well.
            int most = network.Spec.IsTranslated ? MaxBridgePorts : MaxBridgePorts - 1;
            if (set.On(network.Uid).Length >= most)
            {
                throw Errors.Exhausted(
                    $"network '{network.Name}' has {most:N0} NICs on node {self.Name}, the most a bridge of Linux can have",
                    Remedy.ListNodes, "other nodes and other networks can have more");
            }

            if (request.Device is not null && Continued(request, guestIdentity!, network.Uid, set, kernel.Status.Current) is { } continued)
            {
                return continued;
            }

            if (request is { Rest: not null, Device: null } && set.Resting(network.Uid, request.Name) is { } ended && IsSameOtherwise(ended, request))
            {
                // The successor of a container gets the address of its predecessor again.
                return ended with
                {
                    Releasing = false,
                    Netns = request.Netns,
                    NetnsIdentity = guestIdentity,
                    Ifname = request.Ifname,
                    Rest = request.Rest,
                    Owner = request.Owner,
                    TapOwner = request.TapOwner,
                    Aliases = request.Aliases,
                };
            }

            TrunkRules.Check(request.Name, request.Vlans, network, now);
            LeaseFact? reserved = now.View.ReservationOf(network.Uid, request.Name);
            CheckReserved(request, reserved, network);
            IPAddress? given = network.IsOverlay ? null : LocalAddress(request, network, set, now);
            bool derivesMac = request.Mac is null && reserved is null;
            string seed = set.FreeSeed(request.Name, s => derivesMac && HolderOf(MacOf(s, network), network, set, now) is not null)
                ?? throw Errors.Exhausted(
                    $"'{request.Name}' has {AttachmentSet.MaxNicsPerName} NICs on this node, the most one name can have");
            PhysicalAddress mac = request.Mac ?? reserved?.Mac ?? MacOf(seed, network);
            if (HolderOf(mac, network, set, now) is { } holder)
            {
                throw MacTaken(mac, holder, network.Name);
            }

            return new AttachmentRecord
            {
                Id = new AttachmentId(Uid.NewRandom()),
                Network = network.Uid,
                NetworkName = network.Name,
                Name = request.Name,
                Mac = mac,
                Device = request.Device ?? (request.Netns is null ? DerivedNames.Tap(seed) : DerivedNames.NamespacePort(seed)),
                Port = request.Device is null ? null : guestIdentity,
                Netns = request.Netns,
                NetnsIdentity = request.Netns is null ? null : guestIdentity,
                Ifname = request.Ifname,
                Wanted = request.Address,
                Local = !network.IsOverlay,
                Address = given,
                AllowSpoofing = request.AllowSpoofing,
                Vlans = request.Vlans,
                InheritedGroups = request.InheritedGroups,
                Rest = request.Rest,
                Keep = reserved is not null && request.Rest is not null,
                Owner = request.Owner,
                TapOwner = request.TapOwner,
                Prefix6 = network.Prefix6?.BaseAddress,
                Aliases = request.Aliases,
            };
        });
        return made ?? SameOrRefused(existing!, request);
    }

    /// <summary>
    /// Derives a MAC. Guests of other clusters can be in the LAN of a bridge network and have the same names, so there the MAC also depends on the cluster.
    /// </summary>
    private PhysicalAddress MacOf(string seed, Network network) => network.Spec.Type == NetworkType.Bridge
        ? DerivedNames.Mac(seed, identity.Cluster?.Id ?? self.Id.Value)
        : DerivedNames.Mac(seed);

    /// <summary>Returns the name of the NIC that has this MAC on the network. Null if there is none.</summary>
    private static string? HolderOf(PhysicalAddress mac, Network network, AttachmentSet set, CatalogSnapshot now) =>
        (now.View.NicTables.Macs.ContainsKey((network.Uid, mac))
            ? now.View.NicsOf(network.Uid).FirstOrDefault(n => n.Fact.Mac.Equals(mac))?.Fact.Name
            : null)
        // The catalog does not list the NICs of this node immediately after they are stored.
        ?? set.Owning(mac).FirstOrDefault(r => !r.Releasing && r.Network == network.Uid)?.Name;

    /// <exception cref="RefusedException">The request differs from the reservation of the NIC.</exception>
    public static void CheckReserved(NicRequest request, LeaseFact? reserved, Network network)
    {
        if (reserved is not null && !((request.Mac ?? reserved.Mac).Equals(reserved.Mac) && (request.Address ?? reserved.Address).Equals(reserved.Address)))
        {
            throw Errors.Exists(
                $"NIC '{request.Name}' of network '{network.Name}' is reserved with {reserved.Address} and MAC {DerivedNames.MacText(reserved.Mac)}",
                Remedy.Run($"kctl unreserve nic {request.Name} --network {network.Name}"), "without --ip and --mac it gets these");
        }
    }

    /// <summary>Chooses the address on a nat or bridge network. Returns null on a bridge network unless the request names an address.</summary>
    private static IPAddress? LocalAddress(NicRequest request, Network network, AttachmentSet set, CatalogSnapshot now)
    {
        ImmutableArray<AttachmentRecord> present = set.On(network.Uid);
        if (network.Spec.Ports.Rules.FirstOrDefault(r => r.Nic is null) is { } allowed && present.Length > 0)
        {
            throw Errors.Precondition(
                $"network '{network.Name}' sends its allowed port {allowed.Port}/{allowed.ProtocolName} to its only NIC, and has one",
                Remedy.ShowNetwork(network.Name),
                $"NIC {present[0].Name}", "a network whose ports are forwarded with --publish can have several NICs");
        }

        if (request.Address is { } wanted)
        {
            string? holder = NicAddresses.HolderOf(wanted, network, set, now);
            return holder is not null
                ? throw Errors.Exists(
                    $"address {wanted} of network '{network.Name}' belongs to NIC '{holder}'",
                    Remedy.ListNicsOn(network.Name), "without --ip it gets a free address")
                : wanted;
        }

        if (!network.Spec.IsTranslated)
        {
            return null;
        }

        var range = GuestRange.Of(network.Spec);
        HashSet<IPAddress> taken = [.. present.Select(r => r.Address).Concat(present.Select(r => r.NextAddress)).OfType<IPAddress>()];

        // The guest of a resting address may return, so others get this address only if there is no other one.
        HashSet<IPAddress> known = [.. taken, .. set.All.Where(r => r.IsResting && r.Network == network.Uid).Select(r => r.Address).OfType<IPAddress>()];
        return range.Free(known) ?? range.Free(taken) ?? throw Errors.Exhausted(
            $"network '{network.Name}' has no address left: all {range.Size} are in use",
            Remedy.ListNicsOn(network.Name), $"range: {range.First} to {range.Last}", "detaching a NIC releases its address");
    }

    private RefusedException Arriving(AttachmentRecord nic) => Errors.Precondition(
        $"NIC '{nic.Name}' of network '{nic.NetworkName}' is being moved to node {self.Name}, and the move is not complete",
        Remedy.Run($"kctl move nic {nic.Name} --network {nic.NetworkName} --complete"),
        "--abort instead of --complete keeps it where it is");

    private static RefusedException MacTaken(PhysicalAddress mac, string nic, string network) => Errors.Exists(
        $"MAC {DerivedNames.MacText(mac)} belongs to NIC '{nic}' on network '{network}'",
        Remedy.ListNicsOn(network), "--mac can give another one");

    /// <summary>
    /// Reassigns the NIC of a guest that has ended to its successor, with the same address and MAC. Returns null if the old namespace still exists, or if the
    /// request differs from the NIC in another property.
    /// </summary>
    private static AttachmentRecord? InNewNamespace(AttachmentRecord existing, NicRequest request, string? netnsIdentity) =>
        existing is { Netns: { } old, PreparedFor: null } && request.Netns is not null && IsSameOtherwise(existing, request) && !GuestNamespace.IsThere(old, existing.NetnsIdentity)
            ? existing with { Netns = request.Netns, NetnsIdentity = netnsIdentity, Ifname = request.Ifname, Owner = request.Owner ?? existing.Owner, Aliases = request.Aliases }
            : null;

    private static bool IsSameOtherwise(AttachmentRecord existing, NicRequest request) =>
        existing.AllowSpoofing == request.AllowSpoofing
        && existing.Vlans == request.Vlans
        && (request.Mac is null || request.Mac.Equals(existing.Mac))
        && (request.Address is null || request.Address.Equals(existing.Wanted ?? existing.Address));

    private AttachmentRecord SameOrRefused(AttachmentRecord existing, NicRequest request) =>
        existing.State == NicState.Arriving ? throw Arriving(existing)
        : request.Device is null
        && existing.Netns == request.Netns
        && existing.Ifname == request.Ifname
        && HasOwner(existing, request)
        && IsSameOtherwise(existing, request)
            ? existing
            : throw Errors.Exists(
                $"NIC '{existing.Name}' exists on network '{existing.NetworkName}' of node {self.Name}, attached otherwise",
                Remedy.DetachNic(existing.Name, existing.NetworkName),
                [
                    $"device: {existing.Device}",
                    $"netns: {existing.Netns ?? "(none)"}",
                    $"mac: {DerivedNames.MacText(existing.Mac)}",
                    $"allow-spoofing: {(existing.AllowSpoofing ? "yes" : "no")}",
                    .. existing.Vlans == request.Vlans ? [] : (string[])[$"vlans: {existing.Vlans}, which kctl set nic changes"],
                    .. HasOwner(existing, request) ? [] : (string[])[$"owner: {OwnerOf(existing) ?? "root"}, which kctl set nic changes"],
                ]);

    private static bool HasOwner(AttachmentRecord existing, NicRequest request) =>
        request.TapOwner is null || request.TapOwner == (existing.TapOwner ?? SystemUser.Root.UserId);

    private static string? OwnerOf(AttachmentRecord nic) => nic.TapOwner is { } user ? SystemUser.NameOf(user) : null;
}

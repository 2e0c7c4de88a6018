using System.Collections.Immutable;
using System.Net;
using System.Net.NetworkInformation;
using System.Net.Sockets;
using Kcore.Contracts;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Dataplane.Entries;
using Kcore.Daemon.Dataplane.Plan;
using Kcore.Netlink.Packet;
using Kcore.Netlink.Route;

namespace Kcore.Daemon.Dataplane;

/// <summary>An ARP or RARP frame for one bridge that announces where a MAC, and its address if known, can now be reached.</summary>
/// <param name="Address">Null if the address is unknown because Kcore did not assign it. Then a RARP frame is sent, from which only switches learn.</param>
internal sealed record Announcement(string Bridge, PhysicalAddress Mac, IPAddress? Address)
{
    /// <summary>The VLAN of a tagged frame. Null for an untagged one.</summary>
    public int? Vlan { get; init; }

    /// <summary>True for an address of the host. <see cref="Bridge"/> is then the interface that has it.</summary>
    public bool IsOfHost { get; init; }

    public byte[] Frame()
    {
        byte[] frame = Address is null ? ArpFrame.Reverse(Mac) : ArpFrame.Gratuitous(Mac, Address);
        return Vlan is { } id ? ArpFrame.Tagged(frame, id) : frame;
    }
}

/// <summary>Decides which changes must be announced.</summary>
internal static class Announcements
{
    /// <summary>The most VLANs in which one trunk is announced. The queue needs one second for them, and other guests wait meanwhile.</summary>
    public const int VlansMax = 100;

    private const ushort Ethernet = 1;

    /// <summary>
    /// Announces a NIC whose device was created on this node or that was handed over to it. Physical switches behind the bridge and guests that knew another
    /// location learn it immediately. Also announces a remote address that now has another MAC, so that the local guests update their ARP caches. Announcements
    /// do not cross the tunnel, because its port suppresses gratuitous ARP. Each node informs its own guests.
    /// </summary>
    public static IEnumerable<Announcement> After(IEnumerable<DataplaneStep> made, DataplaneIntent intent)
    {
        HashSet<string> arrived = new(StringComparer.Ordinal), networks = new(StringComparer.Ordinal);
        HashSet<Announcement> told = [];
        foreach (DataplaneStep step in made)
        {
            if (step is DataplaneStep.SetEntry { Old: not null, Entry: Neighbour moved })
            {
                told.Add(new Announcement(moved.Device, moved.Mac, V4(moved.Address)));
            }
            else if (step is DataplaneStep.CreateLink or DataplaneStep.ChangeLink { From: null }
                or DataplaneStep.SetEntry { Entry: BridgeEntry, Old: not BridgeEntry { IsStatic: true } } && step.Origin.Nic is not null)
            {
                arrived.Add(step.Device);
                networks.Add(step.Origin.Overlay);
            }
            else if (step is DataplaneStep.Enslave or DataplaneStep.CreateLink { Link: Link.Vlan { Master: not null } })
            {
                // With a new uplink, all guests are behind another port of the switch.
                arrived.UnionWith(intent.Locals.Where(l => l.Name == step.Origin.Overlay).SelectMany(l => l.LocalNics).Select(n => n.Device));
                networks.Add(step.Origin.Overlay);
            }
        }

        foreach ((string bridge, LocalNicIntent nic, bool isPhysical) in intent.Overlays.Where(o => networks.Contains(o.Name)).SelectMany(o => Arrived(o.LocalNics).Select(n => (o.Bridge, n, false)))
            .Concat(intent.Locals.Where(l => networks.Contains(l.Name)).SelectMany(l => Arrived(l.LocalNics).Select(n => (l.Bridge, n, l.Nat is null)))))
        {
            told.UnionWith(Of(bridge, nic, isPhysical));
        }

        return told;

        // A NIC that waits for its hand-over is still announced by the node that has it.
        IEnumerable<LocalNicIntent> Arrived(ImmutableArray<LocalNicIntent> nics) => nics.Where(n => arrived.Contains(n.Device) && !n.Arriving);
    }

    /// <summary>
    /// Announces the NICs whose former node has now let them go. Until then, each frame from there has directed the switches back to it.
    /// </summary>
    /// <param name="before">The previous value of <see cref="DataplaneIntent.StillAtSource"/>.</param>
    public static IEnumerable<Announcement> AfterRelease(ImmutableArray<PhysicalAddress> before, DataplaneIntent intent) =>
        from mac in before.Except(intent.StillAtSource)
        from network in intent.Locals
        from nic in network.LocalNics
        where nic.Mac.Equals(mac) && !nic.Arriving
        from told in Of(network.Bridge, nic, isPhysical: true)
        select told;

    /// <summary>
    /// True if an interface receives no packets for the host after this step. Linux answers ARP for all its addresses on each interface,
    /// so neighbours may have learnt the MAC of that one. They would not reach the host until their entries expire.
    /// </summary>
    public static bool TakesCardFromHost(DataplaneStep step) =>
        step is DataplaneStep.Enslave or DataplaneStep.ReleaseUplink { Lower: true };

    /// <summary>Announces each IPv4 address of the host on the interface that has it.</summary>
    public static IEnumerable<Announcement> OfHost(IEnumerable<LinkInfo> links, IEnumerable<AddressInfo> addresses) =>
        from link in links
        where link is { HardwareType: Ethernet, Mac: not null, Port: null, Group: not KcoreMark.LinkGroup }
        join address in addresses on link.Index equals address.LinkIndex
        where !link.Flags.HasFlag(LinkFlags.NoArp) && V4(address.Address) is not null
        select new Announcement(link.Name, link.Mac!, address.Address) { IsOfHost = true };

    /// <summary>
    /// Returns the announcements that are no longer true. They would direct switches to a node that the NIC has left, or guests to the
    /// former holder of an address.
    /// </summary>
    public static IEnumerable<Announcement> Outdated(IEnumerable<Announcement> announcements, DataplaneIntent intent) =>
        from bridge in announcements.Where(a => !a.IsOfHost).GroupBy(a => a.Bridge, StringComparer.Ordinal)
        let nics = NicsBehind(bridge.Key, intent).DistinctBy(n => n.Mac).ToDictionary()
        from told in bridge
        where !nics.TryGetValue(told.Mac, out IPAddress? address) || told.Address?.Equals(address) == false
        select told;

    private static IEnumerable<Announcement> Of(string bridge, LocalNicIntent nic, bool isPhysical)
    {
        // Some switches filter ARP announcements but always flood RARP, so send both. Hypervisors do the same.
        // Switches learn a MAC for each VLAN separately.
        Announcement arp = new(bridge, nic.Mac, V4(nic.Address)), rarp = arp with { Address = null };
        return isPhysical ? [arp, rarp, .. Announced(nic.Vlans ?? default).Select(id => rarp with { Vlan = id })] : [arp];
    }

    private static IEnumerable<(PhysicalAddress Mac, IPAddress? Address)> NicsBehind(string bridge, DataplaneIntent intent)
    {
        OverlayIntent[] overlays = [.. intent.Overlays.Where(o => o.Bridge == bridge)];
        return overlays.SelectMany(o => o.LocalNics).Concat(intent.Locals.Where(l => l.Bridge == bridge).SelectMany(l => l.LocalNics))
            .Where(n => !n.Arriving)
            .Select(n => (n.Mac, V4(n.Address)))
            .Concat(overlays.SelectMany(o => o.RemoteNics).Select(n => (n.Mac, V4(n.Address))));
    }

    /// <summary>Narrow ranges come first, because a wide one usually has few VLANs that exist.</summary>
    private static IEnumerable<int> Announced(VlanList vlans) =>
        vlans.Ranges.OrderBy(r => r.Last - r.First).SelectMany(r => Enumerable.Range(r.First, r.Last - r.First + 1)).Take(VlansMax);

    private static IPAddress? V4(IPAddress? address) => address is { AddressFamily: AddressFamily.InterNetwork } ? address : null;
}

/// <summary>
/// The queue of announcements to send. Each one is sent twice, two seconds apart (RFC 5227, 2.3). The queue releases at most 100 frames per second, so that a
/// host that starts thousands of guests does not cause a broadcast storm.
/// </summary>
internal sealed class AnnouncementQueue
{
    public const int WaitingMax = 8192;

    private const int FramesAtOnce = 20;
    private static readonly TimeSpan _again = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan _pause = TimeSpan.FromMilliseconds(200);

    private readonly PriorityQueue<(Announcement Announcement, bool Last), TimeSpan> _waiting = new();
    private readonly HashSet<Announcement> _known = [];
    private ImmutableArray<PhysicalAddress> _stillAtSource = [];
    private TimeSpan _notBefore;

    /// <summary>When the next announcement is due. Null if the queue is empty.</summary>
    public TimeSpan? Next => _waiting.TryPeek(out _, out TimeSpan at) ? (at > _notBefore ? at : _notBefore) : null;

    /// <summary>
    /// Adds announcements that are not queued yet. Beyond the limit they are dropped, which is acceptable because guests also announce themselves.
    /// </summary>
    public void Add(IEnumerable<Announcement> announcements, TimeSpan now)
    {
        foreach (Announcement announcement in announcements)
        {
            if (_known.Count < WaitingMax && _known.Add(announcement))
            {
                // The many tagged frames of a trunk must not delay the untagged ones of the same pass.
                _waiting.Enqueue((announcement, false), announcement.Vlan is null ? now : now + TimeSpan.FromTicks(1));
            }
        }
    }

    /// <summary>
    /// Removes the announcements that contradict a new intent. If their NIC returns, it is announced at once again.
    /// Those of a NIC that its former node has let go start anew.
    /// </summary>
    public void Follow(DataplaneIntent intent, TimeSpan now)
    {
        Announcement[] anew = [.. Announcements.AfterRelease(_stillAtSource, intent)];
        _stillAtSource = intent.StillAtSource;
        _known.ExceptWith([.. Announcements.Outdated(_known, intent), .. anew]);
        if (_known.Count < _waiting.Count)
        {
            ((Announcement, bool), TimeSpan)[] kept = [.. _waiting.UnorderedItems.Where(w => _known.Contains(w.Element.Announcement))];
            _waiting.Clear();
            _waiting.EnqueueRange(kept);
        }

        Add(anew, now);
    }

    public ImmutableArray<Announcement> Due(TimeSpan now)
    {
        if (now < _notBefore)
        {
            return [];
        }

        ImmutableArray<Announcement>.Builder due = ImmutableArray.CreateBuilder<Announcement>();
        while (due.Count < FramesAtOnce && _waiting.TryPeek(out (Announcement Announcement, bool Last) item, out TimeSpan at) && at <= now)
        {
            _waiting.Dequeue();
            due.Add(item.Announcement);
            if (item.Last)
            {
                _known.Remove(item.Announcement);
            }
            else
            {
                _waiting.Enqueue((item.Announcement, true), now + _again);
            }
        }

        _notBefore = due.Count == FramesAtOnce ? now + _pause : _notBefore;
        return due.ToImmutable();
    }
}

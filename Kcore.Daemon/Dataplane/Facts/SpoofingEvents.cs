using System.Collections.Immutable;
using Kcore.Daemon.Dataplane.Desired;

namespace Kcore.Daemon.Dataplane.Facts;

/// <summary>
/// Selects the drops at guests' ports that are reported as events. A drop counter is reported when it has grown, at most once in ten minutes for each NIC and
/// reason. Frames counted before the first call are not reported.
/// </summary>
internal sealed class SpoofingEvents
{
    private static readonly TimeSpan _pause = TimeSpan.FromMinutes(10);

    private Dictionary<(string Device, DropReason Reason), (ulong Packets, DateTimeOffset Told)>? _told;

    public ImmutableArray<GuestDrop> New(ReconcileStatus status)
    {
        if (status.Error is not null)
        {
            return [];
        }

        Dictionary<(string, DropReason), (ulong, DateTimeOffset)> told = [];
        List<GuestDrop> news = [];
        foreach (GuestDrop drop in status.Drops)
        {
            (ulong packets, DateTimeOffset at) = _told is null
                ? (drop.Count.Packets, DateTimeOffset.MinValue)
                : _told.TryGetValue((drop.Device, drop.Reason), out (ulong, DateTimeOffset) last) ? last : (0, DateTimeOffset.MinValue);
            bool isNews = drop.Count.Packets > packets && status.At - at >= _pause;
            if (isNews)
            {
                news.Add(drop);
            }

            // A smaller count belongs to a new port with the same name, or to a recreated table.
            told[(drop.Device, drop.Reason)] = isNews ? (drop.Count.Packets, status.At) : (Math.Min(packets, drop.Count.Packets), at);
        }

        _told = told;
        return [.. news];
    }

    public static string Describe(DropReason reason) => reason switch
    {
        DropReason.Mac => "from a MAC that is not its own",
        DropReason.Address => "from an IPv4 address that is not its own",
        DropReason.Arp => "ARP for a MAC or an address that is not its own",
        DropReason.Address6 => "from an IPv6 address that is not its own",
        DropReason.Neighbour => "IPv6 neighbour advertisements for an address that is not its own",
        DropReason.Node => "from the address of a node",
        DropReason.Dhcp => "answers of a DHCP server",
        _ => "advertisements or redirects of an IPv6 router",
    };
}

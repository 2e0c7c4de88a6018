using System.Net;
using System.Net.Sockets;
using Kcore.Daemon.Cluster.Addressing;

namespace Kcore.Daemon.Dataplane.Probes.Mesh;

/// <summary>Derives from all paths which nodes can relay, and how this node looks from outside.</summary>
internal sealed partial class PathFinder
{
    /// <summary>
    /// A relay needs a direct path to both ends, or two relays could wrap a packet for each other without end. Each end checks its own
    /// path. Both prefer the nodes with the most direct paths, so their lists overlap. A relay in use stays, because its kernel needs no
    /// daemon.
    /// </summary>
    private void ChooseRelays(TimeSpan now)
    {
        PeerPath[] direct = [.. _peers.Values.Where(peer => peer.IsDirect && !MeshAddresses.IsTemporary(peer.Address))];
        _directPaths = direct.Count(peer => peer.Answers(now));
        if (!Self.IsInMesh || MeshAddresses.IsTemporary(Self.Address!))
        {
            (_relays, _watched, _mirrors) = ([], [], []);
            return;
        }

        HashSet<IPAddress> used = [.. _peers.Values.Select(peer => peer.Current?.Relay).OfType<IPAddress>()];
        PeerPath[] ranked = [.. direct.OrderByDescending(peer => (peer.Answers(now), peer.DirectPaths))];
        PeerPath[] relays = [.. ranked.Where((peer, rank) => rank < RelaysMax || used.Contains(peer.Address))];
        _relays = [.. relays.Select(peer => peer.Address).OrderBy(Ipv4.ToNumber)];

        // A node behind NAT learns of its new public address only from the answers of a node outside.
        // A peer behind NAT falls silent instead, so the next one is asked as soon as an answer is late.
        PeerPath? outside = ranked.Where(peer => peer.Current!.Seen is not null && !IsOwn(peer.Current.Seen.Address))
            .OrderBy(peer => peer.Current!.IsLate(now)).FirstOrDefault();
        _watched = outside is null ? used : [.. used, outside.Address];

        // If all paths use IPv6, no answer shows the outer IPv4 endpoint, which peers without IPv6 need.
        ValueList<IPEndPoint> own = _situation!.Own;
        bool mayBeBehindNat = own.Any(endpoint => endpoint.AddressFamily == AddressFamily.InterNetwork) && !own.Any(Trial.IsPublicIpv4);
        _mirrors = outside is null && mayBeBehindNat ? [.. ranked.Take(MirrorsMax)] : [];

        HashSet<IPAddress> silent = [.. used.Except(relays.Where(peer => !peer.Current!.IsLate(now)).Select(peer => peer.Address))];
        foreach (PeerPath peer in _peers.Values)
        {
            IPAddress? relay = peer.Current?.Relay;
            if (relay is not null && silent.Contains(relay) && !_silentRelays.Contains(relay))
            {
                peer.Hurry(now);
            }
        }

        _silentRelays = silent;
    }

    /// <summary>
    /// Keeps the endpoints that are still reported. A router that gives each peer another port then causes no new candidates.
    /// </summary>
    private void NoteSeen(TimeSpan now)
    {
        IPEndPoint[] reported =
        [
            .. from peer in _peers.Values
               from seen in peer.Seen(now)
               where !IsOwn(seen.Address)
               group seen by seen into same
               orderby AddressScope.IsPublic(same.Key.Address) descending, same.Count() descending, _seen.Contains(same.Key) descending
               select same.Key,
        ];
        if (reported.Length > 0 || _directPaths > 0)
        {
            _seen = [.. reported.Take(SeenMax).OrderBy(endpoint => endpoint.ToString(), StringComparer.Ordinal)];
        }
    }

    private bool IsOwn(IPAddress address) => _situation!.Own.Any(own => own.Address.Equals(address));
}

using System.Net;
using Kcore.Netlink.Wireguard;

namespace Kcore.Daemon.Dataplane.Mesh;

/// <summary>Shows from the byte counters of the device whether a peer has traffic, and whether it answers that. Pure.</summary>
/// <param name="Sent">The counter at <paramref name="Since"/>.</param>
/// <param name="Since">The first reading with the present value of <paramref name="Received"/>.</param>
internal sealed record PeerCounters(ulong Received, ulong Sent, TimeSpan Since)
{
    /// <summary>An empty data message of WireGuard. It needs no answer.</summary>
    private const int KeepaliveBytes = 32;

    /// <summary>More than gossip exchanges with one of many peers.</summary>
    private const double BusyBytesPerSecond = 1000;

    /// <summary>The last packet of an exchange gets no answer, so a short silence is normal.</summary>
    private static readonly TimeSpan _timeout = TimeSpan.FromSeconds(3);

    private bool IsSilent { get; init; }

    private bool IsBusy { get; init; }

    /// <param name="last">Null at the first reading of this peer.</param>
    public static PeerCounters After(PeerCounters? last, WireguardPeerInfo peer, TimeSpan now)
    {
        var next = new PeerCounters(peer.ReceivedBytes, peer.SentBytes, now);
        if (last is null || peer.ReceivedBytes < last.Received || peer.SentBytes < last.Sent)
        {
            return next;
        }

        double seconds = (now - last.Since).TotalSeconds;
        ulong sent = peer.SentBytes - last.Sent, received = peer.ReceivedBytes - last.Received;
        bool isBusy = sent + received > BusyBytesPerSecond * Math.Max(1, seconds);
        if (received > 0)
        {
            return next with { IsBusy = isBusy };
        }

        double keepalives = peer.Keepalive == 0 ? 0 : Math.Ceiling(seconds / peer.Keepalive);
        bool awaitsAnswer = sent > (keepalives + 1) * KeepaliveBytes;
        return last with { IsBusy = isBusy, IsSilent = last.IsSilent || (awaitsAnswer && now - last.Since >= _timeout) };
    }

    /// <summary>Returns a route as the device has it.</summary>
    public MeshRoute Report(MeshRoute wanted, IPEndPoint? endpoint) =>
        wanted with { Endpoint = endpoint, IsSilent = IsSilent, IsBusy = IsBusy };
}

using Kcore.Netlink.Wireguard;

namespace Kcore.Daemon.Dataplane.Mesh;

/// <summary>Shows from the byte counters of the device whether it sends to a peer without receiving from it. Pure.</summary>
/// <param name="Sent">The counter at <paramref name="Since"/>.</param>
/// <param name="Since">The first reading with the present value of <paramref name="Received"/>.</param>
internal sealed record PeerCounters(ulong Received, ulong Sent, TimeSpan Since)
{
    /// <summary>The last packet of an exchange gets no answer, so a short silence is normal.</summary>
    private static readonly TimeSpan _timeout = TimeSpan.FromSeconds(3);

    public bool IsSilent { get; private init; }

    /// <param name="last">Null at the first reading of this peer.</param>
    public static PeerCounters After(PeerCounters? last, WireguardPeerInfo peer, TimeSpan now) => last?.Received == peer.ReceivedBytes
        ? last with { IsSilent = peer.SentBytes != last.Sent && now - last.Since >= _timeout }
        : new PeerCounters(peer.ReceivedBytes, peer.SentBytes, now);
}

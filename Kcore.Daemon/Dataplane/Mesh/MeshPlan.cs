using System.Collections.Immutable;
using System.Net;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Netlink.Wireguard;

namespace Kcore.Daemon.Dataplane.Mesh;

/// <summary>
/// Computes the changes that bring the WireGuard device to the wanted state. Peers that are not wanted are removed. Correct peers are left out of the change,
/// because configuring a peer again can reset its session.
/// </summary>
internal static class MeshPlan
{
    /// <summary>
    /// The keepalive interval in seconds. It keeps sessions alive. After a restart, a node has lost its sessions, and the keepalive makes it start a new
    /// handshake.
    /// </summary>
    public const ushort Keepalive = 25;

    /// <summary>
    /// How recent the last handshake must be for the endpoint observed by WireGuard to take precedence over the published one (REJECT_AFTER_TIME of WireGuard).
    /// </summary>
    private static readonly TimeSpan _fresh = TimeSpan.FromSeconds(180);

    /// <param name="told">
    /// The published endpoints that were configured before. If a peer's published endpoint has not changed since, the observed one is kept.
    /// </param>
    public static WireguardChange Between(
        MeshIntent desired, MeshKey key, WireguardInfo seen, IReadOnlyDictionary<WireguardKey, IPEndPoint> told, DateTimeOffset now)
    {
        Dictionary<WireguardKey, WireguardPeerInfo> known = [];
        foreach (WireguardPeerInfo peer in seen.Peers)
        {
            if (WireguardKey.TryFrom(peer.PublicKey.Span) is { } public_)
            {
                known[public_] = peer;
            }
        }

        // Ignore keys that two nodes have published, and this node's own key, because they do not identify one peer.
        MeshPeer[] wanted = [.. desired.Peers.Where(p => !p.Key.Equals(key.Public)).GroupBy(p => p.Key).Where(g => g.Count() == 1).Select(g => g.Single())];
        HashSet<WireguardKey> keys = [.. wanted.Select(p => p.Key)];
        var peers = ImmutableArray.CreateBuilder<WireguardPeerChange>();
        peers.AddRange(known.Where(k => !keys.Contains(k.Key)).OrderBy(k => k.Key.ToString(), StringComparer.Ordinal)
            .Select(k => new WireguardPeerChange(k.Value.PublicKey) { Remove = true }));
        foreach (MeshPeer peer in wanted)
        {
            if (Difference(peer, known.GetValueOrDefault(peer.Key), told, now) is { } change)
            {
                peers.Add(change);
            }
        }

        return new WireguardChange
        {
            // The cast is needed: a plain null would be converted to an empty key here.
            PrivateKey = seen.PrivateKey.Span.SequenceEqual(key.Secret.Span) ? (ReadOnlyMemory<byte>?)null : key.Secret,
            ListenPort = seen.ListenPort == desired.ListenPort ? null : desired.ListenPort,
            Peers = peers.DrainToImmutable(),
        };
    }

    private static WireguardPeerChange? Difference(
        MeshPeer wanted, WireguardPeerInfo? seen, IReadOnlyDictionary<WireguardKey, IPEndPoint> told, DateTimeOffset now)
    {
        var only = new IPNetwork(wanted.Address, wanted.Address.GetAddressBytes().Length * 8);
        bool roamed = seen?.LastHandshake is { } at && now - at < _fresh && told.TryGetValue(wanted.Key, out IPEndPoint? before) && before.Equals(wanted.Endpoint);
        var change = new WireguardPeerChange(wanted.Key.Bytes.ToArray())
        {
            Endpoint = wanted.Endpoint.Equals(seen?.Endpoint) || roamed ? null : wanted.Endpoint,
            AllowedIps = seen is { AllowedIps: [var allowed] } && allowed.Equals(only) ? null : [only],
            Keepalive = wanted.StartsFirst || seen?.Keepalive == Keepalive ? null : Keepalive,
        };
        return change is { Endpoint: null, AllowedIps: null, Keepalive: null } ? null : change;
    }
}

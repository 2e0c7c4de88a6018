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
    /// The keepalive interval in seconds. It keeps the entries of routers and firewalls. Each peer has it until its first handshake,
    /// because a restarted device must replace the sessions that its peers still use.
    /// </summary>
    public const ushort Keepalive = 25;

    /// <summary>
    /// How recent the last handshake must be for the endpoint observed by WireGuard to take precedence over the published one (REJECT_AFTER_TIME of WireGuard).
    /// </summary>
    private static readonly TimeSpan _fresh = TimeSpan.FromSeconds(180);

    /// <param name="told">
    /// The peers as they were configured before. If the published endpoint or the choice has not changed since, the observed one is kept.
    /// </param>
    public static WireguardChange Between(
        MeshIntent desired, MeshKey key, WireguardInfo seen, IReadOnlyDictionary<WireguardKey, MeshPeer> told, DateTimeOffset now)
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
        MeshPeer wanted, WireguardPeerInfo? seen, IReadOnlyDictionary<WireguardKey, MeshPeer> told, DateTimeOffset now)
    {
        MeshPeer? before = told.GetValueOrDefault(wanted.Key);
        bool hasRoamed = wanted.Choice is null
            ? now - seen?.LastHandshake < _fresh && Equals(before?.Endpoint, wanted.Endpoint)
            : seen?.Endpoint is not null && before?.Choice == wanted.Choice;

        // A packet for a peer without an endpoint would begin a handshake that is lost, and the next one would follow only after 5 s.
        bool hasPath = (wanted.Endpoint ?? seen?.Endpoint) is not null;
        ImmutableArray<IPNetwork> allowed =
            hasPath ? [new(wanted.Address, wanted.Address.GetAddressBytes().Length * 8), .. wanted.Further] : [];
        ushort keepalive = wanted.NeedsKeepalive || seen?.LastHandshake is null ? Keepalive : (ushort)0;
        var change = new WireguardPeerChange(wanted.Key.Bytes.ToArray())
        {
            Endpoint = Equals(wanted.Endpoint, seen?.Endpoint) || hasRoamed ? null : wanted.Endpoint,
            AllowedIps = seen?.AllowedIps.Length == allowed.Length && allowed.All(seen.AllowedIps.Contains) ? null : allowed,
            Keepalive = !hasPath || wanted.StartsFirst || seen?.Keepalive == keepalive ? null : keepalive,
        };
        return change is { Endpoint: null, AllowedIps: null, Keepalive: null } ? null : change;
    }
}

using System.Collections.Immutable;
using System.Net;

namespace Kcore.Netlink.Wireguard;

/// <summary>Current state of a WireGuard device.</summary>
/// <param name="PrivateKey">Empty if the device has no key.</param>
/// <param name="ListenPort">UDP port. 0 if it was never set.</param>
public sealed record WireguardInfo(ReadOnlyMemory<byte> PrivateKey, ushort ListenPort, ImmutableArray<WireguardPeerInfo> Peers);

/// <param name="PublicKey">32 bytes.</param>
/// <param name="Endpoint">The configured address of the peer, or the address of its last valid packet if that is newer.</param>
/// <param name="AllowedIps">The source addresses that are accepted from the peer. Packets to these addresses are sent to the peer.</param>
/// <param name="Keepalive">Interval in seconds. 0 means off.</param>
/// <param name="LastHandshake">Null if there was no handshake.</param>
public sealed record WireguardPeerInfo(
    ReadOnlyMemory<byte> PublicKey, IPEndPoint? Endpoint, ImmutableArray<IPNetwork> AllowedIps, ushort Keepalive, DateTimeOffset? LastHandshake)
{
    /// <summary>Includes handshakes and keepalives. It begins at 0 when the peer is added.</summary>
    public ulong ReceivedBytes { get; init; }

    /// <inheritdoc cref="ReceivedBytes"/>
    public ulong SentBytes { get; init; }
}

/// <summary>Changes to a WireGuard device. Null members stay unchanged.</summary>
public sealed record WireguardChange
{
    /// <summary>32 bytes.</summary>
    public ReadOnlyMemory<byte>? PrivateKey { get; init; }

    public ushort? ListenPort { get; init; }

    /// <summary>Peers that are not listed stay unchanged.</summary>
    public ImmutableArray<WireguardPeerChange> Peers { get; init; } = [];

    public bool IsEmpty => PrivateKey is null && ListenPort is null && Peers.IsEmpty;
}

/// <summary>Adds, changes or removes one peer.</summary>
/// <param name="PublicKey">32 bytes.</param>
public sealed record WireguardPeerChange(ReadOnlyMemory<byte> PublicKey)
{
    /// <summary>If true, removes the peer and ignores all other members.</summary>
    public bool Remove { get; init; }

    public IPEndPoint? Endpoint { get; init; }

    /// <summary>Replaces the previous list of allowed addresses. Null keeps it.</summary>
    public ImmutableArray<IPNetwork>? AllowedIps { get; init; }

    /// <summary>Interval in seconds.</summary>
    public ushort? Keepalive { get; init; }
}

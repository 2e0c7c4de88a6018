using System.Net;
using System.Net.Sockets;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Daemon.Cluster.Streams;
using Kcore.Daemon.Reconciliation;

namespace Kcore.Daemon.Cluster.Founding;

/// <summary>
/// Checks that a member and a new node reach each other at their advertised addresses. Each of them checks its own direction.
/// If NAT is proven, no packet is sent to the address behind it, because providers treat packets to private addresses as abuse.
/// </summary>
internal sealed class JoinPaths(PeerConnector connector, TimeProvider time)
{
    /// <summary>Runs on the member. Returns null if it reaches the node, or if the request has no address to check.</summary>
    public async Task<JoinRefusal?> CheckNewNodeAsync(StreamOrigin origin, JoinRequest request, CancellationToken token)
    {
        if (request.Endpoint is not { } advertised)
        {
            return null;
        }

        // A node behind NAT can still work if it advertises another address, such as that of a VPN.
        bool isTranslated = origin.IsTranslated(request.LocalAddress);
        bool isAdvertisedTranslated = isTranslated && advertised.Address.Equals(request.LocalAddress);
        if (!isAdvertisedTranslated && await ConnectBackAsync(origin, advertised, token))
        {
            return null;
        }

        if (request.IsInMesh)
        {
            return JoinRefusal.UnreachableInMesh(request.Name, advertised);
        }

        return isTranslated
            ? JoinRefusal.BehindNat(request.Name, advertised.Address, origin.Source)
            : JoinRefusal.Unreachable(request.Name, advertised, origin.Source);
    }

    /// <summary>Runs on the new node. Returns null if <paramref name="calls"/> reaches the member at its advertised address.</summary>
    /// <param name="own">The address that this node advertises.</param>
    public static async Task<JoinRefusal?> CheckMemberAsync(PeerCalls calls, Encounter member, IPAddress own, CancellationToken token)
    {
        // A hello has no feature level, but each one since 0.4.0 has this address. An older member would admit any newer node.
        if (member.Hello.LocalAddress is not { } arrivedAt)
        {
            return JoinRefusal.MemberTooOld(member.Hello.Name);
        }

        (IPEndPoint contact, IPEndPoint advertised) = (member.Endpoint, member.Hello.Endpoint);
        if (contact.Equals(advertised))
        {
            return null;
        }

        // A node in the member's own network can reach the advertised address, although it has asked the NAT router.
        bool isTranslated = !arrivedAt.Equals(contact.Address);
        bool isOutside = isTranslated && AddressScope.IsPublic(own) && !AddressScope.IsPublic(advertised.Address);
        if (!isOutside && await calls.TryOpenAsync(advertised, member.Peer, token))
        {
            return null;
        }

        return isTranslated
            ? JoinRefusal.MemberBehindNat(member.Hello.Name, advertised.Address, contact.Address)
            : JoinRefusal.MemberUnreachable(member.Hello.Name, advertised, contact.Address);
    }

    private async Task<bool> ConnectBackAsync(StreamOrigin origin, IPEndPoint advertised, CancellationToken token)
    {
        if (!advertised.Address.Equals(origin.Source))
        {
            // Another machine may have this address in the member's network, so the node must prove its identity.
            using var calls = new PeerCalls(connector);
            return await calls.TryOpenAsync(advertised, origin.Node, token);
        }

        // The node has just proved its identity from this address. Its kernel accepts a connection even while the host is busy.
        try
        {
            using var limit = new TimeLimit(PeerConnector.ConnectLimit, time, token);
            await using Stream connection = await PeerConnector.DialAsync(advertised, silenceLimit: null, limit.Token);
            return true;
        }
        catch (Exception e) when (e is SocketException or IOException or OperationCanceledException && !token.IsCancellationRequested)
        {
            return false;
        }
    }
}

using System.Net;
using Kcore.Daemon.Cluster.Streams;
using Kcore.Daemon.Events;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;
using Kcore.Gossip.Wire;

namespace Kcore.Daemon.Cluster.Founding;

/// <summary>
/// Both sides of a join. The two nodes agree on their network before gossip starts, because gossip makes each follow the other:
/// a lone member follows the greeting of the new node, and the new node then follows the member's answer.
/// </summary>
internal sealed partial class ClusterLoop
{
    /// <summary>
    /// The longest pause before this node asks again to be admitted. It is short, because an operator who has removed the obstacle
    /// waits for the result.
    /// </summary>
    private static readonly TimeSpan RefusedPause = TimeSpan.FromSeconds(15);

    /// <summary>How long connections must fail before that is reported. It is longer than one attempt.</summary>
    private static readonly TimeSpan ConfirmedAfter = PeerConnector.ConnectLimit + TimeSpan.FromSeconds(2);

    /// <summary>How long a new member waits for its final address in the mesh, so that gossip never knows the temporary one.</summary>
    private static readonly TimeSpan AddressTimeout = TimeSpan.FromSeconds(5);

    private readonly JoinPaths _paths = new(parts.Connector, parts.Time);

    /// <summary>Clusters that refused this node. All members give the same answer, so the pause applies to all.</summary>
    private readonly FailedAttempts<UInt128> _refused = new(Pace, RefusedPause);

    /// <summary>Members that this node does not reach, or that do not reach it. Others may still admit it.</summary>
    private readonly FailedAttempts<IPEndPoint> _unreached = new(Pace, RefusedPause);

    /// <summary>The start of the first attempt in a series that <see cref="JoinRefusal.NeedsConfirmation"/>, for each member.</summary>
    private readonly Dictionary<IPEndPoint, TimeSpan> _failingSince = [];

    /// <summary>The other node of a join. It alone determines the advertised address until gossip knows another member.</summary>
    private volatile IPAddress? _partner;

    public async Task HandleJoinAsync(
        StreamOrigin origin, ReadOnlyMemory<byte> body, Func<ReadOnlyMemory<byte>, bool, ValueTask> reply, CancellationToken token)
    {
        JoinReply answer = await AdmitAsync(origin, JoinRequest.Decode(body), token);
        await reply(answer.Encode(), true);
    }

    private async Task<JoinReply> AdmitAsync(StreamOrigin origin, JoinRequest request, CancellationToken token)
    {
        if (State.Current is not { Phase: ClusterPhase.Member, Cluster: { } cluster })
        {
            return JoinReply.Refused(JoinRefusal.Other("this node is in no cluster itself yet"));
        }

        if (IsMoving)
        {
            return JoinReply.Refused(JoinRefusal.Other("this node is about to move to another cluster"));
        }

        if (parts.AwaitsKeyChange(origin.Node))
        {
            return JoinReply.Refused(JoinRefusal.Other("the cluster is changing its key, because a node was removed"));
        }

        bool isInMesh = parts.Underlay.Current.IsInMesh;
        if (request.IsInMesh != isInMesh)
        {
            return JoinReply.Refused(
                JoinRefusal.ForVersion(request, logLevel: 0) ?? JoinRefusal.Other("the cluster is changing to or from the mesh"));
        }

        JoinRefusal? refusal = await _paths.CheckNewNodeAsync(origin, request, token);
        refusal ??= await parts.Consensus.AdmitAsync(origin.Node, request, token);
        if (refusal is not null)
        {
            return JoinReply.Refused(refusal);
        }

        IPAddress? meshAddress = isInMesh ? await parts.Consensus.AssignMeshAddressAsync(origin.Node, token) : null;
        if (isInMesh && meshAddress is null)
        {
            return JoinReply.Refused(JoinRefusal.Other("the Raft log has not assigned an address in the mesh yet"));
        }

        // Admission can take a while. If this node has left the cluster meanwhile, the new node would be alone in it.
        return State.Current.Cluster == cluster
            ? new JoinReply(cluster, [.. View.Current.Members.Members.Where(m => m.IsActive).Select(m => m.Endpoint.ToString())], null)
            {
                MeshAddress = meshAddress,
            }
            : JoinReply.Refused(JoinRefusal.Other("this node has just changed to another cluster"));
    }

    /// <summary>Returns whether no other node depends on the address of this member. Until it has its catalog, its contacts tell.</summary>
    private bool IsAlone() => !parts.Consensus.HasOtherNodes
        && !View.Current.Members.Members.Any(m => m.IsActive && m.Id != parts.Identity.Id)
        && (parts.Consensus.KnowsUse || !HasContacts);

    /// <summary>Advertises the address from which this host reaches the partner. Null restores the usual choice. Thread-safe.</summary>
    private void ChooseAddressFor(IPAddress? partner)
    {
        _partner = partner;
        parts.ChooseAddress(Peers());
        Readvertise();
    }

    /// <summary>Asks a member of a cluster to admit this node.</summary>
    /// <returns>The cluster. Null if it refused, or if its last refusal is too recent to ask again.</returns>
    private async Task<ClusterRef?> TryJoinAsync(PeerCalls calls, Encounter member, ClusterRef wanted, CancellationToken token)
    {
        IPEndPoint contact = member.Endpoint;
        if (member.Hello.IsInMesh != parts.Underlay.Current.IsInMesh || !_refused.IsDue(wanted.Id, Now())
            || !_unreached.IsDue(contact, Now()))
        {
            return null;
        }

        TimeSpan begun = Now();
        try
        {
            // A member that follows a recovery is not checked. It must learn what happened to its VMs, whatever its network is like.
            JoinReply reply = parts.Identity.Cluster is null
                ? await RequestAsNewNodeAsync(calls, member, token)
                : await RequestAsync(calls, contact, advertised: null, token);
            if (reply.Cluster is not { } cluster)
            {
                NoteRefusal(reply.Refusal ?? JoinRefusal.Other("refused"), member, wanted, begun);
                return null;
            }

            _refused.Remove(wanted.Id);
            _unreached.RemoveFailed();
            _failingSince.Clear();
            parts.Identity.RememberContacts([contact.ToString(), .. reply.Contacts]);
            parts.Identity.JoinCluster(cluster, reply.MeshAddress);
            parts.Identity.TokenCluster = null;
            Log.Joined(_logger, cluster.Id, contact);
            Event(EventTypes.ClusterJoined, $"this node joined cluster {cluster.Id:x32}, epoch {cluster.Epoch}, through {contact}");
            if (reply.MeshAddress is not null)
            {
                await parts.Underlay.WhenAsync(host => host.NodeAddress.Equals(reply.MeshAddress), AddressTimeout, parts.Time, token);
            }

            return cluster;
        }
        catch (Exception e) when (e is IOException or WireFormatException)
        {
            _rendezvous.Rest(begun, Now());
            if (_unreached.Add(contact, e.Message, Now()))
            {
                Log.JoinFailed(_logger, contact, e.Message);
            }

            return null;
        }
    }

    /// <summary>Sends the request to the member's advertised address, so that it takes the same path as all later traffic.</summary>
    private async Task<JoinReply> RequestAsNewNodeAsync(PeerCalls calls, Encounter member, CancellationToken token)
    {
        ChooseAddressFor(member.Hello.Endpoint.Address);
        JoinRefusal? refusal = await JoinPaths.CheckMemberAsync(calls, member, OwnEndpoint.Address, token);
        if (refusal is not null)
        {
            ChooseAddressFor(partner: null);
            return JoinReply.Refused(refusal);
        }

        return await RequestAsync(calls, member.Hello.Endpoint, OwnEndpoint, token);
    }

    private async Task<JoinReply> RequestAsync(PeerCalls calls, IPEndPoint member, IPEndPoint? advertised, CancellationToken token)
    {
        var request = new JoinRequest(parts.NodeName, parts.Consensus.NextStore, parts.Software)
        {
            Endpoint = advertised,
            IsInMesh = parts.Underlay.Current.IsInMesh,
        };
        (_, ReadOnlyMemory<byte> body) = await calls.CallAsync(
            member, StreamKind.Join, local => (request with { LocalAddress = local }).Encode(), token);
        return JoinReply.Decode(body);
    }

    /// <summary>Starts the pause before the next attempt, and reports the refusal.</summary>
    private void NoteRefusal(JoinRefusal refusal, Encounter member, ClusterRef wanted, TimeSpan begun)
    {
        IPEndPoint contact = member.Endpoint;
        bool isNews = refusal.ConcernsPath ? _unreached.Add(contact, refusal.Text, Now()) : _refused.Add(wanted.Id, refusal.Text, Now());
        if (isNews)
        {
            Log.JoinRefused(_logger, contact, refusal.Text);
            _failingSince[contact] = begun;
        }

        if (refusal.NeedsConfirmation && Now() - _failingSince.GetValueOrDefault(contact) < ConfirmedAfter)
        {
            return;
        }

        var refused = new RefusedJoin(refusal, member.Hello.Name, parts.Time.GetUtcNow());
        State.Replace(State.Current with { Obstacle = $"{contact}: {refusal.Text}", Refused = refused });
    }
}

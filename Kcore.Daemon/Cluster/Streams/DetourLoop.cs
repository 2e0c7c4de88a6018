using Kcore.Contracts;
using Kcore.Daemon.Findings;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Cluster.Streams;

/// <summary>
/// Probes the direct way to each node with a detour, until it works or the node is gone. It probes other nodes once for each request.
/// </summary>
internal sealed class DetourLoop(PeerConnector connector, Func<NodeId, Member?> find, TimeProvider time, ILogger logger)
    : Reconciler<NodeId>("the connections through other nodes", time, logger)
{
    private static readonly TimeSpan Pause = TimeSpan.FromSeconds(2);

    public override IEnumerable<Finding> Findings => base.Findings.Concat(
        from detour in connector.Detours.All.Current
        let peer = find(detour.Key)
        let relay = find(detour.Value.Relay)
        where detour.Value.IsCut && peer is not null && relay is not null
        select FindingKinds.ConnectionCut.For(
            peer.Name,
            $"node {peer.Name} (TCP {peer.RaftEndpoint}) answers only through node {relay.Name}",
            Remedy.ShowNode(peer.Name))
            .WithAdvice("check the cables, switches and firewalls on the direct way", ':')
            .WithNodes(relay.Name));

    protected override int AtOnce => 16;

    protected override TimeSpan Settling => Pause;

    protected override IEnumerable<NodeId> Plan(Watch read) =>
        read.Read(connector.Detours.All).Keys.Union(read.Read(connector.Detours.Requested));

    protected override async Task<StepFailure?> DoAsync(NodeId step, CancellationToken token)
    {
        NodeId? relay = null;
        bool isUnreachable = false;
        if (find(step) is { } peer)
        {
            await using PeerStream? stream =
                await TryAsync(connector.OpenDirectAsync(peer.RaftEndpoint, step, Pause, token))
                ?? await TryAsync(connector.OpenAsync(peer.RaftEndpoint, step, Pause, token));
            relay = stream?.Relay;
            isUnreachable = stream is null && find(step) is { Status: MemberStatus.Alive };
        }

        connector.Detours.NoteProbe(step, relay, isUnreachable);
        return null;
    }

    private static async Task<PeerStream?> TryAsync(Task<PeerStream> opening)
    {
        try
        {
            return await opening;
        }
        catch (IOException)
        {
            return null;
        }
    }
}

using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Attachments;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Validation;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Consensus;
using Kcore.Daemon.Consensus.Requests;
using Kcore.Daemon.Consensus.State;
using Kcore.Daemon.Events;
using Kcore.Gossip;

namespace Kcore.Daemon.Nics;

/// <summary>
/// Moves NICs between nodes. The request can be sent to any node. This service only writes to the log and watches the catalog. The two nodes involved act on
/// the log themselves, so the move does not depend on this call.
/// </summary>
internal sealed class MoveService(
    LocalNode self, ICatalog catalog, AttachmentTable table, IProposals proposals, IQuorum quorum, INics nics, EventLog events, TimeProvider time)
{
    private static readonly TimeSpan LogTimeout = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan DeviceTimeout = TimeSpan.FromSeconds(10);

    /// <summary>How long to wait for a move that was requested on another node a moment ago and may not have arrived here yet.</summary>
    private static readonly TimeSpan NewsTimeout = TimeSpan.FromSeconds(2);

    public async Task<MovedNic> MoveAsync(string networkName, string nicName, MoveNicRequest request, CancellationToken token)
    {
        string name = ObjectName.Check(nicName, "NIC");
        string network = ObjectName.Check(networkName, "network");
        (string? netns, string? ifname) = NicRequest.CheckPlace(request.Netns, request.Ifname);
        bool force = request.Force ?? false;
        switch (request.Step)
        {
            case null or "prepare":
                return await BeginAsync(name, network, request, (netns, ifname), force, isWhole: request.Step is null, token);
            case "complete":
                return await PendingAsync(name, network, request.To, token) is { } pending
                    ? await CompleteAsync(pending, force, token)
                    : Unmoved(name, network, request.To);
            case "abort":
                return await PendingAsync(name, network, request.To, token) is { } unwanted
                    ? await AbortAsync(unwanted, token)
                    : throw NotMoving(name, network);
            default:
                throw Errors.Invalid(
                    $"'{request.Step}' is no step of a move",
                    Remedy.Run("kctl move nic --help"), "the steps are prepare, complete and abort");
        }
    }

    /// <summary>Prepares the NICs of a running guest.</summary>
    /// <param name="force">Whether the present node may be silent.</param>
    /// <returns>Their moves, in the same order.</returns>
    /// <exception cref="RefusedException">A NIC cannot move. Those before it stay prepared.</exception>
    public async Task<ImmutableArray<MoveId>> PrepareAsync(IEnumerable<(string Name, string Network)> wanted, NodeId to, bool force, CancellationToken token)
    {
        CatalogSnapshot now = catalog.Current.Current;
        (string Name, string Network)[] names = [.. wanted];

        // Check all first. The first NIC of a network on a node starts the DHCP server there, and the network is pending meanwhile.
        Movable[] all = [.. names.Select(n => MoveCheck.Check(MoveCheck.Find(n.Name, n.Network, now, self.Id), to, leadsIntoNamespace: false, force, now))];
        var moves = ImmutableArray.CreateBuilder<MoveId>(all.Length);
        foreach (Movable nic in all)
        {
            moves.Add((await PrepareAsync(nic, (null, null), token)).Move);
        }

        return moves.MoveToImmutable();
    }

    /// <summary>Gives prepared NICs to their target node, all or none. Returns as soon as the log has decided, without waiting for the devices.</summary>
    /// <exception cref="RefusedException">Unavailable: the log did not answer, and the NICs may still be handed over. Otherwise, one of the moves was aborted.</exception>
    public async Task HandOverAsync(ImmutableArray<MoveId> moves, CancellationToken token)
    {
        CatalogSnapshot now = catalog.Current.Current;
        MoveFact[] known = [.. now.View.Moves.Where(m => moves.Contains(m.Move))];
        await ProposeAsync(moves is [var only] ? new ConsensusCommand.HandOver(only) : new ConsensusCommand.HandOverAll(moves), known.FirstOrDefault()?.Nic.Name ?? $"of move {moves[0]}", token);
        foreach (MoveFact move in known)
        {
            (string network, string from, string to) = (NetworkOf(move, now), now.NameOf(move.Nic.From), now.NameOf(move.Nic.To));
            events.Add(
                EventTypes.NicHandedOver, $"NIC {move.Nic.Name} on {network} is handed over from node {from} to node {to}",
                move.Nic.To.ToString(), network,
                ("nic", move.Nic.Name), ("from", from), ("to", to));
        }
    }

    /// <summary>Aborts a move of this node's NIC, and so learns whether the NIC was handed over before.</summary>
    /// <returns>True if the NIC stays on this node. False if it was handed over, or was detached.</returns>
    /// <exception cref="RefusedException">Unavailable: the log did not answer, so the owner is not known.</exception>
    public async Task<bool> AbortAsync(MoveId move, string nic, string network, CancellationToken token)
    {
        ConsensusResult result = await DecideAsync(new ConsensusCommand.AbortMove(move), nic, token);

        // The log forgets completed moves after some time and then accepts this command. This node has deleted its record of the NIC before that.
        return result is not ConsensusResult.Refused && table.Current.Current.Wanted.Any(r => r.Name == nic && r.NetworkName == network && r.PreparedFor is null);
    }

    private async Task<MovedNic> BeginAsync(
        string name, string network, MoveNicRequest request, (string? Netns, string? Ifname) place, bool force, bool isWhole, CancellationToken token)
    {
        CatalogSnapshot now = catalog.Current.Current;
        HostedNic nic = MoveCheck.Find(name, network, now, self.Id);
        NodeId to = MoveCheck.FindNode(request.To, now);
        if (nic.Node == to)
        {
            return Report("unchanged", nic, nic.Node, to, now);
        }

        (MoveId move, HostedNic prepared) = await PrepareAsync(MoveCheck.Check(nic, to, place.Netns is not null, force, now), place, token);
        return isWhole
            ? await CompleteAsync(Found(move, name, network), force, token)
            : Report("prepared", prepared, nic.Node, to, catalog.Current.Current);
    }

    /// <summary>Begins the move of a NIC, or continues a pending one, and waits until the target node has created the device.</summary>
    private async Task<(MoveId Move, HostedNic Prepared)> PrepareAsync(Movable movable, (string? Netns, string? Ifname) place, CancellationToken token)
    {
        CatalogSnapshot now = catalog.Current.Current;
        (HostedNic nic, NodeId to) = (movable.Nic, movable.To);
        MoveFact? begun = now.View.Moves.FirstOrDefault(m => m.IsPending && m.Nic.Attachment == nic.Fact.AttachmentId);
        if (begun is not null && (begun.Nic.To != to || begun.Nic.Netns != place.Netns || begun.Nic.Ifname != place.Ifname))
        {
            throw Errors.Precondition(
                $"NIC '{nic.Fact.Name}' is being moved to node {now.NameOf(begun.Nic.To)} already{(begun.Nic.To == to ? ", with other options" : "")}",
                Remedy.Run($"kctl move nic {nic.Fact.Name} --network {NetworkOf(begun, now)} --complete"),
                $"netns there: {begun.Nic.Netns ?? "(none)"}", "--abort instead of --complete keeps it where it is");
        }

        MoveId move = begun?.Move ?? await BeginAsync(movable, place, token);
        try
        {
            return (move, await PreparedAsync(move, movable, token));
        }
        catch when (begun is null)
        {
            await TryAbortAsync(move);
            throw;
        }
    }

    private async Task<MoveId> BeginAsync(Movable movable, (string? Netns, string? Ifname) place, CancellationToken token)
    {
        var move = new MoveId(Uid.NewRandom());
        NicFact nic = movable.Nic.Fact;
        var moving = new MovingNic(
            nic.AttachmentId,
            movable.Network.Uid,
            nic.Name,
            nic.Mac,
            movable.Lease?.Address ?? nic.Address,
            movable.Nic.Node,
            movable.To,
            movable.Lease is not null,
            nic.AllowSpoofing,
            place.Netns,
            place.Ifname)
        {
            Vlans = nic.Vlans,
        };

        // If the log does not answer, the outcome is unknown. A move that was recorded is resumed by the next request, or aborted by the leader.
        await ProposeAsync(new ConsensusCommand.BeginMove(move, moving, proposals.KnownIndex + ConsensusState.RequestLifetime), nic.Name, token);
        return move;
    }

    /// <summary>Waits until the target node has created the device.</summary>
    private async Task<HostedNic> PreparedAsync(MoveId move, Movable movable, CancellationToken token)
    {
        AttachmentId attachment = movable.Nic.Fact.AttachmentId;
        bool wasSeen = false;
        bool Decides(CatalogSnapshot s)
        {
            bool isThere = s.View.Moves.Any(m => m.Move == move);
            wasSeen |= isThere;
            return (wasSeen && !isThere) || s.View.ArrivingBy(move, attachment)?.Fact.State is ObjectState.Prepared or ObjectState.Failed;
        }

        CatalogSnapshot now = await WaitAsync(Decides, DeviceTimeout, token);
        HostedNic? arriving = now.View.ArrivingBy(move, attachment);
        string target = now.NameOf(movable.To);
        return arriving switch
        {
            { Fact.State: ObjectState.Prepared } => arriving,
            { Fact.State: ObjectState.Failed } => throw Errors.Precondition(
                $"node {target} cannot make the device of NIC '{movable.Nic.Fact.Name}'",
                Remedy.ShowNode(target), arriving.Fact.Reason ?? "no reason given", "the NIC stays where it is"),
            _ when wasSeen && now.View.Moves.All(m => m.Move != move) => throw Errors.Precondition(
                $"the move of NIC '{movable.Nic.Fact.Name}' was aborted meanwhile, or the NIC was detached", Remedy.ListNics),
            _ => throw Errors.Unavailable(
                $"node {target} has not made the device of NIC '{movable.Nic.Fact.Name}' within {DeviceTimeout.TotalSeconds:0} s",
                Remedy.ShowNode(target), $"state there: {arriving?.Fact.State.ToString() ?? "not stated"}", "the NIC stays where it is"),
        };
    }

    private async Task<MovedNic> CompleteAsync(MoveFact move, bool force, CancellationToken token)
    {
        CatalogSnapshot now = catalog.Current.Current;
        MoveCheck.CheckPresence(move.Nic.To, now);
        HostedNic? source = SourceOf(move, now);
        if (!force && source is not null)
        {
            MoveCheck.CheckSource(source, now);
        }

        (string network, string to) = (NetworkOf(move, now), now.NameOf(move.Nic.To));

        // The device may be checked again at this moment, or its state may not have arrived here yet.
        now = await WaitAsync(
            s => s.View.ArrivingBy(move.Move, move.Nic.Attachment)?.Fact.State is ObjectState.Prepared or ObjectState.Failed,
            NewsTimeout, token);
        HostedNic? arriving = now.View.ArrivingBy(move.Move, move.Nic.Attachment);
        if (arriving is not { Fact.State: ObjectState.Prepared })
        {
            throw Errors.Precondition(
                $"NIC '{move.Nic.Name}' is not prepared on node {to}",
                Remedy.Run($"kctl move nic {move.Nic.Name} --network {network} --abort"),
                $"state there: {arriving?.Fact.State.ToString() ?? "not stated"}{(arriving?.Fact.Reason is { } reason ? $": {reason}" : "")}");
        }

        await HandOverAsync([move.Move], token);

        // The nodes complete the move without this call. It waits only to report the result.
        CatalogSnapshot then = await WaitAsync(s => IsDone(move, s), DeviceTimeout, token);
        HostedNic? nic = Stated(move, move.Nic.To, then);
        return nic is not null ? Report("moved", nic, move.Nic.From, move.Nic.To, then) : throw Errors.Unavailable(
            $"NIC '{move.Nic.Name}' was handed over to node {then.NameOf(move.Nic.To)}, which has not reported it yet",
            Remedy.Run($"kctl wait nic {move.Nic.Name}"), "the move completes by itself");
    }

    private async Task<MovedNic> AbortAsync(MoveFact move, CancellationToken token)
    {
        await ProposeAsync(new ConsensusCommand.AbortMove(move.Move), move.Nic.Name, token);
        CatalogSnapshot now = catalog.Current.Current;
        (string network, string to) = (NetworkOf(move, now), now.NameOf(move.Nic.To));
        events.Add(
            EventTypes.MoveAborted, $"the move of NIC {move.Nic.Name} on {network} to node {to} was aborted", move.Nic.From.ToString(),
            network, ("to", to));
        now = await WaitAsync(
            s => s.View.Moves.All(m => m.Move != move.Move) && Stated(move, move.Nic.To, s) is null
                && s.View.ArrivingBy(move.Move, move.Nic.Attachment) is null,
            DeviceTimeout,
            token);
        return SourceOf(move, now) is { } kept ? Report("aborted", kept, move.Nic.From, move.Nic.To, now) : throw Errors.NotFound(
            $"the move of NIC '{move.Nic.Name}' was aborted, and the NIC was detached", Remedy.ListNics);
    }

    /// <summary>Aborts a move that nobody will continue, if the log answers.</summary>
    public async Task TryAbortAsync(MoveId move)
    {
        try
        {
            await proposals.ProposeAsync(new ConsensusCommand.AbortMove(move), LogTimeout, CancellationToken.None);
        }
        catch (RefusedException)
        {
            // Ignored, because the leader aborts moves that nobody continues.
        }
    }

    /// <summary>Returns the pending move of the NIC, or null if there is none.</summary>
    private async Task<MoveFact?> PendingAsync(string name, string network, string? to, CancellationToken token)
    {
        bool IsMeant(MoveFact m, CatalogSnapshot s) => m.IsPending && m.Nic.Name == name && NetworkOf(m, s) == network;
        CatalogSnapshot now = await WaitAsync(s => s.View.Moves.Any(m => IsMeant(m, s)), NewsTimeout, token);
        MoveFact[] found = [.. now.View.Moves.Where(m => IsMeant(m, now))];
        if (to is not null)
        {
            NodeId wanted = MoveCheck.FindNode(to, now);
            found = [.. found.Where(m => m.Nic.To == wanted)];
        }

        return found switch
        {
            [] => null,
            [var only] => only,
            _ => throw Errors.Precondition(
                $"several NICs '{name}' of network '{network}' are being moved",
                Remedy.ListNicsOn(network),
                [.. found.Select(m => $"from node {now.NameOf(m.Nic.From)} to node {now.NameOf(m.Nic.To)}"), "--to selects one"]),
        };
    }

    /// <summary>Makes "complete" idempotent: succeeds if the NIC is already on the target node.</summary>
    private MovedNic Unmoved(string name, string network, string? to)
    {
        CatalogSnapshot now = catalog.Current.Current;
        NodeId? wanted = to is null ? null : MoveCheck.FindNode(to, now);
        HostedNic nic = MoveCheck.Find(name, network, now, wanted ?? self.Id);
        return nic.Node == wanted ? Report("unchanged", nic, nic.Node, nic.Node, now) : throw NotMoving(name, network);
    }

    private static RefusedException NotMoving(string name, string network) => Errors.Precondition(
        $"NIC '{name}' of network '{network}' is not being moved", Remedy.ShowNic(name, network), "--prepare begins a move");

    private MoveFact Found(MoveId move, string name, string network) =>
        catalog.Current.Current.View.Moves.FirstOrDefault(m => m.Move == move) ?? throw NotMoving(name, network);

    private static string NetworkOf(MoveFact move, CatalogSnapshot now) =>
        now.View.NetworksByUid.TryGetValue(move.Nic.Network, out Network? network) ? network.Name : move.Nic.Network.ToString();

    private static HostedNic? Stated(MoveFact move, NodeId node, CatalogSnapshot now) =>
        now.View.Nics.FirstOrDefault(n => n.Node == node && n.Fact.AttachmentId == move.Nic.Attachment);

    private static HostedNic? SourceOf(MoveFact move, CatalogSnapshot now) => Stated(move, move.Nic.From, now);

    // A source node that is not alive cannot confirm the move. Its confirmation is not needed, because its statements about the NIC no longer count.
    private static bool IsDone(MoveFact move, CatalogSnapshot s) =>
        Stated(move, move.Nic.To, s) is { Fact.State: ObjectState.Ready or ObjectState.Failed }
        && (s.Gossip.Members.Find(move.Nic.From) is not { Status: MemberStatus.Alive }
            || s.View.Moves.FirstOrDefault(m => m.Move == move.Move) is null or { SourceKnows: true });

    private MovedNic Report(string verb, HostedNic nic, NodeId from, NodeId to, CatalogSnapshot now) =>
        new(verb, now.NameOf(from), now.NameOf(to), nics.Describe(nic, now));

    private async Task ProposeAsync(ConsensusCommand command, string nic, CancellationToken token)
    {
        if (await DecideAsync(command, nic, token) is ConsensusResult.Refused refused)
        {
            throw new RefusedException(refused.Code, refused.Text, [$"NIC: {nic}"], Remedy.ListNics);
        }
    }

    private async Task<ConsensusResult> DecideAsync(ConsensusCommand command, string nic, CancellationToken token)
    {
        try
        {
            return await proposals.ProposeAsync(command, LogTimeout, token);
        }
        catch (RefusedException e) when (e.Problem.Code == ErrorCode.Unavailable)
        {
            throw quorum.NoQuorum($"the Raft log decides which node has NIC '{nic}', and it does not answer; the request may still take effect", "");
        }
    }

    // A time-out is no error, because the caller evaluates the present state.
    private Task<CatalogSnapshot> WaitAsync(Func<CatalogSnapshot, bool> isTrue, TimeSpan timeout, CancellationToken token) => catalog.Current.WhenAsync(isTrue, timeout, time, token);
}

using System.Collections.Immutable;
using System.Net;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Cluster.Members;
using Kcore.Daemon.Consensus.Maintenance;
using Kcore.Daemon.Consensus.State;
using Kcore.Daemon.Consensus.Voters;
using Kcore.Gossip;
using Kcore.Raft;

namespace Kcore.VmSimulation.Nodes;

/// <summary>The facts of one origin. Later ones replace earlier ones, so the order of messages does not matter.</summary>
internal sealed record Publication(LogMark Mark, ImmutableArray<CatalogEntry> Entries)
{
    public static CatalogEntry Entry(NodeId origin, LocalWrite write) =>
        CatalogEntry.Create(origin, write.Key, Math.Max(1, write.Version), write.Kind, EntryFlags.None, write.Value);
}

/// <summary>The replicated log with its real state machine and its real choice of voters. Raft itself has its own simulation.</summary>
internal sealed class SimulatedLog(SimulatedCluster cluster)
{
    private readonly List<ConsensusCommand> _entries = [];
    private readonly MoveWatch _moves = new();
    private Configuration _group = null!;
    private Publication? _facts;
    private Dictionary<UInt128, ProtectionFact>? _protections;

    public ConsensusState State { get; private set; } = new();

    public ImmutableArray<SimulatedNode> Voters { get; private set; } = [];

    /// <summary>Whether the log has no leader, although the nodes reach each other.</summary>
    public bool IsElecting { get; set; }

    /// <summary>Whether the row of a VM changes just before the next claim arrives, so that the log refuses this claim.</summary>
    public bool OvertakesClaim { get; set; }

    public Publication Facts => _facts ??= new Publication(
        new LogMark(State.Epoch, State.AppliedIndex),
        [.. State.EnumerateAll().OfType<ConsensusChange.Put>().Select(put => Publication.Entry(NodeId.Raft, FactCodec.Publish(put.Fact)))]);

    /// <summary>The committed rows of protected VMs.</summary>
    public Dictionary<UInt128, ProtectionFact> Protections =>
        _protections ??= State.EnumerateAll().OfType<ConsensusChange.Put>().Select(put => put.Fact).OfType<ProtectionFact>().ToDictionary(row => row.Vm);

    public void Found()
    {
        Apply(new ConsensusCommand.Found(9, 1));
        cluster.Nodes.ForEach(node => Apply(new ConsensusCommand.NodeAdd(node.MemberId, node.Name)));
        Apply(new ConsensusCommand.CreatePool(
            SimulatedNics.Claim.Uid, SimulatedNics.Claim.Name, 14416, IPNetwork.Parse("10.250.0.0/16"), SimulatedNics.Claim.Spec!.Gateway!, []));
        Configure(Configuration.Of([.. cluster.Nodes.Take(3).Select(node => node.MemberId)]));
    }

    public bool HasQuorum(SimulatedNode node) =>
        !IsElecting && !cluster.Wiring.HasNewCut(node) && Voters.Count(voter => voter.CanVote && node.Hears(voter)) > Voters.Length / 2;

    public ConsensusResult Apply(ConsensusCommand command)
    {
        if (OvertakesClaim && command is ConsensusCommand.PutProtection { Row.IsClaimed: true } claim)
        {
            OvertakesClaim = false;
            Apply(claim with { Row = claim.Row with { IsClaimed = false } });
        }

        _entries.Add(command);
        ConsensusResult result = State.Apply((ulong)_entries.Count, CommandCodec.Encode(command)).Result;
        (_facts, _protections) = (null, null);
        cluster.Scheduler.Note($"log {_entries.Count}: {Describe(command)} {(result as ConsensusResult.Refused)?.Text}");
        cluster.Nodes.ForEach(node => node.HasLogStopped |= !node.CanVote);
        cluster.Spread();
        return result;
    }

    /// <summary>Continues with the part of the log that one node has, as <c>kcored recover</c> does.</summary>
    public void Recover(SimulatedNode survivor)
    {
        ConsensusCommand[] known = [.. _entries.Take((int)survivor.Known[NodeId.Raft].Mark.Index), new ConsensusCommand.Recover(State.Epoch + 1)];
        State = new ConsensusState();
        _entries.Clear();
        Array.ForEach(known, command => Apply(command));
        Configure(Configuration.Of([survivor.MemberId]));
    }

    /// <summary>Does the regular work of the leader.</summary>
    public void Lead()
    {
        if (Voters.FirstOrDefault(voter => voter.CanStore && voter.Hears(voter) && HasQuorum(voter))
            is not { Daemon.View: var view } leader)
        {
            return;
        }

        Array.ForEach([.. _moves.Due(view.Current.Current.View, cluster.Scheduler.Now)], abort => Apply(abort));
        IEnumerable<VoterNode> nodes =
            from node in cluster.Members
            let isReady = node.CanVote && leader.Hears(node)
            let silence = view.SilenceOf(node)
            select new VoterNode(node.MemberId, isReady, silence, TimeSpan.FromHours(1), 0) { InMaintenance = node.IsDrained };
        if (VoterPolicy.Decide(new VoterSituation(leader.MemberId, _group, [.. nodes], TimeSpan.FromHours(1)), new VoterRules()) is { } decision)
        {
            Configure(decision.Target);
        }
    }

    private static string Describe(ConsensusCommand command) => command is not ConsensusCommand.PutProtection { Row: var row } ? command.GetType().Name
        : $"{row.Name} on n{row.Owner.Value}, {(row.IsClaimed ? "claimed" : row.IsComplete ? "complete" : "incomplete")} copy on n{row.Copy.Value}";

    private void Configure(Configuration group) => (_group, Voters) = (group, [.. cluster.Nodes.Where(node => group.IsVoter(node.MemberId))]);
}

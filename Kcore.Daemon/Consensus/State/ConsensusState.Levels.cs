using System.Collections.Immutable;
using System.Diagnostics.CodeAnalysis;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Cluster;
using Kcore.Gossip;

namespace Kcore.Daemon.Consensus.State;

// Decides which commands may enter the log while nodes run different versions.
public sealed partial class ConsensusState
{
    /// <summary>An error message names at most this many outdated nodes.</summary>
    private const int NodesNamed = 5;

    private readonly CommandLevels _levels;
    private readonly Func<NodeId, NodeSoftware?> _softwareOf;

    // The highest feature level of the commands that this node accepted as leader. The entry may not be committed yet.
    private int _offeredLevel;

    public ConsensusState()
        : this(CommandLevels.Present, _ => null)
    {
    }

    /// <param name="levels">The known commands.</param>
    /// <param name="softwareOf">
    /// The software version that a node last published. Null means unknown and counts as level 0. Called on the consensus loop.
    /// </param>
    internal ConsensusState(CommandLevels levels, Func<NodeId, NodeSoftware?> softwareOf) => (_levels, _softwareOf) = (levels, softwareOf);

    /// <summary>
    /// The highest feature level of all commands in the log, including uncommitted ones. Only nodes of at least this level may receive the log.
    /// </summary>
    internal int RequiredLevel => Math.Max(_tables.Level, _offeredLevel);

    public bool TryRefuse(ReadOnlyMemory<byte> command, int pending, [MaybeNullWhen(false)] out ConsensusResult refusal)
    {
        refusal = null;
        if (!_levels.TryFind(command.Span, out CommandLevel? row))
        {
            CommandCodec.TryDecode(command.Span, out _, out bool isNewer);
            refusal = isNewer
                ? ConsensusResult.Refused.UpgradeNeeded($"the leader runs an older version of Kcore that does not know this command ({Describe(command.Span)}); upgrade every node")
                : null;
            return isNewer;
        }

        refusal = RejectGrowth(command.Span, pending);
        if (refusal is not null)
        {
            return true;
        }

        // Once the log contains a command of this level, older nodes are neither admitted nor sent the log. No further check is needed.
        if (row.Level <= _tables.Level)
        {
            return false;
        }

        ImmutableArray<string> older = [.. _tables.Nodes.Values.Select(n => Lacks(n, row)).OfType<string>()];
        if (older.IsEmpty)
        {
            _offeredLevel = Math.Max(_offeredLevel, row.Level);
            return false;
        }

        string more = older.Length > NodesNamed ? $"; and {older.Length - NodesNamed} more nodes" : "";
        refusal = ConsensusResult.Refused.UpgradeNeeded(string.Join("; ", older.Take(NodesNamed)) + more);
        return true;
    }

    private string? Lacks(AdmissionFact node, CommandLevel wanted) => _softwareOf(node.Node) switch
    {
        null => $"node {node.Name} has not said yet which version it runs, so it may not know {wanted.Name}; start or upgrade it",
        { } software when software.Level < wanted.Level =>
            $"node {node.Name} runs version {software.Version}, which does not know {wanted.Name} (feature level {software.Level}, needed: {wanted.Level}); upgrade it",
        _ => null,
    };

    /// <summary>If the command raises the feature level of the log, returns the change to publish in the catalog.</summary>
    private ConsensusChange? RaiseLevel(ulong index, ReadOnlySpan<byte> command)
    {
        if (!_levels.TryFind(command, out CommandLevel? row) || row.Level <= _tables.Level)
        {
            return null;
        }

        (_tables.Level, _tables.LevelIndex) = (row.Level, index);
        return Announce(new LogLevelFact(row.Level) { ChangedIndex = index });
    }
}

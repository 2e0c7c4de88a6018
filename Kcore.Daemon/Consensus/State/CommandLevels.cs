using System.Collections.Frozen;
using System.Diagnostics.CodeAnalysis;

namespace Kcore.Daemon.Consensus.State;

/// <summary>One kind of log command.</summary>
/// <param name="Kind">The second byte of the encoded command.</param>
/// <param name="Level">The minimum <see cref="Cluster.FeatureLevel"/> of a node that can execute it.</param>
/// <param name="Name">A name for error messages, used after "does not know".</param>
internal record CommandLevel(byte Kind, int Level, string Name);

/// <summary>One kind of log command that this version knows.</summary>
/// <param name="Fields">Lists the fields of its encoding.</param>
/// <param name="IsFor">Returns whether it can encode a command.</param>
internal sealed record CommandKind(byte Kind, int Level, string Name, RowFields<ConsensusCommand> Fields, Func<ConsensusCommand, bool> IsFor) : CommandLevel(Kind, Level, Name)
{
    /// <param name="isFor">Selects commands of the type. Null for all of them.</param>
    public static CommandKind Of<T>(byte kind, int level, string name, RowFields<T> fields, Func<T, bool>? isFor = null)
        where T : ConsensusCommand => new(kind, level, name, (ref f, c) => fields(ref f, (T?)c), c => c is T own && isFor?.Invoke(own) != false);
}

/// <summary>
/// Defines which feature level each log command requires. The leader writes a command only if all nodes can execute it, because a member that cannot execute an
/// entry stops following the log.
/// </summary>
internal sealed class CommandLevels(params IEnumerable<CommandLevel> rows)
{
    public static CommandLevels Present { get; } = new(CommandCodec.Kinds);

    private readonly FrozenDictionary<byte, CommandLevel> _rows = rows.ToFrozenDictionary(r => r.Kind);

    public IEnumerable<CommandLevel> Rows => _rows.Values;

    /// <summary>Returns false if the bytes are not a command of this version.</summary>
    public bool TryFind(ReadOnlySpan<byte> command, [NotNullWhen(true)] out CommandLevel? row)
    {
        row = null;
        return command.Length > 1 && command[0] == CommandCodec.Version && _rows.TryGetValue(command[1], out row);
    }
}

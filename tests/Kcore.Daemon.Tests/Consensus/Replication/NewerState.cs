using System.Collections.Immutable;
using System.Diagnostics.CodeAnalysis;
using Kcore.Daemon.Consensus.Replication;
using Kcore.Daemon.Consensus.State;
using Kcore.Daemon.Tests.Consensus.State;

namespace Kcore.Daemon.Tests.Consensus.Replication;

/// <summary>The state of a future version, which has one more command and another snapshot format.</summary>
internal sealed class NewerState(ConsensusState inner) : IStateMachine<ConsensusResult, ConsensusChange>
{
    /// <summary>Allocates an address for attachment 77.</summary>
    public static readonly byte[] Command = [1, 200];

    private const byte Format = 250;

    public ApplyOutcome<ConsensusResult, ConsensusChange> Apply(ulong index, ReadOnlyMemory<byte> command) =>
        inner.Apply(index, command.Span.SequenceEqual(Command) ? CommandCodec.Encode(Commands.Allocate(77)) : command);

    public bool TryRefuse(ReadOnlyMemory<byte> command, int pending, [MaybeNullWhen(false)] out ConsensusResult refusal)
    {
        refusal = null;
        return !command.Span.SequenceEqual(Command) && inner.TryRefuse(command, pending, out refusal);
    }

    public byte[] TakeSnapshot() => [Format, .. inner.TakeSnapshot()];

    public void Restore(ReadOnlyMemory<byte> snapshot) => inner.Restore(snapshot.Span[0] == Format ? snapshot[1..] : snapshot);

    public ImmutableArray<ConsensusChange> EnumerateAll() => inner.EnumerateAll();
}

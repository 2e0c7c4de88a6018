using System.Collections.Immutable;
using System.Net;
using Kcore.Contracts;

namespace Kcore.Daemon.Consensus.State;

/// <summary>An address of a node's emergency reserve.</summary>
/// <param name="Address">The address.</param>
/// <param name="GrantIndex">The log index at which it was granted.</param>
public sealed record ParkedAddress(IPAddress Address, ulong GrantIndex);

/// <summary>The result of one <see cref="ConsensusCommand"/>. <see cref="ResultCodec"/> encodes it for nodes that forwarded a command to the leader.</summary>
public abstract record ConsensusResult
{
    private ConsensusResult()
    {
    }

    /// <summary>The requested state is in effect, either because of this command or already before it.</summary>
    public sealed record Done : ConsensusResult
    {
        public static readonly Done Instance = new();
    }

    /// <summary>The attachment holds this address.</summary>
    public sealed record Granted(IPAddress Address, int PrefixLength, IPAddress Gateway) : ConsensusResult;

    /// <summary>The hash of the whole state as it was at a log index.</summary>
    public sealed record Hashed(ulong Index, UInt128 Hash) : ConsensusResult;

    /// <summary>The unused addresses of a node's emergency reserve on a network.</summary>
    /// <param name="Holder">The id of the node's record that the log accepts. If it is not the id of the request, nothing was granted.</param>
    /// <param name="Addresses">Descending, beginning with the highest address.</param>
    public sealed record Parked(UInt128 Holder, ImmutableArray<ParkedAddress> Addresses) : ConsensusResult
    {
        // ImmutableArray compares by reference, but two results with the same content must be equal.
        public bool Equals(Parked? other) => other is not null && Holder == other.Holder && Addresses.SequenceEqual(other.Addresses);

        public override int GetHashCode() => HashCode.Combine(Holder, Addresses.Length);
    }

    /// <summary>Nothing changed.</summary>
    /// <param name="Code">The category.</param>
    /// <param name="Text">The cause in words, for people.</param>
    public sealed record Refused(ErrorCode Code, string Text) : ConsensusResult
    {
        /// <summary>A member of the log runs a version that cannot execute the command.</summary>
        public bool IsUpgradeNeeded { get; private init; }

        public static Refused UpgradeNeeded(string text) => new(ErrorCode.FailedPrecondition, text) { IsUpgradeNeeded = true };
    }
}

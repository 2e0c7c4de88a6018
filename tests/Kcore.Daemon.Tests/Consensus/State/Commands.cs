using System.Net;
using System.Net.NetworkInformation;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Consensus.Replication;
using Kcore.Daemon.Consensus.State;
using Kcore.Gossip;

namespace Kcore.Daemon.Tests.Consensus.State;

/// <summary>Creates commands for tests.</summary>
internal static class Commands
{
    public static readonly UInt128 Cluster = Id(0xC0FFEE);

    public static UInt128 Id(uint number) => new((ulong)number << 32, 1);

    public static PhysicalAddress Mac(uint number) =>
        new([0x02, 0, (byte)(number >> 24), (byte)(number >> 16), (byte)(number >> 8), (byte)number]);

    public static ConsensusCommand.CreatePool Pool(
        uint network = 1, string name = "private", uint vni = 14416, string gateway = "10.250.0.1", string subnet = "10.250.0.0/24", params string[] exclusions) =>
        new(new NetworkUid(Id(network)), name, vni, IPNetwork.Parse(subnet), IPAddress.Parse(gateway), [.. exclusions.Select(IPAddress.Parse)]);

    public static ConsensusCommand.Allocate Allocate(uint attachment, uint network = 1, string? wanted = null, uint node = 9) =>
        new(
            new AttachmentId(Id(attachment)),
            new NetworkUid(Id(network)),
            $"nic-{attachment}",
            Mac(attachment),
            new NodeId(Id(node)),
            wanted is null ? null : IPAddress.Parse(wanted),
            ConsensusState.RequestLifetime);

    public static ConsensusCommand.Release Release(uint attachment, uint node = 9) => new(new AttachmentId(Id(attachment)), new NodeId(Id(node)), new NetworkUid(Id(1)));

    /// <summary>Creates a request that expires at a certain log index.</summary>
    public static ConsensusCommand.Allocate AllocateUntil(uint attachment, ulong validUntil, uint network = 1, string? wanted = null, uint node = 9) =>
        Allocate(attachment, network, wanted, node) with { ValidUntil = validUntil };

    public static ConsensusCommand.Release ReleaseOn(uint attachment, uint network = 1, uint node = 9) =>
        Release(attachment, node) with { Network = new NetworkUid(Id(network)) };

    public static ConsensusState Founded()
    {
        var state = new ConsensusState();
        Assert.IsType<ConsensusResult.Done>(state.Do(new ConsensusCommand.Found(Cluster, 1)).Result);
        return state;
    }

    public static ApplyOutcome<ConsensusResult, ConsensusChange> Do(this ConsensusState state, ConsensusCommand command, ulong index = 1) =>
        state.Apply(index, CommandCodec.Encode(command));

    public static string Address(this ApplyOutcome<ConsensusResult, ConsensusChange> outcome) =>
        Assert.IsType<ConsensusResult.Granted>(outcome.Result).Address.ToString();

    /// <summary>The facts of a type that were added or changed.</summary>
    public static IEnumerable<T> Facts<T>(this IEnumerable<ConsensusChange> changes)
        where T : CommittedFact => changes.OfType<ConsensusChange.Put>().Select(c => c.Fact).OfType<T>();

    /// <summary>The last values of the facts of a type that were removed.</summary>
    public static IEnumerable<T> Gone<T>(this IEnumerable<ConsensusChange> changes)
        where T : CommittedFact => changes.OfType<ConsensusChange.Removed>().Select(c => c.Fact).OfType<T>();

    public static ConsensusResult.Refused Refusal(this ApplyOutcome<ConsensusResult, ConsensusChange> outcome)
    {
        Assert.Empty(outcome.Changes);
        return Assert.IsType<ConsensusResult.Refused>(outcome.Result);
    }
}

using System.Net;
using Kcore.Gossip;

namespace Kcore.Bench.Bystander;

/// <summary>The identity of a simulated node. The first nodes are the voters, and the last ones are the relays of rumors.</summary>
internal sealed record SimulatedHost(int Number, NodeId Id, IPAddress Address)
{
    public const int GossipPort = 7946;
    public const ushort RaftPort = 7947;
    public const int Voters = 5;

    /// <summary>The addresses of all simulated hosts. They are in the LAN of the real node.</summary>
    public const string Range = "10.77.128.0/17";

    private const int HostsPerOctet = 250;

    public string Name => $"host-{Number}";

    public IPEndPoint Endpoint { get; } = new(Address, GossipPort);

    public bool Votes => Number < Voters;

    /// <summary>The id of the node's Raft store.</summary>
    public UInt128 Store => ~Id.Value;

    public static SimulatedHost Create(int number, Random random)
    {
        var address = new IPAddress([10, 77, (byte)(128 + (number / HostsPerOctet)), (byte)(1 + (number % HostsPerOctet))]);
        return new SimulatedHost(number, new NodeId(RandomId(random)), address);
    }

    public static UInt128 RandomId(Random random) => new((ulong)random.NextInt64(), (ulong)random.NextInt64());
}

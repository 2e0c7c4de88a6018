using Kcore.Daemon.Catalog;
using Kcore.Daemon.Consensus;
using Kcore.Gossip;

namespace Kcore.Daemon.Tests.Vms.HighAvailability;

/// <summary>Voters whose status a test chooses.</summary>
internal sealed class FixedVoters : IQuorum
{
    public NodeId[] Nodes { get; set; } = [];

    public NodeId? Dead { get; set; }

    public QuorumView Current => new(true, null, [.. Nodes.Select(v => new VoterView(v, v.Short, v == Dead ? "dead" : "alive"))], null);

    public RefusedException NoQuorum(string what, string last, string? give = null) => throw new NotSupportedException();
}

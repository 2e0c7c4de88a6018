using System.Collections.Immutable;
using Kcore.Daemon.Consensus.Replication;
using Kcore.Raft;

namespace Kcore.Daemon.Tests.Consensus.Replication;

/// <summary>The transport of a cluster with one member, which has no peers.</summary>
internal sealed class NoTransport : IRaftTransport
{
    public void Send(ImmutableArray<RaftMessage> messages)
    {
    }
}

using Kcore.Daemon.Catalog;

namespace Kcore.Daemon.Consensus;

/// <summary>What this node knows about the voters of the log.</summary>
internal interface IQuorum
{
    /// <inheritdoc cref="QuorumMonitor.Current"/>
    QuorumView Current { get; }

    /// <inheritdoc cref="QuorumMonitor.NoQuorum"/>
    RefusedException NoQuorum(string what, string last, string? give = null);
}

using Kcore.Gossip;

namespace Kcore.Daemon.Cluster.Members;

/// <summary>
/// Receives effects of the gossip core that can cause an event. Called on the gossip loop, so the methods must return immediately and not throw.
/// </summary>
internal interface IGossipObserver
{
    void Observe(GossipEffect effect);

    /// <summary>Called in each iteration of the loop, so at least every few seconds.</summary>
    void Turned();

    /// <summary>The loop has ended. A later loop has a new core, which does not take back what this one has reported.</summary>
    void Ended();

    /// <summary>A write of the catalog failed.</summary>
    void StorageFailed(string cause);

    void StorageWorked();
}

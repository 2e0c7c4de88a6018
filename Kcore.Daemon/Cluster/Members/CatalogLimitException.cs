using Kcore.Daemon.Reconciliation;

namespace Kcore.Daemon.Cluster.Members;

/// <summary>Facts of this node exceed a limit of the catalog. None of them was written.</summary>
internal sealed class CatalogLimitException(string message) : ObstacleException(message);

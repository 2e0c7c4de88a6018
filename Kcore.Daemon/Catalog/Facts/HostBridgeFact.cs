namespace Kcore.Daemon.Catalog.Facts;

/// <summary>The node wants to move the address of its host between a card and a bridge. Nodes do this one at a time.</summary>
/// <param name="IsMoving">False while the node waits for its turn.</param>
internal sealed record HostBridgeFact(bool IsMoving);

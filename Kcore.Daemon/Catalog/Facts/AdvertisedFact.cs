namespace Kcore.Daemon.Catalog.Facts;

/// <summary>Exists while the publishing node has trouble with the advertised network. Only a node with a link can publish it.</summary>
/// <param name="IsIsolated">The node reaches no other node there at present. A dead switch does this to all nodes.</param>
/// <param name="IsLost">The verdict that the fault is its own, and lasts. It stays while a loose cable has contact.</param>
internal sealed record AdvertisedFact(bool IsIsolated, bool IsLost);

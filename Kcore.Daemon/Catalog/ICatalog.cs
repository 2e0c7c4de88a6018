using Kcore.Daemon.Reconciliation;

namespace Kcore.Daemon.Catalog;

/// <summary>The catalog as this node knows it.</summary>
internal interface ICatalog
{
    /// <inheritdoc cref="CatalogHub.Current"/>
    Published<CatalogSnapshot> Current { get; }
}

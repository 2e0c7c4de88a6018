using Kcore.Daemon.Catalog;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Tests.Catalog;

namespace Kcore.Daemon.Tests.Nics;

internal sealed class GivenCatalog : ICatalog
{
    public Published<CatalogSnapshot> Current { get; } = new(TestFacts.Snapshot([]));
}

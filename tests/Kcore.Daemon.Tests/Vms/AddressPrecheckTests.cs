using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Consensus;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Vms.Commands;
using Kcore.Daemon.Vms.Records;
using Kcore.Gossip;
using static Kcore.Daemon.Tests.Catalog.TestFacts;

namespace Kcore.Daemon.Tests.Vms;

/// <summary>The log has granted an address that the catalog does not show yet.</summary>
public sealed class AddressPrecheckTests : ICatalog, IConfirmedCatalog
{
    private readonly Published<CatalogSnapshot> _catalog = new(WithFreeAddresses(1));

    Published<CatalogSnapshot> ICatalog.Current => _catalog;

    Task<ConfirmedView> IConfirmedCatalog.ReadAsync(TimeSpan timeout, CancellationToken token)
    {
        _catalog.Replace(WithFreeAddresses(0));
        return Task.FromResult(new ConfirmedView(_catalog.Current, null));
    }

    [Fact]
    public async Task A_dry_run_knows_that_the_previous_command_took_the_last_address()
    {
        var precheck = new AddressPrecheck(new LocalNode(A, "node-a", false, "0.4.0"), this, this);

        RefusedException refusal = await Assert.ThrowsAsync<RefusedException>(
            () => precheck.CheckAsync("web", new VmNic("lab", null, null), CancellationToken.None));

        Assert.Contains("has no address left", refusal.Message, StringComparison.Ordinal);
    }

    private static CatalogSnapshot WithFreeAddresses(int free)
    {
        var pool = new PoolFact(new NetworkUid(1), "lab", 1, null, Size: 1, Used: 1 - free, Free: free);
        CatalogEntry entry = Entry(NodeId.Raft, FactKeys.Pool(pool.Network), FactKind.Pool, FactCodec.Encode(pool));
        return Snapshot([Claim(Created(A, "lab", 1, uid: 1)), entry]);
    }
}

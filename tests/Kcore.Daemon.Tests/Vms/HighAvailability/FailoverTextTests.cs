using System.Net;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Vms.HighAvailability;
using Kcore.Gossip;
using static Kcore.Daemon.Tests.Catalog.TestFacts;

namespace Kcore.Daemon.Tests.Vms.HighAvailability;

public sealed class FailoverTextTests
{
    private static readonly ProtectionFact Claimed = new(1, "db", A, B, IsComplete: true, IsClaimed: true);

    [Fact]
    public void The_reason_says_where_the_VM_starts()
    {
        Assert.Equal("node node-a does not answer; the VM starts on node node-b in a few seconds", Reason(Claimed, B, C));
        Assert.EndsWith("the VM has failed over to node node-b", Reason(Claimed with { Owner = B, Copy = A }, B, C), StringComparison.Ordinal);
    }

    [Fact]
    public void No_start_is_promised_that_cannot_happen()
    {
        Assert.Equal("node node-a does not answer", Reason(Claimed with { Ending = ReplicationEnd.Unprotected }, B, C));
        Assert.EndsWith("only kctl failover vm db can start the VM there", Reason(Claimed with { IsComplete = false }, B, C), StringComparison.Ordinal);
        Assert.EndsWith("does not answer either", Reason(Claimed, C), StringComparison.Ordinal);
        Assert.EndsWith("when most voters are up", Reason(Claimed, B), StringComparison.Ordinal);
    }

    private static string Reason(ProtectionFact row, params NodeId[] alive)
    {
        NodeId[] nodes = [A, B, C];
        ReadOnlyMemory<byte> voter = FactCodec.Encode(new NodeFact("voter", IPAddress.Loopback, false, "", 1500, "", Votes: true));
        CatalogSnapshot now = Snapshot(
            [
                .. nodes.Select(n => Entry(n, FactKeys.Node, FactKind.Node, voter)),
                Vm(A, VmFact(1, "db")),
                Row(row),
            ],
            [.. nodes.Select(n => Member(n, alive.Contains(n) ? MemberStatus.Alive : MemberStatus.Dead))]);
        return FailoverText.Of(now.View.Vms[0], now);
    }
}

using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Vms.Commands;
using Kcore.Gossip;
using static Kcore.Daemon.Tests.Catalog.TestFacts;

namespace Kcore.Daemon.Tests.Vms;

public sealed class VmReportsTests
{
    [Fact]
    public void The_old_copy_of_a_VM_is_shown_as_one_with_the_command_that_deletes_it()
    {
        CatalogSnapshot now = Snapshot([Node(B), Node(C), Lease(1, 5, "10.88.0.2", C)], Member(B), Member(C));
        VmSummary[] shown = [.. VmReports.WithOldCopies([Row(B, "node-b"), Row(C, "node-c")], now)];
        Assert.Equal("this is an old copy from a failed move; the VM is on node node-c, and kctl delete vm web-01@node-b deletes the copy", shown[0].Reason);
        Assert.Null(shown[1].Reason);
    }

    [Fact]
    public void Without_an_answer_of_the_log_no_VM_is_called_an_old_copy()
    {
        CatalogSnapshot now = Snapshot([Node(B), Node(C)], Member(B), Member(C));
        Assert.All(VmReports.WithOldCopies([Row(B, "node-b"), Row(C, "node-c")], now), v => Assert.Null(v.Reason));
    }

    [Fact]
    public void The_VM_of_a_silent_node_is_not_called_an_old_copy()
    {
        CatalogSnapshot now = Snapshot([Node(B), Node(C), Lease(1, 5, "10.88.0.2", C)], Member(B), Member(C));
        (NodeId node, VmSummary vm) = Row(B, "node-b");
        Assert.All(VmReports.WithOldCopies([(node, vm with { State = "Unknown" }), Row(C, "node-c")], now), v => Assert.Null(v.Reason));
    }

    private static (NodeId Node, VmSummary Vm) Row(NodeId node, string name) => (node, new VmSummary("vm-00000007", "web-01", 2, 2L << 30, 10L << 30, "Stopped", null, name, null));
}

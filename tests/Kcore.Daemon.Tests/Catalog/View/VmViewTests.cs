using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Cluster.Members;
using Kcore.Daemon.Operations.Departures;
using Kcore.Gossip;
using static Kcore.Daemon.Tests.Catalog.TestFacts;

namespace Kcore.Daemon.Tests.Catalog.View;

/// <summary>The VMs of the cluster, as every node sees them.</summary>
public sealed class VmViewTests
{
    [Fact]
    public void VMs_are_ordered_by_name_and_node()
    {
        CatalogView view = CatalogViewBuilder.Build([Vm(B, VmFact(2, "web")), Vm(A, VmFact(1, "web")), Vm(C, VmFact(3, "db"))]);

        Assert.Equal([("db", C), ("web", A), ("web", B)], view.Vms.Select(v => (v.Fact.Name, v.Node)));
    }

    [Fact]
    public void A_VM_counts_only_from_a_node_and_under_its_own_key()
    {
        CatalogEntry fromLog = Vm(NodeId.Raft, VmFact(1, "web"));
        CatalogEntry misfiled = Entry(A, FactKeys.Vm(2), FactKind.Vm, FactCodec.Encode(VmFact(1, "web")));

        Assert.Empty(CatalogViewBuilder.Build([fromLog, misfiled]).Vms);
    }

    [Fact]
    public void A_VM_whose_name_no_user_can_give_is_not_read() => Assert.All(
        ["", "../../etc", "a b", "a%i", new string('a', 64)], name => Assert.Empty(CatalogViewBuilder.Build([Vm(A, VmFact(1, name))]).Vms));

    [Fact]
    public void VMs_of_a_removed_node_are_gone() => Assert.Empty(CatalogViewBuilder.Build([Vm(B, VmFact(1, "web")), Removed(B)]).Vms);

    [Fact]
    public void A_state_of_a_newer_version_is_shown_as_unknown()
    {
        foreach (ulong number in (ulong[])[11, 255, uint.MaxValue, ulong.MaxValue])
        {
            CatalogView view = CatalogViewBuilder.Build([Vm(A, VmFact(1, "web", (VmState)number))]);

            Assert.Equal(VmState.Unknown, Assert.Single(view.Vms).Fact.State);
        }
    }

    [Fact]
    public void The_view_keeps_its_list_while_no_VM_changes()
    {
        var builder = new CatalogViewBuilder();
        CatalogEntry vm = Vm(A, VmFact(1, "web"));
        CatalogView before = builder.Next(LiveEntries.Of([vm, Node(B)]));
        CatalogView after = builder.Next(LiveEntries.Of([vm, Node(B, "renamed")]));

        Assert.True(before.Vms == after.Vms);
    }

    [Fact]
    public void A_node_that_hosts_VMs_does_not_leave_and_names_them()
    {
        var self = new LocalNode(A, "node-a", false, "0.1.0");
        CatalogSnapshot now = Snapshot([Vm(A, VmFact(1, "web")), Vm(A, VmFact(2, "db")), Vm(B, VmFact(3, "other"))]);

        RefusedException refusal = HostedVms.Refusal(self, now)!;

        Assert.Equal("node node-a hosts 2 VMs", refusal.Problem.Message);
        Assert.Equal<string>(["VM db", "VM web", "--force leaves the VMs without a network"], refusal.Problem.Details);
        Assert.Null(HostedVms.Refusal(self with { Id = C }, now));
    }

    [Theory]
    [InlineData(VmState.Running, NetworkType.Vxlan, "kctl stop vm web")]
    [InlineData(VmState.Stopped, NetworkType.Vxlan, "kctl move vm web --to node-b")]
    [InlineData(VmState.Stopped, NetworkType.Nat, "kctl delete vm web")]
    internal void The_next_step_to_empty_a_node_depends_on_its_VM(VmState state, NetworkType type, string next)
    {
        CatalogEntry network = type == NetworkType.Nat ? Claim(Local(A, "lan", A, 1, 5)) : Claim(Created(A, "lan", 1, 5));
        CatalogSnapshot now = Snapshot([Node(A), Node(B), network, Nic(A, NicFact(9, 5, "web", 1)), Vm(A, VmFact(1, "web", state, 9))], Member(A), Member(B));

        Assert.Equal(next, HostedVms.Refusal(new LocalNode(A, "node-a", false, "0.1.0"), now)!.Problem.Next);
    }
}

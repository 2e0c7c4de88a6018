using Kcore.Contracts;
using Kcore.Daemon.Operations.Health;

namespace Kcore.Daemon.Tests.Operations.Health;

public sealed class FindingOrderTests
{
    private static readonly FindingInfo Dead = new("members", "failure", "node a is dead", "kctl describe node a");
    private static readonly FindingInfo Failover =
        new("vms", "failure", "node b: VM db does not start", "kctl failover vm db") { Action = Remedy.FailOver("db") };

    [Fact]
    public void A_failover_comes_before_the_dead_node_and_before_other_VMs() =>
        Assert.Equal(
            Failover, MostUrgent([Dead, new FindingInfo("vms", "failure", "VM web is Failed", "kctl describe vm web"), Failover]));

    [Fact]
    public void The_quorum_comes_first() =>
        Assert.Equal(
            "quorum", MostUrgent([Dead, Failover, new FindingInfo("quorum", "failure", "no quorum", "kctl cluster status")])?.Check);

    [Fact]
    public void Warnings_and_failures_without_a_command_are_skipped() =>
        Assert.Null(MostUrgent([Dead with { Next = null }, Dead with { Severity = "warning" }]));

    [Theory]
    [InlineData("b", "no-carrier", "address")]
    [InlineData("b", "missing", "address")]
    [InlineData("c", "no-carrier", "quorum")]
    public void A_node_without_a_link_suggests_no_recovery(string node, string kind, string check) => Assert.Equal(check, MostUrgent(
    [
        new FindingInfo("quorum", "failure", "no quorum", "kcored recover --lost a"),
        new FindingInfo("address", "failure", "no carrier", "ip address") { Kind = kind, Node = node },
    ])?.Check);

    private static FindingInfo? MostUrgent(FindingInfo[] findings) => FindingOrder.MostUrgent(findings, "b");
}

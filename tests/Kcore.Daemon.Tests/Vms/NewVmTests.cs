using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Operations.Placement;
using Kcore.Daemon.Operations.Usage;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Requests;
using Kcore.Gossip;
using static Kcore.Daemon.Tests.Catalog.TestFacts;

namespace Kcore.Daemon.Tests.Vms;

/// <summary>The node and the networks of a new VM.</summary>
public sealed class NewVmTests
{
    private const long GiB = 1L << 30;

    private static readonly CatalogSnapshot Now = Snapshot(
        [
            Node(A), Node(B), Node(C), Vm(B, VmFact(1, "young") with { MemoryBytes = 8 * GiB }),
            Vm(C, VmFact(2, "off", VmState.Stopped) with { MemoryBytes = 8 * GiB }),
        ],
        Member(A),
        Member(B),
        Member(C));

    /// <summary>Node B has the most free memory, but its guest has used only a quarter of its own so far.</summary>
    private static readonly UsageReport Report = new(
        [Usage("node-a", 5), Usage("node-b", 10, new GuestUsage("young", 0, 2 * GiB, 0, 0, 0)), Usage("node-c", 7)], ["node node-d is dead"]);

    [Fact]
    public async Task The_node_with_the_most_room_that_accepts_the_VM_is_chosen()
    {
        Assert.Equal([5 * GiB, 4 * GiB, 7 * GiB], Report.Nodes.Select(NodeCapacity.Of));
        Assert.Equal(C, await ChooseAsync(_ => null));
        Assert.Equal(A, await ChooseAsync(node => node == C ? "it is drained" : null));
    }

    [Fact]
    public async Task If_no_node_accepts_the_VM_each_reason_is_named_once()
    {
        Assert.Equal("no image", (await Assert.ThrowsAsync<RefusedException>(() => ChooseAsync(_ => "no image"))).Problem.Message);
        Assert.Equal(
            ["node node-c: drained", "node node-a: no image", "node node-b: no image", "node node-d is dead"],
            (await Assert.ThrowsAsync<RefusedException>(() => ChooseAsync(node => node == C ? "drained" : "no image"))).Problem.Details.ToArray());
    }

    [Theory]
    [InlineData("local", "", "kctl create network local-all --type vxlan")]
    [InlineData("local", "private", "kctl attach nic --vm web-01 --network private")]
    [InlineData("private local", "private", "kctl detach nic --vm web-01 ")]
    [InlineData("private", "private", null)]
    [InlineData("lan", "", "network 'lan', which exists only on node node-a")]
    [InlineData("lan", "", "--all-nodes connects the LAN to every server; next: kctl create network lan --type bridge")]
    [InlineData("lan", "lan", null)]
    public void A_network_of_one_node_gets_a_warning_with_the_way_out(string networks, string shared, string? way)
    {
        NetworkSpec bridge = Overlay("10.88.2.1") with { Type = NetworkType.Bridge };
        CatalogEntry[] entries =
        [
            Node(A), Node(B), Claim(Local(A, "local", A, 1, 1, Overlay("10.88.1.1") with { Type = NetworkType.Nat })), Claim(Local(A, "lan", A, 2, 2, bridge)),
            .. shared == "" ? [] : (CatalogEntry[])[Claim(shared == "lan" ? Local(B, "lan", B, 3, 3, bridge) : Created(A, shared, 3, 3))],
        ];
        VmRecord vm = VmSample.Record with { Nics = [.. networks.Split(' ').Select(n => new VmNic(n, null, null))] };

        string? warning = LocalNetworks.WarningOf(vm, A, Snapshot(entries, Member(A), Member(B)));

        Assert.True(way is null ? warning is null : warning?.Contains(way, StringComparison.Ordinal), warning);
    }

    private static IEnumerable<NodeId> Ranked(Reservations all) =>
        all.Rank(all.Begin(isDryRun: true), "web", VmSpec.Default, TargetChoice.Servers(Report, Now));

    private static NodeUsage Usage(string node, long free, params GuestUsage[] guests) =>
        NodeRoom.WithVms(new NodeUsage(node, 4, 0, 16 * GiB, (16 - free) * GiB, 0, 0, [.. guests]), Now);

    private static Task<NodeId> ChooseAsync(Func<NodeId, string?> refusal) => TargetChoice.FirstAcceptingAsync(
        "web", Ranked(new Reservations(() => Now, TimeProvider.System)), Report, Now,
        node => refusal(node) is { } text ? throw new RefusedException(ErrorCode.FailedPrecondition, text) : Task.CompletedTask);
}

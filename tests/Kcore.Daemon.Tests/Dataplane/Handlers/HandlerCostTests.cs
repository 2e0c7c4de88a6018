using System.Net;
using System.Net.NetworkInformation;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Dataplane.Plan;
using Kcore.Gossip;
using static Kcore.Daemon.Tests.Catalog.TestFacts;

namespace Kcore.Daemon.Tests.Dataplane.Handlers;

/// <summary>Counts what a node allocates for a change on another one, from the entry of gossip to the steps for the kernel.</summary>
public sealed class HandlerCostTests(ITestOutputHelper output)
{
    private const int Samples = 20;

    [Fact]
    public void A_foreign_NIC_allocates_little_more_among_3000_than_among_10()
    {
        (long small, long large) = (BytesOfNic(nodes: 20, nics: 10), BytesOfNic(nodes: 200, nics: 3000));

        output.WriteLine($"{small} bytes among 10 NICs, {large} among 3,000");
        Assert.InRange(small, 1, 80_000);
        Assert.InRange(large, 1, small * 3 / 2);
    }

    [Fact]
    public void A_new_node_allocates_no_more_among_3000_NICs_than_among_10()
    {
        (long small, long large) = (BytesOfNode(nics: 10), BytesOfNode(nics: 3000));

        output.WriteLine($"{small} bytes among 10 NICs, {large} among 3,000");
        Assert.InRange(large, 1, small * 11 / 10);
    }

    [Fact]
    public void The_reports_of_all_nodes_leave_the_overlay_as_it_is()
    {
        Bystander node = Cluster(nodes: 100, nics: 100);
        OverlayIntent before = node.Desired.Of!.Overlays[0];
        foreach (int number in Enumerable.Range(1, 100))
        {
            node.Put(Id(number), new ReportFact([1]));
        }

        node.Next();

        Assert.Same(before, node.Desired.Of.Overlays[0]);
    }

    private static long BytesOfNic(int nodes, int nics)
    {
        Bystander node = Cluster(nodes, nics);
        return Median(sample => Bytes(node, () => AddGuest(node, nics + sample + 1), steps: 3));
    }

    private static long BytesOfNode(int nics)
    {
        Bystander node = Cluster(nodes: 50, nics);
        return Median(sample => Bytes(node, () => AddNode(node, 51 + sample), steps: 3));
    }

    private static long Median(Func<int, long> measure) => Enumerable.Range(0, Samples).Select(measure).Order().ElementAt(Samples / 2);

    private static long Bytes(Bystander node, Action change, int steps)
    {
        change();
        long before = GC.GetAllocatedBytesForCurrentThread();
        PartialChange? partial = node.Next();
        long bytes = GC.GetAllocatedBytesForCurrentThread() - before;
        Assert.Equal(steps, partial?.Remote.Length);
        return bytes;
    }

    private static Bystander Cluster(int nodes, int nics)
    {
        var node = new Bystander();
        node.Put(Claim(Created(B, "net", 1, 1, ClearOverlay("10.1.0.1", 16))));
        Enumerable.Range(1, nodes).ToList().ForEach(number => AddNode(node, number));
        Enumerable.Range(1, nics).ToList().ForEach(number => AddGuest(node, number));
        node.Next();
        return node;
    }

    private static void AddNode(Bystander node, int number)
    {
        node.Put(CurrentNode(Id(number)));
        node.Put(NodeId.Raft, new MeshFact(Id(number), IPAddress.Parse($"100.127.192.{number}")));
        node.Put(Member(Id(number)));
    }

    private static void AddGuest(Bystander node, int number)
    {
        (byte high, byte low) = ((byte)((number / 250) + 1), (byte)((number % 250) + 1));
        (string address, NodeId host) = ($"10.1.{high}.{low}", Id(11 + (number % 10)));
        NicFact nic = NicFact((uint)number, 1, $"g{number}", 0, address) with { Mac = new PhysicalAddress([0x52, 0x54, 0, 0, high, low]) };
        node.Put(Nic(host, nic), Lease((uint)number, 1, address, host));
    }

    private static NodeId Id(int number) => new((UInt128)number);
}

using System.Net;
using Kcore.Daemon.Attachments;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Dataplane.Plan;
using Kcore.Daemon.Tests.Attachments;
using Kcore.Gossip;
using static Kcore.Daemon.Tests.Catalog.TestFacts;

namespace Kcore.Daemon.Tests.Dataplane.Handlers;

/// <summary>After any changes of the catalog, the handlers must have the result of the functions that compute everything.</summary>
public sealed class HandlerTests(ITestOutputHelper output)
{
    private static readonly NodeId[] Nodes = [.. Enumerable.Range(10, 6).Select(number => new NodeId((UInt128)number))];

    [Trait("Category", "long")]
    [Fact]
    public void Random_changes_of_all_kinds_give_the_view_the_intent_and_the_kernel_of_a_complete_computation()
    {
        int handled = 0, replaced = 0;
        for (int seed = 0; seed < 80; seed++)
        {
            Random random = new(seed);
            Bystander node = Founded(random);
            ModelKernel kernel = new();
            bool isReached = false;
            for (int step = 0; step < 80; step++)
            {
                // A reader that lags gets several changes at once.
                for (int count = random.Next(5) == 0 ? 4 : 1; count > 0; count--)
                {
                    Change(node, random);
                }

                PartialChange? change = node.Next();
                (CatalogView view, DesiredState desired) = node.Complete();
                string at = $"seed {seed}, step {step}";
                Assert.True(Text(view) == Text(node.View), at);
                Assert.True(IntentComparison.Same(desired.Of!, node.Desired.Of!), at);
                Assert.True(desired.Parts.Length == node.Desired.Parts.Length, at);
                Assert.True(desired.Parts.Zip(node.Desired.Parts).All(part => part.First.HasSameObjects(part.Second)), at);
                if (isReached && change is { Devices: [] } && TryApply(change, kernel))
                {
                    DataplanePlan missed = Planner.Plan(desired, kernel.Observe(desired));
                    Assert.True(missed is { IsEmpty: true, Refusals: [] }, $"{at}: {PlanRenderer.Text(missed)}");
                    handled += change.Remote.IsEmpty ? 0 : 1;
                    replaced += change.Remote.Count(s => s is DataplaneStep.SetEntry { Old: not null });
                }

                Planner.Plan(desired, kernel.Observe(desired)).Steps.ToList().ForEach(kernel.Apply);
                isReached = Planner.Plan(desired, kernel.Observe(desired)) is { IsEmpty: true, Refusals: [] };
            }
        }

        output.WriteLine($"The handlers took {handled} changes, and replaced {replaced} entries");
        Assert.InRange(handled, 500, int.MaxValue);
        Assert.InRange(replaced, 50, int.MaxValue);
    }

    private static bool TryApply(PartialChange change, ModelKernel kernel)
    {
        Daemon.Dataplane.NftTables? tables = kernel.State.Nft;
        Difference<(string, string)>? elements = tables is null ? null : change.Elements.In(tables);
        if (elements is null)
        {
            return false;
        }

        kernel.Apply(
            new DataplaneStep.ReplaceNft(tables!.With(elements.Value.Gone, elements.Value.New), tables, new Origin("", null, "a test")));
        change.Remote.ToList().ForEach(kernel.Apply);
        return true;
    }

    private static Bystander Founded(Random random)
    {
        var node = new Bystander();
        foreach (NodeId id in Nodes)
        {
            node.Put(CurrentNode(id));
            node.Put(NodeId.Raft, SlotOf(id));
            node.Put(Member(id));
        }

        node.Put(Network(1, random), Network(2, random));
        return node;
    }

    /// <summary>The few ids, MACs and addresses often collide, as they do during a move or after a partition.</summary>
    private static void Change(Bystander node, Random random)
    {
        NodeId host = Nodes[random.Next(1, Nodes.Length)];
        byte id = (byte)random.Next(1, 14), mac = Mostly(id), number = (byte)(Mostly(id) + 1);
        uint network = (uint)(id % 2) + 1;
        string address = $"10.{network}.0.{number}";
        switch (random.Next(26))
        {
            case < 8:
                node.Put(Nic(host, NicFact(id, network, $"g{id}", mac, random.Next(4) == 0 ? null : address) with
                {
                    HasIpv6 = random.Next(2) == 0,
                    AllowSpoofing = id % 4 == 0,
                }));
                break;
            case < 12:
                node.Put(Lease(id, network, address, host, (ulong)random.Next(1, 9)));
                break;
            case < 16:
                CatalogEntry[] entries = [.. node.Entries.All.Where(entry => entry.Origin != A)];
                node.Remove(entries[random.Next(entries.Length)]);
                break;
            case 16:
                node.Put(host, NodeFactOf(host, random));
                node.Put(NodeId.Raft, SlotOf(host));
                break;
            case 17:
                node.Put(Member(host, random.GetItems(Enum.GetValues<MemberStatus>(), 1)[0]));
                break;
            case 18:
                node.Put(host, random.Next(2) == 0 ? new ReportFact([network]) : ReportFact.Ready(new NetworkUid(network)));
                break;
            case 19:
                node.Put(Network((uint)random.Next(1, 4), random), Pool(network, $"net-{network}"));
                break;
            case 20:
                node.Put(Move(id, 2, 5, (ulong)random.Next(2) * 6, from: Nodes[random.Next(Nodes.Length)], to: host));
                break;
            case 21:
                node.Put(Vm(host, VmFact(id, $"g{id}", VmState.Running, id)));
                break;
            case 22:
                var floating = IPAddress.Parse($"10.{network}.0.{random.Next(10, 18)}");
                node.Put(host, new FloatingFact(0, new NetworkUid(network), floating, new AttachmentId(id), (ulong)random.Next(1, 9)));
                break;
            case 23 when random.Next(4) == 0:
                node.Put(Removed(host));
                break;
            case 24:
                AttachmentRecord record = AttachmentTableTests.Record(id + 20u, $"own{id}") with
                {
                    Network = new NetworkUid(network),
                    Device = $"tap-{id}",
                    Mac = Mac(random.Next(3) == 0 ? mac : (byte)(id + 40)),
                    Address = IPAddress.Parse(random.Next(3) == 0 ? address : $"10.{network}.0.{id + 40}"),
                };
                node.Nics = node.Nics.With(record);
                break;
            default:
                node.Nics = node.Nics.All.IsEmpty ? node.Nics : node.Nics.Without(node.Nics.All[0].Id);
                break;
        }

        byte Mostly(byte usual) => random.Next(10) == 0 ? (byte)random.Next(1, 14) : usual;
    }

    private static CatalogEntry Network(uint number, Random random)
    {
        NetworkSpec spec = Overlay($"10.{number}.0.1") with
        {
            Isolated = random.Next(5) == 0,
            Prefix6 = random.Next(2) == 0 ? IPAddress.IPv6Any : null,

            // The addresses of the nodes count as public, so the third network waits for the mesh.
            IsClearTextChosen = number != 3,
        };
        return Claim(Created(A, $"net-{number}", number, number, spec));
    }

    private static NodeFact NodeFactOf(NodeId node, Random random)
    {
        var vtep = IPAddress.Parse($"192.0.2.{(random.Next(3) == 0 ? random.Next(11, 18) : (int)node.Value)}");
        return new NodeFact($"node-{random.Next(20)}", vtep, random.Next(8) == 0, "0.3.0", 1500, "eth0", false)
        {
            Level = random.Next(6) == 0 ? 0 : FeatureLevel.Current,
        };
    }

    private static MeshFact SlotOf(NodeId node) => new(node, IPAddress.Parse($"100.127.192.{(int)node.Value}"));
}

using Kcore.Contracts;
using Kcore.Daemon.Dataplane;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Dataplane.Observed;
using Kcore.Daemon.Dataplane.Plan;

namespace Kcore.Daemon.Tests.Dataplane;

/// <summary>When the rules for tagged frames exist, and how trunks are announced.</summary>
public sealed class TrunkPlanTests
{
    private const string Port = "tap-00000008";

    [Fact]
    public void A_port_on_the_LAN_has_its_rules_after_every_step()
    {
        ModelKernel kernel = new();
        DataplaneIntent[] changes =
        [
            Lan(Nic("none")),
            Lan(Nic("10,20-29")),
            Lan(),
            Lan(Nic("10")),

            // The device leaves for an overlay, and returns.
            Lan() with { Overlays = [Intents.Prod with { LocalNics = [Intents.Tap("pc", 8)] }] },
            Lan(Nic("10")),

            // The port of a refused NIC stays, and so does that of a refused network.
            Lan(Nic("10") with { Mac = new([1, 0, 0, 0, 0, 1]) }),
            Lan() with { Locals = [Intents.Office with { LocalNics = [Nic("10")], Conflict = "the card is gone" }] },
            Lan() with { Locals = [Intents.Office with { LocalNics = [Nic("10")], Uplink = "absent0" }] },
            Intents.With(),
        ];

        foreach (DataplaneStep step in changes.SelectMany(intent => Plan(kernel, intent).Steps))
        {
            kernel.Apply(step);
            Assert.True(kernel.Links.GetValueOrDefault(Port)?.Master != "kbr-office" || ElementsOf(kernel, TrunkFilter.Ports).Contains(Port), $"after {step}");
        }

        Assert.Null(kernel.State.Nft);
    }

    [Fact]
    public void VLANs_are_taken_away_also_while_deletions_are_held_back()
    {
        ModelKernel kernel = new();
        Apply(kernel, Lan(Nic("10,20-29")));

        Apply(kernel, Lan(Nic("none")) with { Self = Intents.Self with { DeletionsHeldBack = "the catalog is not complete" } });

        Assert.Equal([$"{Port} . 0"], ElementsOf(kernel, TrunkFilter.Allowed));
    }

    [Fact]
    public void Overlays_and_the_bridge_networks_of_single_nodes_get_no_rules_for_tags()
    {
        ModelKernel kernel = new();

        Apply(kernel, Intents.With(Intents.Prod) with { Locals = [Intents.Office, Intents.Lan] });

        Assert.DoesNotContain(NftSkeleton.ChainsOf(kernel.State.Nft!), chain => TrunkFilter.Chains.Any(c => c.Name == chain.Name));
    }

    [Theory]
    [InlineData("20", true, 1)]
    [InlineData("none", true, 0)]
    [InlineData("20", false, 0)]
    public void A_trunk_on_a_bridge_that_filters_VLANs_is_reported(string vlans, bool filters, int reports)
    {
        ModelKernel kernel = new();
        kernel.Foreign.Add(new ForeignLink("br0", "bridge", null, null, false, []) { Up = true, FiltersVlans = filters });
        LocalNetworkIntent lan = Intents.Office with { Bridge = "br0", IsOnHostBridge = true, Uplink = null, LocalNics = [Nic(vlans)] };

        DataplanePlan plan = Plan(kernel, Lan() with { Locals = [lan] });

        Assert.Equal(reports, plan.Refusals.Count(r => r.IsShortfall && r.Reason.Contains("br0 has vlan_filtering", StringComparison.Ordinal)));
    }

    [Fact]
    public void A_trunk_is_announced_untagged_first_and_then_in_a_bounded_number_of_VLANs()
    {
        DataplaneIntent intent = Lan(Nic("2-3000,4000,4010-4011"));
        AnnouncementQueue queue = new();
        queue.Add(Announcements.After(Plan(new ModelKernel(), intent).Steps, intent), TimeSpan.Zero);

        int?[] sent = [.. Enumerable.Range(1, 9).SelectMany(i => queue.Due(i * TimeSpan.FromMilliseconds(200))).Select(a => a.Vlan)];

        Assert.Null(sent[0]);
        Assert.Equal([.. Enumerable.Range(2, Announcements.VlansMax - 3), 4000, 4010, 4011], sent.OfType<int>().Order());
    }

    private static LocalNicIntent Nic(string vlans) => Intents.Office.LocalNics[0] with { Vlans = VlanList.Read(vlans).List };

    private static DataplaneIntent Lan(params LocalNicIntent[] nics) =>
        Intents.With(Intents.Prod) with { Locals = [Intents.Office with { LocalNics = [.. nics] }] };

    private static string[] ElementsOf(ModelKernel kernel, string set) => [.. kernel.State.Nft?.Elements.GetValueOrDefault(set) ?? []];

    private static DataplanePlan Plan(ModelKernel kernel, DataplaneIntent intent)
    {
        DesiredState desired = DesiredStateBuilder.From(intent);
        return Planner.Plan(desired, kernel.Observe(desired));
    }

    private static void Apply(ModelKernel kernel, DataplaneIntent intent)
    {
        foreach (DataplaneStep step in Plan(kernel, intent).Steps)
        {
            kernel.Apply(step);
        }
    }
}

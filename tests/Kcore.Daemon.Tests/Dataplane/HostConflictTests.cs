using System.Collections.Immutable;
using System.Net;
using System.Net.NetworkInformation;
using Kcore.Daemon.Catalog.Networks;
using Kcore.Daemon.Dataplane;
using Kcore.Daemon.Dataplane.Apply;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Dataplane.Entries;
using Kcore.Daemon.Dataplane.Hosts;
using Kcore.Daemon.Dataplane.Observed;
using Kcore.Daemon.Dataplane.Plan;
using Kcore.Netlink.Route;
using Microsoft.Extensions.Logging.Abstractions;

namespace Kcore.Daemon.Tests.Dataplane;

/// <summary>Networks with a subnet that the host already uses. The host must keep its routes and its name server.</summary>
public sealed class HostConflictTests
{
    private static readonly InterfaceAddress Gateway = new("kbr-prod", IPAddress.Parse("10.88.0.1"), 24);

    private static HostReach Lan(string subnet) => HostReach.Nothing with { Subnets = [("eth1", IPNetwork.Parse(subnet))] };

    private static HostReach NameServer(string address) => HostReach.Nothing with { NameServers = [IPAddress.Parse(address)] };

    [Theory]
    [InlineData("10.88.0.0/24")]
    [InlineData("10.88.0.128/25")]
    [InlineData("10.0.0.0/8")]
    public void A_network_that_overlaps_the_hosts_own_gets_no_address_and_says_with_what(string subnet)
    {
        ModelKernel kernel = new() { Host = Lan(subnet) };
        DataplanePlan plan = Converge(kernel, Intents.With(Intents.Prod));

        Refusal refusal = Assert.Single(plan.Refusals);
        Assert.Equal((true, $"overlaps eth1 ({subnet})"), (refusal.Blocks, refusal.Reason));
        Assert.Empty(kernel.State.Addresses);
        Assert.Contains("kbr-prod", kernel.Links);
        Assert.Empty(kernel.State.Nft!.Elements["inet nat4"]);
        Assert.Equal("0", kernel.State.Sysctls.Single(s => s.Path == Sysctl.Forwarding).Value);
    }

    [Fact]
    public void When_the_host_comes_to_use_the_subnet_the_gateway_yields_at_once_and_returns_afterwards()
    {
        ModelKernel kernel = new();
        Converge(kernel, Intents.With(Intents.Prod));
        Assert.Equal(Gateway, Assert.Single(kernel.State.Addresses));

        kernel.Host = Lan("10.88.0.0/24");
        Converge(kernel, Intents.With(Intents.Prod) with { Self = Intents.Self with { DeletionsHeldBack = "no peer yet" } });
        Assert.Empty(kernel.State.Addresses);

        kernel.Host = HostReach.Nothing;
        Assert.Empty(Converge(kernel, Intents.With(Intents.Prod)).Refusals);
        Assert.Equal(Gateway, Assert.Single(kernel.State.Addresses));
    }

    [Fact]
    public void An_overlay_whose_subnet_another_keeps_fails_and_its_guests_still_have_their_devices()
    {
        ModelKernel kernel = new();
        Converge(kernel, Intents.With(Intents.Prod));

        Refusal refusal = Assert.Single(Converge(kernel, Intents.With(Intents.Prod with { Overlap = "overlaps" })).Refusals);
        Assert.Equal((true, "overlaps"), (refusal.Blocks, refusal.Reason));
        Assert.Empty(kernel.State.Addresses);
        Assert.Equal(3, kernel.Links.Count);
    }

    [Fact]
    public void A_nat_network_yields_as_an_overlay_does()
    {
        ModelKernel kernel = new() { Host = Lan("10.99.0.0/16") };

        Assert.Equal("overlaps eth1 (10.99.0.0/16)", Assert.Single(Converge(kernel, Intents.With() with { Locals = [Intents.Lan] }).Refusals).Reason);
        Assert.Empty(kernel.State.Nft!.Elements["inet published4"]);
    }

    [Fact]
    public void A_port_at_which_the_host_answers_is_not_published_and_says_who_answers()
    {
        ModelKernel kernel = new();
        kernel.TakenPorts[Intents.Lan.Nat!.Ports[0]] = "sshd (process 812)";
        DataplaneIntent intent = Intents.With() with { Locals = [Intents.Lan] };

        Refusal refusal = Assert.Single(Converge(kernel, intent).Refusals);
        Assert.Equal((false, "port 8080/tcp of 192.0.2.11: sshd (process 812) of this host answers there"), (refusal.Blocks, refusal.Reason));
        Assert.Empty(kernel.State.Nft!.Elements["inet published4"]);

        kernel.TakenPorts.Clear();
        Assert.Empty(Converge(kernel, intent).Refusals);
        Assert.Single(kernel.State.Nft!.Elements["inet published4"]);
    }

    [Fact]
    public void A_port_at_an_address_that_the_host_has_lost_is_reported_and_stays_published()
    {
        ModelKernel kernel = new() { Host = HostReach.Nothing with { AbsentAddresses = [Intents.Vtep(1)] } };
        DataplaneIntent intent = Intents.With() with { Locals = [Intents.Lan] };

        Refusal refusal = Assert.Single(Converge(kernel, intent).Refusals);
        Assert.Equal(
            (true, "port 8080/tcp of 192.0.2.11: this host no longer has that address; ip address add 192.0.2.11/32 dev eth0, or create the network with another --external-ip"),
            (refusal.IsShortfall, refusal.Reason));
        Assert.Single(kernel.State.Nft!.Elements["inet published4"]);
    }

    [Fact]
    public void Guests_of_an_isolated_network_do_not_get_out_by_another_device()
    {
        ModelKernel kernel = new() { Host = HostReach.Nothing with { GuestExits = new Dictionary<string, string?> { ["kbr-prod"] = "tun0" } } };

        Refusal refusal = Assert.Single(Converge(kernel, Intents.With(Intents.Prod with { Isolated = true })).Refusals);
        Assert.Contains("an isolated network may leave only by eth0; set gatewayInterface: tun0", refusal.Reason, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("eth0", null)]
    [InlineData("tun0", null)]
    [InlineData(null, "guests do not get out: this host has no default route any more; ip route add default via ROUTER dev eth0")]
    public void Guests_get_out_by_any_device_but_not_without_a_route(string? exit, string? reason)
    {
        ModelKernel kernel = new() { Host = HostReach.Nothing with { GuestExits = new Dictionary<string, string?> { ["kbr-prod"] = exit, ["kbr-lan"] = exit } } };
        DataplaneIntent intent = Intents.With(Intents.Prod) with { Self = Intents.Self with { DefaultRouteDevice = "eth0" }, Locals = [Intents.Lan] };

        Assert.Equal(reason is null ? [] : new[] { ("lan", reason), ("prod", reason) }, Converge(kernel, intent).Refusals.Where(r => r.IsShortfall).Select(r => (r.Overlay, r.Reason)).Order());
    }

    [Fact]
    public void A_host_that_never_had_a_default_route_and_a_network_that_is_routed_or_on_a_VLAN_are_not_said_to_lack_a_way_out()
    {
        ModelKernel alone = new() { Host = HostReach.Nothing with { GuestExits = new Dictionary<string, string?> { ["kbr-prod"] = null } } };
        Assert.Empty(Converge(alone, Intents.With(Intents.Prod)).Refusals);

        ModelKernel kernel = new() { Host = HostReach.Nothing with { GuestExits = new Dictionary<string, string?> { ["kbr-prod"] = "tun0", ["kbr-lan"] = "eth0" } } };
        LocalNetworkIntent vlan = Intents.Lan with { Vlan = Intents.Tagged.Vlan, Nat = Intents.Lan.Nat! with { Egress = "eth0.120" } };
        Assert.Empty(Converge(kernel, Intents.With(Intents.Prod with { OutboundNat = false }) with { Locals = [vlan] }).Refusals);
    }

    [Fact]
    public void A_gateway_interface_that_the_host_does_not_have_is_named_with_what_is_used_instead() => Assert.Equal(
        "gatewayInterface names enp3s0, which this host does not have, so guests leave by eth0: "
            + "correct it in /etc/kcore/kcored.yaml, and restart kcored",
        Assert.Single(Converge(new ModelKernel(), Intents.With() with { Self = Intents.Self with { MissingGateway = "enp3s0" } })
            .Advisories).ToString());

    [Fact]
    public void A_network_does_not_hide_the_name_server_of_the_host()
    {
        ModelKernel kernel = new() { Host = NameServer("10.88.0.53") };

        Assert.Equal("10.88.0.0/24 contains this host's name server 10.88.0.53", Assert.Single(Converge(kernel, Intents.With(Intents.Prod)).Refusals).Reason);
        Assert.Empty(kernel.State.Addresses);
    }

    [Fact]
    public void A_name_server_that_is_a_guest_or_came_after_the_network_is_no_obstacle()
    {
        Assert.Empty(Converge(new ModelKernel { Host = NameServer(Intents.Guest(2).ToString()) }, Intents.With(Intents.Prod)).Refusals);
        Assert.Empty(Converge(new ModelKernel { Host = NameServer("10.99.0.100") }, Intents.With() with { Locals = [Intents.Lan] }).Refusals);

        ModelKernel used = new();
        Converge(used, Intents.With(Intents.Prod));
        used.Host = NameServer("10.88.0.53");
        Assert.Empty(Converge(used, Intents.With(Intents.Prod)).Refusals);
    }

    [Fact]
    public void A_name_server_that_came_after_the_network_is_no_obstacle_after_a_reboot_until_the_network_is_deleted()
    {
        DirectoryInfo directory = Directory.CreateTempSubdirectory("kcore-subnets");
        JsonRecordFile<string[]> file = new(Path.Combine(directory.FullName, "subnets.json"), JournalJson.Default.StringArray);
        DataplaneIntent with = Intents.With(Intents.Prod), without = Intents.With();
        Assert.Single(RefusalsAfterReboot());

        Run(with, Gateway);
        Assert.Empty(RefusalsAfterReboot());
        Run(without with { Self = without.Self with { DeletionsHeldBack = "no peer yet" } });
        Assert.Empty(RefusalsAfterReboot());

        Run(without, Gateway);
        Assert.Single(RefusalsAfterReboot());
        Assert.Empty(directory.GetFiles());
        directory.Delete();

        ImmutableArray<Refusal> RefusalsAfterReboot() =>
            Converge(new ModelKernel { Host = NameServer("10.88.0.53") with { CheckedSubnets = Run(with) } }, with).Refusals;

        ImmutableHashSet<IPNetwork> Run(DataplaneIntent intent, params InterfaceAddress[] present)
        {
            CheckedSubnets subnets = new(file, TimeProvider.System, NullLogger.Instance);
            ImmutableHashSet<IPNetwork> known = subnets.Update(DesiredStateBuilder.From(intent), present);
            subnets.Save(known);
            return known;
        }
    }

    [Fact]
    public void A_route_of_the_host_to_the_same_subnet_is_an_obstacle_and_a_wider_one_is_not()
    {
        HostReach host = HostReach.Nothing with { Routes = [("tun0", IPNetwork.Parse("10.0.0.0/8")), ("eth0", IPNetwork.Parse("10.20.30.0/24"))] };

        Assert.Equal("overlaps this host's route to 10.20.30.0/24 by eth0", host.TakenOver(IPNetwork.Parse("10.20.30.0/24"), _ => false));
        Assert.Null(host.TakenOver(IPNetwork.Parse("10.20.31.0/24"), _ => false));
    }

    [Fact]
    public void Devices_that_connect_the_host_to_a_network_of_Kcore_are_not_the_hosts_own()
    {
        LinkInfo[] links =
        [
            Link(1, "eth0"),
            Link(2, "vxlan100"),
            Link(3, "kbr-prod") with { Group = KcoreMark.LinkGroup, Kind = "bridge" },
            Link(4, "port") with { Kind = "veth", LinkedIndex = 5, Master = 3 },
            Link(5, "inside") with { Kind = "veth", LinkedIndex = 4 },
            Link(6, "mac0") with { Kind = "macvlan", LinkedIndex = 3 },
        ];
        IEnumerable<AddressInfo> addresses = links.Where(l => l.Master is null).Select(l => new AddressInfo(l.Index, new IPAddress([10, 1, (byte)l.Index, 1]), 24, 0, AddressFlags.None, 0));

        Assert.Equal(["eth0", "vxlan100"], HostSubnets.Of(links.ToDictionary(l => l.Index), addresses).Select(s => s.Device));
    }

    [Fact]
    public void Name_servers_are_read_without_those_on_the_host_itself() => Assert.Equal(
        [IPAddress.Parse("10.0.0.53")],
        HostReach.NameServersOf(new ResolvConf(["127.0.0.53"], []), new ResolvConf(["10.0.0.53", "fe80::1%eth0"], [])));

    private static LinkInfo Link(int index, string name) => new() { Index = index, Name = name, Flags = LinkFlags.Up, Mac = PhysicalAddress.None };

    /// <summary>Applies plans until one is empty, and returns the last one.</summary>
    private static DataplanePlan Converge(ModelKernel kernel, DataplaneIntent intent)
    {
        DesiredState desired = DesiredStateBuilder.From(intent);
        DataplanePlan plan = Planner.Plan(desired, kernel.Observe(desired));
        for (int round = 0; round < 4 && !plan.IsEmpty; round++)
        {
            foreach (DataplaneStep step in plan.Steps)
            {
                kernel.Apply(step);
            }

            plan = Planner.Plan(desired, kernel.Observe(desired));
        }

        Assert.Empty(plan.Steps);
        return plan;
    }
}

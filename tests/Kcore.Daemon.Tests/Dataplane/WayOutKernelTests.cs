using System.Net;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Daemon.Dataplane;
using Kcore.Daemon.Programs;
using Kcore.Netlink.Namespaces;
using Microsoft.Extensions.Logging.Abstractions;

namespace Kcore.Daemon.Tests.Dataplane;

/// <summary>Which device guests use to leave the host, according to the real kernel.</summary>
[Trait("Category", "long")]
public sealed class WayOutKernelTests
{
    [Fact]
    public async Task A_chosen_device_is_found_by_any_of_its_names_and_one_that_is_missing_is_replaced()
    {
        await using KernelLab lab = new();
        LabNode node = WithRouter(lab);
        KernelLab.Ip(node.Namespace, "link property add dev eth0 altname enp3s0");

        Assert.Equal(("eth0", null, "eth0"), Choice("enp3s0"));
        Assert.Equal((null, "enp9s0", "eth0"), Choice("enp9s0"));
        Assert.Equal((null, null, "eth0"), Choice(null));

        // A VPN for all traffic keeps the default route and adds one route for each half of the address space.
        AddCard(node, "tun0", "10.8.0.1/24");
        KernelLab.Ip(node.Namespace, "route add 0.0.0.0/1 via 10.8.0.2 dev tun0");
        KernelLab.Ip(node.Namespace, "route add 128.0.0.0/1 via 10.8.0.2 dev tun0");
        Assert.Equal((null, null, "tun0"), Choice(null));

        (string?, string?, string) Choice(string? chosen)
        {
            Underlay underlay = new HomeNamespace(NetworkNamespace.Named(node.Namespace)).Run(
                () => new UnderlayWatch(null, null, TimeProvider.System, NullLogger.Instance, chosen).Current.Current);
            return (underlay.Gateway, underlay.MissingGateway, underlay.Egress);
        }
    }

    [Fact]
    public async Task A_device_without_an_address_can_lead_to_the_outside_but_cannot_be_advertised()
    {
        await using KernelLab lab = new();
        LabNode node = WithRouter(lab);
        AddCard(node, "wan0", "10.8.0.1/24");
        KernelLab.Ip(node.Namespace, "addr flush dev wan0");
        KernelLab.Ip(node.Namespace, "route replace default dev wan0");

        Assert.Equal(("eth0", "wan0", null), Chosen(null));

        // The kernel needs a moment until the device counts as up.
        await KernelLab.UntilAsync(() => Chosen("wan0") == ("lo", "wan0", "--advertise wan0: wan0 has no IPv4 address"), "the chosen device is refused");

        (string, string?, string?) Chosen(string? advertise)
        {
            Underlay underlay = new HomeNamespace(NetworkNamespace.Named(node.Namespace)).Run(
                () => new UnderlayWatch(advertise, null, TimeProvider.System, NullLogger.Instance).Current.Current);
            return (underlay.Advertised.Interface, underlay.DefaultRouteDevice, underlay.Obstacle);
        }
    }

    [Fact]
    public async Task A_card_without_an_address_can_lead_to_the_other_nodes()
    {
        await using KernelLab lab = new();
        LabNode node = lab.AddNode(1);
        KernelLab.Ip(node.Namespace, "link set lo up");
        KernelLab.Ip(node.Namespace, "addr flush dev eth0");
        KernelLab.Ip(node.Namespace, "addr add 198.51.100.1/32 dev lo");
        KernelLab.Ip(node.Namespace, "route add 198.51.100.2/32 dev eth0 src 198.51.100.1");

        AdvertisedAddress.Chosen chosen = new HomeNamespace(NetworkNamespace.Named(node.Namespace)).Run(() =>
        {
            UnderlayWatch watch = new(null, null, TimeProvider.System, NullLogger.Instance);
            watch.Look([new PeerAddress(IPAddress.Parse("198.51.100.2"), Answers: true)]);
            return watch.Current.Current.Advertised;
        });
        Assert.Equal(("198.51.100.1", "eth0"), (chosen.Address.ToString(), chosen.Interface));
    }

    [Fact]
    public async Task A_gateway_that_does_not_answer_is_reported_until_it_answers_also_while_nobody_sends_to_the_outside()
    {
        await using KernelLab lab = new();
        LabNode node = WithRouter(lab);
        HomeNamespace home = new(NetworkNamespace.Named(node.Namespace));
        UnderlayWatch watch = home.Run(() => new UnderlayWatch(null, null, TimeProvider.System, NullLogger.Instance));
        Assert.Null(Dead());

        await KernelLab.UntilAsync(() => Dead() is { Device: "eth0" } dead && dead.Address.Equals(IPAddress.Parse("192.0.2.254")), "there is no gateway");

        KernelLab.Ip(lab.Underlay, "addr add 192.0.2.254/24 dev br0");
        await KernelLab.UntilAsync(() => Dead() is null, "the gateway answers");

        KernelLab.Ip(lab.Underlay, "addr del 192.0.2.254/24 dev br0");
        await KernelLab.UntilAsync(() => Dead() is not null, "the gateway is dead");

        (IPAddress Address, string Device)? Dead() => home.Run(() =>
        {
            HostInterfaceReader.ReadGateway()?.Ask();
            watch.Look([]);
            return watch.Current.Current.DeadGateway;
        });
    }

    [Fact]
    public async Task Guests_that_lose_their_way_out_are_reported_until_they_have_it_again()
    {
        await using KernelLab lab = new();
        LabNode node = WithRouter(lab);
        node.Start();
        Intend();
        await ReportsAsync("");

        KernelLab.Ip(node.Namespace, "route del default");
        Intend();
        await ReportsAsync("no default route any more");

        KernelLab.Ip(node.Namespace, "route add default via 192.0.2.254");
        Intend();
        await ReportsAsync("");

        KernelLab.Ip(node.Namespace, $"addr del {Intents.Vtep(1)}/24 dev eth0");
        KernelLab.Ip(node.Namespace, "addr add 192.0.2.200/24 dev eth0");
        KernelLab.Ip(node.Namespace, "route replace default via 192.0.2.254");
        Intend();
        await ReportsAsync("port 8080/tcp of 192.0.2.11: this host no longer has that address");

        void Intend() => node.Loop.Intend(Intents.With() with
        {
            Self = node.Self with { DefaultRouteDevice = "eth0" },
            Locals = [Intents.Lan with { LocalNics = [Intents.Lan.LocalNics[0]] }],
        });

        Task ReportsAsync(string reason) => KernelLab.UntilAsync(
            () => node.Loop.Status.Networks.TryGetValue("lan", out NetworkHealth? lan) && lan.IsReady
                && (reason.Length == 0 ? lan.Shortfalls.IsEmpty : lan.Shortfalls.Any(s => s.Contains(reason, StringComparison.Ordinal))),
            $"'{reason}' is reported");
    }

    private static LabNode WithRouter(KernelLab lab)
    {
        LabNode node = lab.AddNode(1);
        KernelLab.Ip(node.Namespace, "route add default via 192.0.2.254");
        return node;
    }

    private static void AddCard(LabNode node, string name, string address)
    {
        KernelLab.Ip(node.Namespace, $"link add {name} type veth peer name far-{name}");
        KernelLab.Ip(node.Namespace, $"addr add {address} dev {name}");
        KernelLab.Ip(node.Namespace, $"link set {name} up");
        KernelLab.Ip(node.Namespace, $"link set far-{name} up");
    }
}

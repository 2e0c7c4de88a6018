using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Dhcp;
using Kcore.Daemon.Tests.Dataplane;

namespace Kcore.Daemon.Tests.Dhcp;

public sealed class DnsResolverTests
{
    [Fact]
    public void The_configuration_is_exactly_this_038() => Assert.Equal(
        """
        # Name server of the guests of this node. Written by kcored.
        interface=kbr-lan
        interface=kbr-prod
        except-interface=lo
        bind-dynamic
        no-hosts
        # Generation 1
        hostsdir=/run/kcore/dns/resolver.names
        no-negcache
        local=/kcore.internal/
        domain=kcore.internal
        expand-hosts
        domain-needed
        localise-queries
        resolv-file=/run/kcore/dns/resolver.settings
        dns-loop-detect
        pid-file=
        log-facility=/run/kcore/dns/resolver.log

        """,
        new DnsResolver(["kbr-lan", "kbr-prod"], ["192.0.2.53"], "1").Configuration(new DnsmasqFiles("/run/kcore/dns"), null));

    [Fact]
    public void The_name_servers_of_the_host_are_in_a_file_of_their_own() => Assert.Equal(
        "nameserver 192.0.2.53\nnameserver fe80::1%eth0\n", new DnsResolver(["kbr-lan"], ["192.0.2.53", "fe80::1%eth0"], "1").Settings);

    [Fact]
    public void It_answers_only_where_a_network_with_a_gateway_has_a_NIC_here_012()
    {
        LocalNicIntent nic = Intents.Tap("web", 1);
        OverlayIntent used = Intents.Prod with { LocalNics = [nic] };
        LocalNetworkIntent nat = Intents.Lan with { LocalNics = [nic] };
        DataplaneIntent intent = Intents.With(used, used with { Name = "empty", Bridge = "kbr-empty", LocalNics = [] }) with
        {
            Locals = [nat, Intents.Office with { LocalNics = [nic] }],
        };

        ResolverKeeper.Gateway ofNat = new(nat.Name, nat.Bridge, nat.Nat!.Gateway), ofUsed = new(used.Name, used.Bridge, used.Gateway);
        Assert.Equal([ofNat, ofUsed], ResolverKeeper.GatewaysOf(intent, []).ToArray());
        Assert.Single(ResolverKeeper.GatewaysOf(intent with { Self = intent.Self with { VxlanDisabled = true } }, []));

        // A network that is served already stays so without a NIC, but not if it is deleted.
        ResolverKeeper.Gateway empty = ofUsed with { Network = "empty", Bridge = "kbr-empty" };
        Assert.Equal([empty, ofNat, ofUsed], ResolverKeeper.GatewaysOf(intent, [empty, ofUsed with { Network = "deleted", Bridge = "kbr-deleted" }]).ToArray());
    }
}

using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Networks;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Tests.Vms.Commands;
using Kcore.TestKit.Lan;
using Microsoft.Extensions.DependencyInjection;

namespace Kcore.Daemon.Tests.Catalog.Networks;

/// <summary>A routed network and the forwarded ports of other networks never compete for the node ports of Kubernetes.</summary>
public sealed class KubernetesPortTests
{
    private const string Pods = "create network pods --type routed --pod-cidr 10.244.0.0/16";

    [Fact]
    public async Task Whichever_comes_second_is_refused_with_a_command_that_helps()
    {
        await using VmBench bench = await VmBench.StartAsync();
        await bench.CreateAsync("web", "--stopped");
        await bench.RunAsync("publish 30053:web:53/udp");

        await FollowAsync(Pods, "kctl set network private --unpublish 30053/udp");
        await bench.RunAsync(Pods);

        // The advice skips ports that are in use, and the servers of other tests take theirs from 20000 upwards.
        Assert.Contains("Kubernetes", (await bench.TryAsync("publish 30000:web:80")).Stderr, StringComparison.Ordinal);
        await FollowAsync("publish 32700:web:80", "kctl publish 22700:web:80/tcp --network private");
        await FollowAsync("set network private --publish 32767:web:53/udp", "kctl publish 22767:web:53/udp --network private");
        KctlResult created = await bench.TryAsync("create network lab --gateway-ip 10.213.78.1 --publish 32680:web:80");
        Assert.Contains("--publish 22680:web:80\n", created.Stderr, StringComparison.Ordinal);
        await bench.RunAsync("publish 29999:web:80 32768:web:80");

        async Task FollowAsync(string command, string next)
        {
            KctlResult refused = await bench.TryAsync(command);
            Assert.Contains("Kubernetes", refused.Stderr, StringComparison.Ordinal);
            Assert.EndsWith($"Next: {next}\n", refused.Stderr, StringComparison.Ordinal);
            await bench.RunAsync(next["kctl ".Length..]);
        }
    }

    [Fact]
    public async Task A_port_that_an_older_version_has_accepted_stays_and_can_get_another_guest()
    {
        await using VmBench bench = await VmBench.StartAsync();
        await bench.RunAsync(Pods);
        CatalogSnapshot now = bench.Services.GetRequiredService<CatalogHub>().Current.Current;
        Network plain = now.View.Networks[VmBench.Network];
        PublishRule rule = new(TransportProtocol.Tcp, 30080, "web", 80);
        Network older = plain with { Spec = Forwarding(rule) };

        KubernetesPorts.Check(Forwarding(rule with { Nic = "shop" }), older, now);
        Assert.Throws<NetworkConflictException>(() => KubernetesPorts.Check(Forwarding(rule with { Port = 30081 }), older, now));

        NetworkSpec Forwarding(PublishRule only) => plain.Spec with { Ports = new PortRules([only]) };
    }
}

using System.Net;
using Kcore.Daemon.Dataplane;
using Kcore.Daemon.Dataplane.Apply;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Dataplane.Observed;
using Kcore.Daemon.Programs;
using Kcore.Netlink.Namespaces;
using Kcore.Netlink.Route;

namespace Kcore.Daemon.Tests.Dataplane;

/// <summary>An overlay in the real kernel while the host has a fault, and afterwards.</summary>
public sealed class RecoveryKernelTests
{
    [Fact]
    public async Task IPv6_returns_when_the_MTU_is_large_enough_again()
    {
        await using KernelLab lab = new();
        LabNode node = lab.AddNode(1);
        OverlayIntent plain = LabNode.Overlay(), dual = plain with { Prefix6 = IPNetwork.Parse("fd44::/64") };
        node.Start();
        await node.ConvergeAsync(dual);

        foreach (int mtu in (int[])[1300, 1500])
        {
            await node.ConvergeAsync(new DataplaneIntent(node.Self with { UnderlayMtu = mtu }, [plain], []));
            Assert.DoesNotContain("inet6", KernelLab.Ip(node.Namespace, "address show kbr-prod"), StringComparison.Ordinal);

            await node.ConvergeAsync(dual);
            Assert.Contains("inet6 fd44::", KernelLab.Ip(node.Namespace, "address show kbr-prod"), StringComparison.Ordinal);
        }
    }

    [Fact]
    public async Task A_network_is_not_ready_while_its_failed_step_is_postponed()
    {
        await using KernelLab lab = new();
        LabNode node = lab.AddNode(1);
        HomeNamespace home = new(NetworkNamespace.Named(node.Namespace));
        using RouteSocket socket = home.OpenRoute();
        using RulesetReader rulesets = new(home, new NftProcess(home, TimeProvider.System));
        DataplanePass pass = PassTests.NewPass(lab, home, socket, rulesets);
        DesiredState desired = DesiredStateBuilder.From(new DataplaneIntent(node.Self, [LabNode.Overlay()], []));
        KernelLab.Ip(node.Namespace, "link add theirs up type vxlan external dstport 4789");

        foreach (TimeSpan allowedAt in (TimeSpan[])[TimeSpan.Zero, TimeSpan.MaxValue, TimeSpan.MaxValue])
        {
            Assert.Contains("UDP port 4789 is taken", await FailureAsync(allowedAt), StringComparison.Ordinal);
        }

        KernelLab.Ip(node.Namespace, "link delete theirs");
        Assert.Null(await FailureAsync(TimeSpan.Zero));

        async Task<string?> FailureAsync(TimeSpan allowedAt)
        {
            PassResult result = await pass.RunAsync(
                desired, readNft: true, readForeign: false, _ => allowedAt, _ => { }, TimeSpan.Zero, CancellationToken.None);
            return result.ToStatus(desired.Of!, ReconcileStatus.None, DateTimeOffset.UnixEpoch, TimeSpan.Zero).Networks["prod"].Failure;
        }
    }
}

using Kcore.Daemon.Dhcp;
using Kcore.Daemon.Programs;
using Kcore.Daemon.Tests.Dataplane;
using Kcore.Netlink.Namespaces;
using Microsoft.Extensions.Logging.Abstractions;

namespace Kcore.Daemon.Tests.Dhcp;

public sealed class DhcpChecksumKernelTests
{
    [Fact]
    public async Task A_bridge_has_one_filter_after_two_daemons_or_stays_unchanged_if_the_kernel_lacks_the_action()
    {
        await using KernelLab lab = new();
        string host = lab.AddNamespace("host");
        KernelLab.Ip(host, "link add kbr-lan index 77 type bridge");
        KernelLab.TryRun("tc", $"-n {host} qdisc add dev lo clsact");
        bool hasAction =
            KernelLab.TryRun("tc", $"-n {host} filter add dev lo egress protocol ip u32 match u32 0 0 action csum udp").ExitCode == 0;
        for (int daemon = 0; daemon < 2; daemon++)
        {
            new DhcpChecksums(new HomeNamespace(NetworkNamespace.Named(host)), NullLogger.Instance).Keep("kbr-lan", 77, hasServer: () => false);
        }

        Assert.Equal(hasAction, KernelLab.Run("tc", $"-n {host} qdisc show dev kbr-lan").Contains("clsact", StringComparison.Ordinal));
        Assert.Equal(hasAction ? 1 : 0, KernelLab.Run("tc", $"-n {host} filter show dev kbr-lan egress").Split("csum (udp)").Length - 1);
    }
}

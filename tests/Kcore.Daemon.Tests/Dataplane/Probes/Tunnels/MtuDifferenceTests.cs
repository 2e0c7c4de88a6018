using System.Net;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Daemon.Dataplane.Probes.Tunnels;

namespace Kcore.Daemon.Tests.Dataplane.Probes.Tunnels;

public sealed class MtuDifferenceTests
{
    private static readonly IPAddress Peer = IPAddress.Parse("192.0.2.2");

    [Theory]
    [InlineData(1300, "the device eth0 has MTU 1300, 2 other nodes have 1500", 1500, 1500, 9000)]
    [InlineData(1300, "the device eth0 has MTU 1300, 1 other node has 1500", 1500)]
    [InlineData(1500, null, 1500, 1500, 9000)]
    [InlineData(9000, null, 1500, 1500)]
    [InlineData(1500, null, 0)]
    [InlineData(1500, null)]
    public void Only_the_host_with_the_smaller_mtu_is_told(int own, string? expected, params int[] others) =>
        Assert.Equal(expected, MtuDifference.Of(Card(own), others, own)?.Text.Split(':')[0]);

    [Fact]
    public void A_narrow_path_and_a_smaller_card_lead_to_the_same_command_which_ends_both_findings()
    {
        PathObservation narrow = new(PathState.TooSmall, Peer, Full: 1500, Passes: 1420);

        Assert.Equal("kctl cluster set path-mtu 1420", PathFinding.Of("b", narrow, Card(1500))?.Next?.Command);
        Assert.Equal("kctl cluster set path-mtu 1420", MtuDifference.Of(Card(1420), [1500], narrowest: 1420)?.Next?.Command);
        Assert.Null(PathFinding.Of("b", narrow with { Full = 1420 }, Card(1500)));
        Assert.Null(MtuDifference.Of(Card(1420), [1420], narrowest: 1420));
    }

    [Theory]
    [InlineData(false, 1420, 1400, "kctl cluster set path-mtu 1400")]
    [InlineData(true, 1360, null, "kctl cluster set path-mtu 1420")]
    [InlineData(false, 600, null, "kctl describe node b")]
    public void The_advice_is_a_valid_size_on_the_underlay_that_all_paths_carry(bool isEncrypted, int passes, int? narrowest, string next) => Assert.Equal(
        next,
        PathFinding.Of(
            "b", new PathObservation(PathState.TooSmall, Peer, 1440, passes) { IsEncrypted = isEncrypted }, Card(1500),
            narrowest)?.Next?.Command);

    private static Underlay Card(int mtu) => new(new AdvertisedAddress.Chosen(IPAddress.Loopback, "eth0", "a test"), mtu);
}

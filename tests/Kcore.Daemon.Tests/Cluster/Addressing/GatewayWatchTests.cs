using System.Net;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Netlink.Route;

namespace Kcore.Daemon.Tests.Cluster.Addressing;

/// <summary>
/// The kernel's neighbour entry of the default gateway, read every two seconds: I incomplete, F failed, R reachable, S stale, P probe, - no entry.
/// </summary>
public sealed class GatewayWatchTests
{
    private static readonly IPAddress Router = IPAddress.Parse("10.77.0.254");

    [Theory]
    [InlineData("RSPF", "...x")]
    [InlineData("RFIFIIF", ".xxxxxx")] // The kernel continues to send requests.
    [InlineData("RIII", "...x")] // With much traffic, the entry is rarely seen as failed.
    [InlineData("-IIIR", "...x.")]
    [InlineData("FIR", "...")] // An entry may have failed long before the daemon started.
    [InlineData("FFFF", "..xx")]
    [InlineData("RFS-", ".x..")]
    [InlineData("RF--IF-R", ".xxxxxx.")] // The kernel has removed the failed entry.
    [InlineData("-I-IR--", ".......")]
    public void A_gateway_that_does_not_answer_is_dead_until_it_answers(string states, string dead)
    {
        GatewayWatch watch = new();

        Assert.Equal(dead, string.Concat(states.Select((s, i) => watch.IsDead(Gateway(Router, StateOf(s)), TimeSpan.FromSeconds(2 * i)) ? 'x' : '.')));
    }

    [Fact]
    public void Another_gateway_is_judged_anew()
    {
        GatewayWatch watch = new();
        watch.IsDead(Gateway(Router, NeighbourState.Reachable), TimeSpan.Zero);

        Assert.True(watch.IsDead(Gateway(Router, NeighbourState.Failed), TimeSpan.FromSeconds(2)));
        Assert.False(watch.IsDead(Gateway(IPAddress.Parse("10.77.0.253"), NeighbourState.Incomplete), TimeSpan.FromSeconds(4)));
        Assert.False(watch.IsDead(null, TimeSpan.FromSeconds(6)));
    }

    private static DefaultGateway Gateway(IPAddress address, NeighbourState? entry) => new(address, "eth0", 2, entry);

    private static NeighbourState? StateOf(char letter) => letter switch
    {
        'I' => NeighbourState.Incomplete,
        'F' => NeighbourState.Failed,
        'R' => NeighbourState.Reachable,
        'S' => NeighbourState.Stale,
        'P' => NeighbourState.Probe,
        _ => null,
    };
}

using Kcore.TestKit;
using Kcore.TestKit.Lan;
using static Kcore.SystemTests.Sites.SiteSteps;

namespace Kcore.SystemTests.Sites;

/// <summary>The recipe of the guide for two offices: the router of the first one forwards the WireGuard port to one of its hosts.</summary>
public sealed class ForwardedPortTests(ITestOutputHelper output)
{
    private const string OfficeAddress = "203.0.113.1";

    [Fact]
    public Task The_office_is_one_site_and_the_status_says_that_the_quorum_needs_its_relay() =>
        OnInternetAsync(output, async (lan, internet) =>
        {
            Router office = await internet.AddRouterAsync(OfficeAddress, "192.168.1", Translation.Masquerade);
            LanNode first = await internet.AddBehindAsync("first", office);
            LanNode second = await internet.AddBehindAsync("second", office, Router.FirstHost + 1);
            Router other = await internet.AddRouterAsync("203.0.113.2", "192.168.2", Translation.RandomPorts);
            LanNode branch = await internet.AddBehindAsync("branch", other);
            await Netns.NftAsync(office.Namespace, $$"""
                table ip router {
                  chain incoming { type nat hook prerouting priority -100; iifname eth0 udp dport {{MeshPort}} dnat to {{first.Address}}; }
                }
                insert rule ip router others ct status dnat accept

                """);
            await Task.WhenAll(
                StartAsync(first, Fresh), StartAsync(second, Fresh), StartAsync(branch, Fresh with { Join = [OfficeAddress] }));
            string token = await TokenAsync(first);
            (await InstallAsync(second, token)).OrThrow();
            (await InstallAsync(branch, token)).OrThrow();

            await ShownAsync(branch, "has no quorum without node first", "status");
            await ShownAsync(second, "yes, 3 voters, tolerates 0 more failures", "cluster", "status");
            await ShownAsync(branch, $"192.168.1.0/24@{OfficeAddress}", "describe", "node", "second");
        });

    private static Task<TimeSpan> ShownAsync(LanNode node, string text, params string[] command) =>
        Until.SeenAsync(WaitTimeout, $"{node.Name} shows '{text}'", async () =>
        {
            string shown = (await node.KctlAsync(command)).Stdout;
            return shown.Contains(text, StringComparison.Ordinal) ? null : shown;
        });
}

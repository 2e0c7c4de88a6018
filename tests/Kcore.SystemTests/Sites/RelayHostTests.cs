using System.Text.RegularExpressions;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using static Kcore.SystemTests.Sites.SiteSteps;

namespace Kcore.SystemTests.Sites;

/// <summary>Two hosts have no direct path, and the only public host has the rules of Docker.</summary>
public sealed partial class RelayHostTests(ITestOutputHelper output)
{
    private const string DockerRules = "iptables -N DOCKER-USER; iptables -A FORWARD -j DOCKER-USER; iptables -P FORWARD DROP";

    [Fact]
    public Task The_relay_works_with_the_rules_that_doctor_names_also_for_a_host_that_was_reset() =>
        OnInternetAsync(output, async (lan, internet) =>
        {
            Assert.SkipUnless(File.Exists("/usr/sbin/iptables"), "needs the program iptables");
            LanNode hub = await internet.AddRentedAsync("hub", "198.51.100.10");
            LanNode one = await AddMobileAsync(internet, "one", "203.0.113.1"), two = await AddMobileAsync(internet, "two", "203.0.113.2");
            await internet.FilterAsync(OnlyMeshPort);
            await RunAsync(hub, DockerRules);
            await Task.WhenAll(lan.Nodes.Select(node => StartAsync(node, Fresh)));
            string token = await TokenAsync(hub);
            (await InstallAsync(one, token)).OrThrow();

            await FollowDoctorAsync(hub);
            (await InstallAsync(two, token)).OrThrow();
            await RelayedAsync(one);

            (await two.KctlAsync(["node", "leave"], WaitTimeout)).OrThrow();
            (await two.KctlAsync(["node", "reset", "--forget-key"], WaitTimeout)).OrThrow();
            await NodeLan.OneClusterAsync([hub, one], WaitTimeout);
            await NodeLan.OneClusterAsync([two], WaitTimeout);
            await Until.SeenAsync(WaitTimeout, "the mesh is gone from the reset host", async () =>
                await Link.FindAsync(two.Namespace, "kwg0") is null ? null : "it has kwg0");
            AssertRefused(await InstallAsync(two, token), "a node was removed");
            (await InstallAsync(two, await TokenAsync(hub))).OrThrow();
            await NodeLan.OneClusterAsync(lan.Nodes, WaitTimeout);
            await RelayedAsync(one);
        });

    [GeneratedRegex(@"iptables -I DOCKER-USER [^;\n]*kwg0[^;\n]*? -j ACCEPT", RegexOptions.NonBacktracking)]
    private static partial Regex RelayRule { get; }

    private static async Task<LanNode> AddMobileAsync(Internet internet, string name, string address) =>
        await internet.AddBehindAsync(name, await internet.AddRouterAsync(address, "10.5.0", Translation.RandomPorts));

    private static async Task RunAsync(LanNode node, string script) =>
        (await Netns.ExecAsync(node.Namespace, "sh", "-ec", script)).OrThrow();

    private static Task<TimeSpan> FollowDoctorAsync(LanNode hub) => Until.SeenAsync(WaitTimeout, "kctl doctor names a rule", async () =>
    {
        string report = (await hub.KctlAsync("doctor")).Stdout;
        string[] commands = [.. RelayRule.Matches(report).Select(match => match.Value).Distinct()];
        await RunAsync(hub, string.Join('\n', commands));
        return commands is [] ? report : null;
    });

    private static Task<TimeSpan> RelayedAsync(LanNode from) => Until.SeenAsync(WaitTimeout, "the path leads through the hub", async () =>
    {
        string table = (await from.KctlAsync("get", "nodes", "-o", "wide")).OrThrow().Stdout;
        return table.Contains(" via:hub ", StringComparison.Ordinal) ? null : table;
    });
}

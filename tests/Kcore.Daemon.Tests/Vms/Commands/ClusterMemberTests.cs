using System.Text.Json;
using System.Text.Json.Nodes;
using Kcore.Client;
using Kcore.Contracts;

namespace Kcore.Daemon.Tests.Vms.Commands;

/// <summary>The daemon obeys or refuses each member of <see cref="ClusterSettingsRequest"/>.</summary>
public sealed class ClusterMemberTests
{
    /// <summary>Two values of each member. None for those that would open a port or probe the LAN, which have tests of their own.</summary>
    private static readonly Dictionary<string, string[]> Examples = new(StringComparer.Ordinal)
    {
        ["https"] = [],
        ["address"] = [],
        ["mesh"] = [],
        ["meshRange"] = ["10.77.0.0/17", "10.77.128.0/17"],
        ["url"] = ["https://kcore.example.org", "https://kcore.example.org:8443"],
        ["links"] = ["10.99.0.0/24", "10.99.0.0/23"],
        ["requireTotp"] = ["on", "off"],
        ["encryption"] = ["wireguard", "none"],
        ["pathMtu"] = ["1420", "1400"],
        ["transitRange"] = ["172.30.0.0/18", "172.30.64.0/18"],
    };

    [Fact]
    public void Every_member_has_an_example() =>
        Assert.Empty(ApiJson.Default.ClusterSettingsRequest.Properties.Select(member => member.Name).Except(Examples.Keys));

    [Fact]
    public async Task No_member_is_ignored_alone_or_beside_another_one()
    {
        await using VmBench bench = await VmBench.StartAsync();
        var client = new KcoreClient(new SocketEndpoint(bench.Socket), CancellationToken.None);

        foreach (string member in Examples.Keys)
        {
            Assert.DoesNotContain("no setting", RefusalOf("no value", member), StringComparison.Ordinal);
            Assert.All(Examples.Keys.Except([member]), other => Assert.Equal("the request has two settings", RefusalOf("off", member, other)));
        }

        string RefusalOf(string value, params string[] members) =>
            Assert.ThrowsAny<ProblemException>(() => client.SetCluster(RequestOf(value, members))).Problem.Message;
    }

    [Fact]
    [Trait("Category", "long")]
    public async Task Another_value_is_a_difference_and_survives_a_restart()
    {
        await using VmBench bench = await VmBench.StartAsync();
        var client = new KcoreClient(new SocketEndpoint(bench.Socket), CancellationToken.None);

        foreach ((string member, string[] values) in Examples)
        {
            Assert.All(values, value => Assert.Equal((member, "set"), (member, Set(value, member))));
        }

        await bench.RestartAsync();
        foreach ((string member, string[] values) in Examples.Where(example => example.Value is not []))
        {
            Assert.Equal((member, "unchanged"), (member, Set(values[^1], member)));
        }

        string Set(string value, string member) => client.SetCluster(RequestOf(value, member)).Value.Verb;
    }

    private static ClusterSettingsRequest RequestOf(string value, params string[] members) =>
        new JsonObject(members.Select(member => KeyValuePair.Create<string, JsonNode?>(member, value)))
            .Deserialize(ApiJson.Default.ClusterSettingsRequest)!;
}

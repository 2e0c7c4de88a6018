using System.Collections.Frozen;
using System.Text.Json.Nodes;
using Kcore.Ctl.Cni;
using static Kcore.Ctl.Tests.FakeDaemon;

namespace Kcore.Ctl.Tests;

/// <summary>The network plugin for container runtimes, with the calls and answers of the CNI specification.</summary>
public sealed class CniPluginTests
{
    private const string Id = "6f2c1b1ad5a2f2d8e0a7f35d3c4e9a1b6f2c1b1ad5a2f2d8e0a7f35d3c4e9a1b";
    private const string Owner = $"cni/prod/{Id}/eth0";

    private const string Nic = $$"""
        {"name":"web","network":"private","node":"node-a","mac":"52:54:00:01:02:03","address":"10.250.0.2/24","gateway":"10.250.0.1","mtu":1450,"device":"kv-7b11e3d1","bridge":"kbr-private",
         "attachmentId":"1","state":"Ready","netns":"/run/netns/cni-1","ifname":"eth0","owner":"{{Owner}}"}
        """;

    [Theory]
    [InlineData("0.3.1", true)]
    [InlineData("0.4.0", true)]
    [InlineData("1.0.0", false)]
    [InlineData("1.1.0", false)]
    public void ADD_attaches_the_container_and_describes_its_interface(string version, bool hasIpVersion)
    {
        using var daemon = new FakeDaemon(Answer);
        (int code, JsonNode? result) = Call(daemon, "ADD", $$$"""{"cniVersion":"{{{version}}}","name":"prod","type":"kcore","network":"private","runtimeConfig":{"ips":["10.250.0.9/24"],"mac":"52:54:00:01:02:03"}}""");

        Assert.Equal(0, code);
        Assert.Equal(["GET /v1/networks/private", "POST /v1/nics"], daemon.Requests);
        JsonNode request = JsonNode.Parse(daemon.LastBody)!;
        Assert.Equal(
            ("web", "private", "/run/netns/cni-1", "eth0", "10.250.0.9", "52:54:00:01:02:03", 60, Owner),
            ((string?)request["name"], (string?)request["network"], (string?)request["netns"], (string?)request["ifname"], (string?)request["ip"], (string?)request["mac"], (int?)request["reuseAfterSeconds"], (string?)request["owner"]));
        Assert.Equal(version, (string?)result!["cniVersion"]);
        Assert.Equal(("kv-7b11e3d1", null), ((string?)result["interfaces"]![0]!["name"], (string?)result["interfaces"]![0]!["sandbox"]));
        Assert.Equal(("eth0", "/run/netns/cni-1"), ((string?)result["interfaces"]![1]!["name"], (string?)result["interfaces"]![1]!["sandbox"]));
        Assert.Equal(("10.250.0.2/24", "10.250.0.1", 1), ((string?)result["ips"]![0]!["address"], (string?)result["ips"]![0]!["gateway"], (int?)result["ips"]![0]!["interface"]));
        Assert.Equal(hasIpVersion ? "4" : null, (string?)result["ips"]![0]!["version"]);
        Assert.Equal(("0.0.0.0/0", "10.250.0.1"), ((string?)result["routes"]![0]!["dst"], (string?)result["dns"]!["nameservers"]![0]));
    }

    [Fact]
    public void A_container_searches_the_domain_of_its_network_and_then_those_of_the_host()
    {
        JsonNode network = JsonNode.Parse(Samples.Network("Ready"))!;
        (network["domain"], network["searchDomains"]) = ("private.kcore.internal", new JsonArray("kcore.internal", "home.arpa"));
        using var daemon = new FakeDaemon(
            line => line.StartsWith("GET /v1/networks", StringComparison.Ordinal) ? Reply(network.ToJsonString()) : Answer(line));

        Assert.Equal(
            """["private.kcore.internal","kcore.internal","home.arpa"]""", Call(daemon, "ADD", Configuration).Result!["dns"]!["search"]!.ToJsonString());
    }

    [Fact]
    public void The_result_of_earlier_plugins_stays_in_the_answer()
    {
        using var daemon = new FakeDaemon(Answer);
        JsonNode result = Call(daemon, "ADD", """
            {"cniVersion":"1.0.0","name":"prod","network":"private",
             "prevResult":{"cniVersion":"1.0.0","interfaces":[{"name":"lo","sandbox":"/run/netns/cni-1"}],"ips":[{"address":"127.0.0.1/8","interface":0}],"dns":{"nameservers":["192.0.2.53"]}}}
            """).Result!;
        Assert.Equal(["lo", "kv-7b11e3d1", "eth0"], result["interfaces"]!.AsArray().Select(i => (string?)i!["name"]));
        Assert.Equal([0, 2], result["ips"]!.AsArray().Select(i => (int?)i!["interface"]));
        Assert.Equal("192.0.2.53", (string?)result["dns"]!["nameservers"]![0]);
    }

    [Fact]
    public void A_container_whose_name_is_taken_gets_a_part_of_its_id()
    {
        bool isFirst = true;
        using var daemon = new FakeDaemon(line =>
        {
            bool isTaken = isFirst && line.StartsWith("POST", StringComparison.Ordinal);
            isFirst = isFirst && !isTaken;
            return isTaken ? Reply("""{"code":"AlreadyExists","message":"NIC 'web' exists","details":[]}""", 409) : Answer(line);
        });
        Assert.Equal(0, Call(daemon, "ADD", Configuration).Code);
        Assert.Equal($"web-{Id[..12]}", (string?)JsonNode.Parse(daemon.LastBody)!["name"]);
    }

    [Fact]
    public void A_failed_ADD_leaves_nothing_and_can_be_repeated()
    {
        using var daemon = new FakeDaemon(line => line.StartsWith("POST", StringComparison.Ordinal) ? Reply("""{"code":"Unavailable","message":"no quorum","details":["missing: node-b"],"next":"kctl cluster status"}""", 503) : Answer(line));
        (int code, JsonNode? error) = Call(daemon, "ADD", Configuration);
        Assert.Equal((1, 11, "no quorum", "missing: node-b; kctl cluster status"), (code, (int?)error!["code"], (string?)error["msg"], (string?)error["details"]));
        Assert.Equal("DELETE /v1/nics/private/web", daemon.Requests[^1]);
    }

    [Theory]
    [InlineData("DEL")]
    [InlineData("GC")]
    public void DEL_and_GC_detach_what_belongs_to_them(string command)
    {
        using var daemon = new FakeDaemon(Answer);
        Assert.Equal(0, Call(daemon, command, """{"cniVersion":"1.1.0","name":"prod","network":"private","cni.dev/valid-attachments":[{"containerID":"other","ifname":"eth0"}]}""").Code);
        Assert.Equal("DELETE /v1/nics/private/web", daemon.Requests[^1]);
    }

    [Fact]
    public void GC_removes_everything_if_no_container_is_left()
    {
        using var daemon = new FakeDaemon(Answer);
        Assert.Equal(0, Call(daemon, "GC", """{"cniVersion":"1.1.0","name":"prod","cni.dev/valid-attachments":null}""").Code);
        Assert.Equal("DELETE /v1/nics/private/web", daemon.Requests[^1]);
    }

    [Theory]
    [InlineData("\"type\":\"routed\",\"nodeSubnet\":\"10.244.0.0/24\"", true)]
    [InlineData("\"type\":\"routed\"", false)]
    [InlineData("\"type\":\"vxlan\"", false)]
    [InlineData("\"type\":\"vxlan\",\"emergencyReserve\":4", true)]
    public void A_lost_quorum_is_an_error_only_if_new_containers_need_it(string network, bool isReady)
    {
        using var daemon = new FakeDaemon(line => Reply(line.StartsWith("GET /v1/networks", StringComparison.Ordinal)
            ? Samples.Network("Ready").Replace("\"type\":\"vxlan\"", network, StringComparison.Ordinal)
            : Samples.Status().Replace("\"quorum\":true", "\"quorum\":false", StringComparison.Ordinal)));
        (int code, JsonNode? error) = Call(daemon, "STATUS", """{"cniVersion":"1.1.0","name":"pods"}""");
        Assert.Equal(isReady ? (0, null) : (1, 50), (code, (int?)error?["code"]));
    }

    [Theory]
    [InlineData("0.4.0", "0.4.0")]
    [InlineData("1.0.0", "1.0.0")]
    [InlineData("1.1.0", "1.0.0")]
    public void The_plugin_bridge_gets_a_version_that_it_accepts(string requested, string passed)
    {
        using var daemon = new FakeDaemon(_ => Reply(Samples.Network("Ready").Replace("\"type\":\"vxlan\"", "\"type\":\"routed\",\"nodeSubnet\":\"10.244.0.0/24\",\"nodeIpv6Subnet\":\"fd00::af4:0/120\"", StringComparison.Ordinal)));
        DirectoryInfo plugins = Directory.CreateTempSubdirectory("kcore-cni-");
        try
        {
            File.WriteAllText(Path.Combine(plugins.FullName, "bridge"), "");
            JsonNode? given = null;
            (int code, _) = Call(
                daemon.Path, "CHECK", $$"""{"cniVersion":"{{requested}}","name":"pods","prevResult":{"cniVersion":"{{requested}}"} }""", plugins.FullName, call =>
                {
                    given = JsonNode.Parse(call.Input!);
                    return 0;
                });
            Assert.Equal((0, passed, passed), (code, (string?)given!["cniVersion"], (string?)given["prevResult"]!["cniVersion"]));
            Assert.Equal("""[[{"subnet":"10.244.0.0/24"}],[{"subnet":"fd00::af4:0/120"}]]""", given["ipam"]!["ranges"]!.ToJsonString());
        }
        finally
        {
            plugins.Delete(recursive: true);
        }
    }

    [Fact]
    public void GC_keeps_valid_attachments()
    {
        using var daemon = new FakeDaemon(Answer);
        Assert.Equal(0, Call(daemon, "GC", $$"""{"cniVersion":"1.1.0","name":"prod","cni.dev/valid-attachments":[{"containerID":"{{Id}}","ifname":"eth0"}]}""").Code);
        Assert.DoesNotContain(daemon.Requests, r => r.StartsWith("DELETE", StringComparison.Ordinal));
    }

    [Fact]
    public void Without_a_daemon_containers_can_be_deleted_but_not_created()
    {
        Assert.Equal((0, null), Call("/nowhere", "DEL", Configuration));
        Assert.Equal(11, (int?)Call("/nowhere", "ADD", Configuration).Result!["code"]);
        Assert.Equal(50, (int?)Call("/nowhere", "STATUS", Configuration).Result!["code"]);
    }

    [Fact]
    public void CHECK_compares_the_address_with_the_previous_result()
    {
        using var daemon = new FakeDaemon(Answer);
        Assert.Equal(0, Call(daemon, "CHECK", """{"cniVersion":"1.0.0","name":"prod","prevResult":{"ips":[{"address":"10.250.0.2/24"}]}}""").Code);
        Assert.Equal(1, Call(daemon, "CHECK", """{"cniVersion":"1.0.0","name":"prod","prevResult":{"ips":[{"address":"10.250.0.3/24"}]}}""").Code);
    }

    [Theory]
    [InlineData("ADD", """{"cniVersion":"0.1.0","name":"a"}""", 1)]
    [InlineData("ADD", """{"cniVersion":"1.0.0","name":"a","ipam":{"type":"host-local"}}""", 2)]
    [InlineData("NOW", """{"cniVersion":"1.0.0","name":"a"}""", 4)]
    [InlineData("ADD", "{", 6)]
    [InlineData("ADD", "[]", 6)]
    [InlineData("ADD", """{"cniVersion":"1.0.0"}""", 7)]
    [InlineData("ADD", """{"cniVersion":"1.0.0","name":"a","reuseAfter":"soon"}""", 7)]
    [InlineData("GC", """{"cniVersion":"1.1.0","name":"a"}""", 7)]
    public void Errors_have_the_codes_of_the_specification(string command, string configuration, int expected)
    {
        using var daemon = new FakeDaemon(Answer);
        (int code, JsonNode? error) = Call(daemon, command, configuration);
        Assert.Equal((1, expected), (code, (int?)error!["code"]));
    }

    [Fact]
    public void VERSION_lists_the_supported_versions() => Assert.Equal(
        ["0.3.1", "0.4.0", "1.0.0", "1.1.0"], Call("/nowhere", "VERSION", """{"cniVersion":"1.1.0"}""").Result!["supportedVersions"]!.AsArray().Select(v => (string?)v));

    private const string Configuration = """{"cniVersion":"1.0.0","name":"prod","type":"kcore","network":"private"}""";

    private static byte[] Answer(string line) => Reply(
        line.StartsWith("GET /v1/nics", StringComparison.Ordinal) ? $"[{Nic}]"
        : line.StartsWith("GET /v1/networks", StringComparison.Ordinal) ? Samples.Network("Ready")
        : line.StartsWith("DELETE", StringComparison.Ordinal) ? """{"verb":"detached","kind":"NIC","name":"web","node":"node-a"}"""
        : Nic);

    private static (int Code, JsonNode? Result) Call(FakeDaemon daemon, string command, string configuration) => Call(daemon.Path, command, configuration);

    private static (int Code, JsonNode? Result) Call(string socket, string command, string configuration, string plugins = "/usr/lib/cni", Func<ProgramCall, int>? run = null)
    {
        FrozenDictionary<string, string> variables = new Dictionary<string, string>(StringComparer.Ordinal)
        {
            ["CNI_COMMAND"] = command,
            ["CNI_CONTAINERID"] = Id,
            ["CNI_NETNS"] = "/run/netns/cni-1",
            ["CNI_IFNAME"] = "eth0",
            ["CNI_PATH"] = plugins,
            ["CNI_ARGS"] = "IgnoreUnknown=1;K8S_POD_NAMESPACE=web;K8S_POD_NAME=web",
            ["KCORE_SOCKET"] = socket,
        }.ToFrozenDictionary(StringComparer.Ordinal);
        using var output = new StringWriter();
        using var input = new MemoryStream(System.Text.Encoding.UTF8.GetBytes(configuration));
        int code = CniPlugin.Run(new Surroundings(output, TextWriter.Null, variables.GetValueOrDefault, TimeProvider.System, _ => { }, false, false, () => input, CancellationToken.None) { Run = run ?? (_ => 1) });
        return (code, output.ToString() is { Length: > 0 } text ? JsonNode.Parse(text) : null);
    }
}

using System.Text;
using System.Text.Json.Nodes;
using Kcore.Ctl.Containers;
using static Kcore.Ctl.Tests.FakeDaemon;

namespace Kcore.Ctl.Tests;

/// <summary>The network plugin for podman 5, with the calls of podman 5.4 and netavark 1.14.</summary>
public sealed class NetavarkPluginTests
{
    private const string Id = "6f2c1b1ad5a2f2d8e0a7f35d3c4e9a1b6f2c1b1ad5a2f2d8e0a7f35d3c4e9a1b";
    private const string Owner = $"podman/kcore/{Id}/eth0";

    private const string Nic = $$"""
        {"name":"web","network":"private","node":"node-a","mac":"52:54:00:01:02:03","address":"10.250.0.2/24","gateway":"10.250.0.1","mtu":1450,"device":"kv-7b11e3d1","bridge":"kbr-private",
         "attachmentId":"1","state":"Ready","netns":"/run/netns/netns-1","ifname":"eth0","owner":"{{Owner}}"}
        """;

    private const string Network = $$"""
        {"name":"kcore","id":"{{Id}}","driver":"kcore","created":"0001-01-01T00:00:00Z","ipv6_enabled":false,"internal":false,"dns_enabled":true,"options":{"network":"private"} }
        """;

    [Fact]
    public void A_network_of_podman_gets_the_subnet_of_its_network_of_Kcore()
    {
        using var daemon = new FakeDaemon(Answer);
        (int code, JsonNode? result) = Call(daemon.Path, ["create"], Network);
        Assert.Equal(0, code);
        Assert.Equal(["GET /v1/networks/private"], daemon.Requests);
        Assert.Equal(("10.250.0.0/24", "10.250.0.1", "none"), ((string?)result!["subnets"]![0]!["subnet"], (string?)result["subnets"]![0]!["gateway"], (string?)result["ipam_options"]!["driver"]));

        // podman refuses an answer that changes one of these.
        Assert.Equal(("kcore", Id, "kcore"), ((string?)result["name"], (string?)result["id"], (string?)result["driver"]));
    }

    [Theory]
    [InlineData("\"internal\":false", "\"internal\":true", "--internal")]
    [InlineData("\"network\":\"private\"", "\"mtu\":\"9000\"", "--opt mtu")]
    [InlineData("\"network\":\"private\"", "\"reuseAfter\":\"soon\"", "soon")]
    [InlineData("\"internal\":false", "\"ipam_options\":{\"driver\":\"dhcp\"}", "--ipam-driver")]
    [InlineData("\"internal\":false", "\"subnets\":[{\"subnet\":\"10.9.0.0/24\"}]", "10.250.0.0/24")]
    [InlineData("\"internal\":false", "\"subnets\":[{\"subnet\":\"10.250.0.0/24\",\"gateway\":\"10.250.0.9\"}]", "10.250.0.1")]
    [InlineData("{\"name\"", "[{\"name\"", "JSON")]
    public void An_option_that_has_no_effect_is_refused(string old, string changed, string expected)
    {
        using var daemon = new FakeDaemon(Answer);
        (int code, JsonNode? result) = Call(daemon.Path, ["create"], Network.Replace(old, changed, StringComparison.Ordinal));
        Assert.Equal(1, code);
        Assert.Contains(expected, (string?)result!["error"], StringComparison.Ordinal);
    }

    [Fact]
    public void A_container_gets_a_NIC_with_its_names_and_ports()
    {
        using var daemon = new FakeDaemon(Answer);
        List<(string Command, JsonNode Input)> calls = [];
        (int code, JsonNode? result) = Call(daemon.Path, ["setup", "/run/netns/netns-1"], Container("""["10.250.0.9"]"""), call =>
        {
            calls.Add((call.Environment["CNI_COMMAND"], JsonNode.Parse(call.Input!)!));
            call.Output!.Write("{}"u8);
            return 0;
        });

        Assert.Equal(0, code);
        Assert.Equal(["GET /v1/networks/private", "POST /v1/nics"], daemon.Requests);
        JsonNode request = JsonNode.Parse(daemon.LastBody)!;
        Assert.Equal(
            ("web", "private", "/run/netns/netns-1", "eth0", "10.250.0.9", 60, Owner, """["db"]"""),
            ((string?)request["name"], (string?)request["network"], (string?)request["netns"], (string?)request["ifname"], (string?)request["ip"], (int?)request["reuseAfterSeconds"], (string?)request["owner"], request["aliases"]!.ToJsonString()));
        JsonNode container = result!["interfaces"]!["eth0"]!;
        Assert.Equal(("52:54:00:01:02:03", "10.250.0.2/24", "10.250.0.1"), ((string?)container["mac_address"], (string?)container["subnets"]![0]!["ipnet"], (string?)container["subnets"]![0]!["gateway"]));
        Assert.Equal("10.250.0.1", (string?)result["dns_server_ips"]![0]);

        (string command, JsonNode input) = Assert.Single(calls);
        Assert.Equal(("ADD", "10.250.0.2/24"), (command, (string?)input["prevResult"]!["ips"]![0]!["address"]));
        Assert.Equal(["8080:80/tcp", "8081:81/tcp", "53:53/udp"], input["runtimeConfig"]!["portMappings"]!.AsArray().Select(p => $"{p!["hostPort"]}:{p["containerPort"]}/{p["protocol"]}"));
    }

    [Fact]
    public void A_container_with_more_aliases_than_kcored_accepts_gets_the_first_ones()
    {
        using var daemon = new FakeDaemon(Answer);
        string[] aliases = [.. Enumerable.Range(10, 16).Select(i => $"service-{i}-of-the-shop")];
        string input = Container("null").Replace("\"db\"", string.Join(',', aliases.Select(a => $"\"{a}\"")), StringComparison.Ordinal);
        Assert.Equal(0, Call(daemon.Path, ["setup", "/run/netns/netns-1"], input, _ => 0).Code);
        Assert.Equal(aliases[..11], JsonNode.Parse(daemon.LastBody)!["aliases"]!.AsArray().Select(a => (string?)a));
    }

    [Fact]
    public void A_container_whose_ports_are_taken_leaves_no_NIC()
    {
        using var daemon = new FakeDaemon(Answer);
        (int code, JsonNode? result) = Call(daemon.Path, ["setup", "/run/netns/netns-1"], Container("null"), call =>
        {
            call.Output!.Write("""{"cniVersion":"1.0.0","code":999,"msg":"cannot set hostport"}"""u8);
            return 1;
        });
        Assert.Equal((1, "ports were not forwarded: cannot set hostport"), (code, (string?)result!["error"]));
        Assert.Equal("DELETE /v1/nics/private/web", daemon.Requests[^1]);
    }

    [Fact]
    public void A_container_can_be_removed_without_a_daemon_but_not_started()
    {
        List<string> commands = [];
        int Run(ProgramCall call)
        {
            commands.Add(call.Environment["CNI_COMMAND"]);
            return 0;
        }

        Assert.Equal((0, null), Call("/nowhere", ["teardown", "/run/netns/netns-1"], Container("null"), Run));
        Assert.Equal(["DEL"], commands);
        Assert.Equal(1, Call("/nowhere", ["setup", "/run/netns/netns-1"], Container("null"), Run).Code);
    }

    [Fact]
    public void Containers_of_other_users_than_root_are_refused() =>
        Assert.Contains("root", (string?)Call("/nowhere", ["create"], Network, rootless: true).Result!["error"], StringComparison.Ordinal);

    [Fact]
    public void Info_has_the_version_of_the_protocol() => Assert.Equal("1.0.0", (string?)Call("/nowhere", ["info"], "").Result!["api_version"]);

    private static string Container(string addresses) => $$"""
        {"container_id":"{{Id}}","container_name":"web",
         "port_mappings":[{"container_port":80,"host_ip":"","host_port":8080,"protocol":"tcp","range":2},{"container_port":53,"host_ip":"127.0.0.1","host_port":53,"protocol":"udp","range":1}],
         "network":{"dns_enabled":false,"driver":"kcore","id":"{{Id}}","internal":false,"ipv6_enabled":false,"name":"kcore","network_interface":null,"options":{"network":"private"},
           "ipam_options":{"driver":"none"},"subnets":[{"gateway":"10.250.0.1","lease_range":null,"subnet":"10.250.0.0/24"}],"routes":null,"network_dns_servers":null},
         "network_options":{"aliases":["db","{{Id[..12]}}","www.example"],"interface_name":"eth0","static_ips":{{addresses}},"static_mac":null,"options":null} }
        """;

    private static byte[] Answer(string line) => Reply(
        line.StartsWith("GET /v1/nics", StringComparison.Ordinal) ? $"[{Nic}]"
        : line.StartsWith("GET /v1/networks", StringComparison.Ordinal) ? Samples.Network("Ready")
        : line.StartsWith("DELETE", StringComparison.Ordinal) ? """{"verb":"detached","kind":"NIC","name":"web","node":"node-a"}"""
        : Nic);

    private static (int Code, JsonNode? Result) Call(string socket, string[] arguments, string input, Func<ProgramCall, int>? run = null, bool rootless = false)
    {
        using var output = new StringWriter();
        using var stream = new MemoryStream(Encoding.UTF8.GetBytes(input));
        string? Variable(string name) => name switch
        {
            "KCORE_SOCKET" => socket,
            "_CONTAINERS_USERNS_CONFIGURED" => rootless ? "done" : null,
            _ => null,
        };
        int code = NetavarkPlugin.Run(new Surroundings(output, TextWriter.Null, Variable, TimeProvider.System, _ => { }, false, false, () => stream, CancellationToken.None) { Run = run ?? (_ => 1) }, arguments);
        return (code, output.ToString() is { Length: > 0 } text ? JsonNode.Parse(text) : null);
    }
}

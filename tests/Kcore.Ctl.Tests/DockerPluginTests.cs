using System.Net.Sockets;
using System.Text;
using System.Text.Json.Nodes;
using Kcore.Ctl.Docker;
using static Kcore.Ctl.Tests.FakeDaemon;

namespace Kcore.Ctl.Tests;

/// <summary>The plugin for Docker, with requests that the dockerd of Debian 12 (20.10.24) sends.</summary>
public sealed class DockerPluginTests : IDisposable
{
    private const string Endpoint = "9a8f0f2d3c1b9a8f0f2d3c1b9a8f0f2d3c1b9a8f0f2d3c1b9a8f0f2d3c1b9a8f";
    private const string Id = "6f2c1b1ad5a2f2d8e0a7f35d3c4e9a1b6f2c1b1ad5a2f2d8e0a7f35d3c4e9a1b";
    private const string RequestAddress = """{"PoolID":"private","Address":"","Options":null}""";

    private const string CreateEndpoint = $$$"""
        {"NetworkID":"n1","EndpointID":"{{{Endpoint}}}","Interface":{"Address":"10.250.0.2/24","AddressIPv6":"","MacAddress":""},"Options":{"com.docker.network.endpoint.exposedports":[],"com.docker.network.portmap":[]}}
        """;

    private const string ThisEndpoint = $$"""{"NetworkID":"n1","EndpointID":"{{Endpoint}}"}""";

    private const string Published = $$$"""
        {"NetworkID":"n1","EndpointID":"{{{Endpoint}}}","Options":{"com.docker.network.endpoint.exposedports":[{"Proto":6,"Port":80}],
         "com.docker.network.portmap":[{"Proto":6,"IP":"","Port":80,"HostIP":"","HostPort":8080,"HostPortEnd":8080}]}}
        """;

    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("kcore-docker-");
    private readonly List<string> _programs = [];
    private readonly List<IDisposable> _servers = [];

    [Fact]
    public void Without_kcored_Docker_starts_and_removes_containers_but_starts_none()
    {
        Plugin plugin = Start("/nowhere");
        Assert.Equal(["NetworkDriver", "IpamDriver"], plugin.Call("Plugin.Activate", "")["Implements"]!.AsArray().Select(i => (string?)i));
        Assert.Equal("local", (string?)plugin.Call("NetworkDriver.GetCapabilities", "")["Scope"]);
        Assert.Equal("kcore", (string?)plugin.Call("IpamDriver.GetDefaultAddressSpaces", "")["LocalDefaultAddressSpace"]);
        foreach (string method in (string[])["IpamDriver.GetCapabilities", "NetworkDriver.DiscoverNew", "NetworkDriver.RevokeExternalConnectivity", "NetworkDriver.Leave", "NetworkDriver.DeleteEndpoint", "NetworkDriver.DeleteNetwork", "IpamDriver.ReleasePool"])
        {
            Assert.Empty(plugin.Call(method, ThisEndpoint).AsObject());
        }

        Assert.Empty(plugin.Call("IpamDriver.ReleaseAddress", """{"PoolID":"private","Address":"10.250.0.2"}""").AsObject());
        string error = (string?)plugin.Call("IpamDriver.RequestAddress", RequestAddress)["Error"] ?? "";
        Assert.Contains("cannot reach kcored", error, StringComparison.Ordinal);
        Assert.EndsWith("next: systemctl status kcored", error, StringComparison.Ordinal);
    }

    [Fact]
    public void A_network_of_Docker_belongs_to_the_network_of_Kcore_with_its_subnet()
    {
        Plugin plugin = Start(Kcored().Path);
        JsonNode pool = plugin.Call("IpamDriver.RequestPool", """{"AddressSpace":"kcore","Pool":"10.250.0.0/24","SubPool":"","Options":{},"V6":false}""");
        Assert.Equal(("private", "10.250.0.0/24", "10.250.0.1/24"), ((string?)pool["PoolID"], (string?)pool["Pool"], (string?)pool["Data"]!["com.docker.network.gateway"]));
        Assert.Equal("10.250.0.1/24", (string?)plugin.Call("IpamDriver.RequestAddress", """{"PoolID":"private","Address":"10.250.0.1","Options":{"RequestAddressType":"com.docker.network.gateway"}}""")["Address"]);
        Assert.Empty(plugin.Call("NetworkDriver.CreateNetwork", Network("kcore", "10.250.0.0/24")).AsObject());
        Assert.Empty(_programs);
    }

    [Theory]
    [InlineData("IpamDriver.RequestPool", """{"AddressSpace":"kcore","Pool":"","SubPool":"","Options":{},"V6":false}""", "subnet", true)]
    [InlineData("IpamDriver.RequestPool", """{"AddressSpace":"kcore","Pool":"10.9.0.0/24","SubPool":"","Options":{},"V6":false}""", "10.9.0.0/24", true)]
    [InlineData("IpamDriver.RequestPool", """{"AddressSpace":"kcore","Pool":"10.250.0.0/24","SubPool":"10.250.0.128/25","Options":{},"V6":false}""", "--ip-range", false)]
    [InlineData("IpamDriver.RequestPool", """{"AddressSpace":"kcore","Pool":"","SubPool":"","Options":{},"V6":true}""", "--ipv6", false)]
    [InlineData("IpamDriver.RequestAddress", """{"PoolID":"private","Address":"10.250.0.9","Options":{"RequestAddressType":"com.docker.network.gateway"}}""", "--gateway", false)]
    [InlineData("IpamDriver.RequestAddress", "[]", "not a JSON object", false)]
    [InlineData("NetworkDriver.CreateNetwork", null, "--ipam-driver kcore", true)]
    [InlineData("NetworkDriver.Join", ThisEndpoint, "does not know this endpoint", false)]
    public void A_refused_request_says_the_cause_under_the_name_that_Docker_expects(string method, string? request, string cause, bool hasCommand)
    {
        JsonObject answer = Start(Kcored().Path).Call(method, request ?? Network("LocalDefault", "172.18.0.0/16")).AsObject();
        string text = (string?)Assert.Single(answer).Value ?? "";
        Assert.Equal(method.StartsWith("IpamDriver", StringComparison.Ordinal) ? "Error" : "Err", answer.Single().Key);
        Assert.Contains(cause, text, StringComparison.Ordinal);
        Assert.Equal(hasCommand, text.EndsWith("next: docker network create -d kcore --ipam-driver kcore --subnet 10.250.0.0/24 private", StringComparison.Ordinal));
    }

    [Fact]
    public void A_container_gets_the_other_end_of_a_port_of_the_bridge_and_its_ports_are_opened_and_closed()
    {
        FakeDaemon kcored = Kcored();
        Plugin plugin = Start(kcored.Path);
        Assert.Equal("10.250.0.2/24", (string?)plugin.Call("IpamDriver.RequestAddress", RequestAddress)["Address"]);
        JsonNode attached = JsonNode.Parse(kcored.LastBody)!;
        string device = (string)attached["device"]!;
        Assert.Matches("^kv-[0-9a-f]{8}$", device);
        Assert.Equal(("private", 60, null), ((string?)attached["network"], (int?)attached["reuseAfterSeconds"], (string?)attached["netns"]));
        Assert.Contains($"link set {device} master kbr-private up", Assert.Single(_programs), StringComparison.Ordinal);

        Assert.Equal("52:54:00:01:02:03", (string?)plugin.Call("NetworkDriver.CreateEndpoint", CreateEndpoint)["Interface"]!["MacAddress"]);
        JsonNode joined = plugin.Call("NetworkDriver.Join", $$"""{"NetworkID":"n1","EndpointID":"{{Endpoint}}","SandboxKey":"/var/run/docker/netns/1","Options":null}""");
        Assert.Contains($"type veth peer name {joined["InterfaceName"]!["SrcName"]} mtu 1450", _programs[0], StringComparison.Ordinal);
        Assert.Equal(("eth", "10.250.0.1", true), ((string?)joined["InterfaceName"]!["DstPrefix"], (string?)joined["Gateway"], (bool?)joined["DisableGatewayService"]));

        Assert.Empty(plugin.Call("NetworkDriver.ProgramExternalConnectivity", Published).AsObject());
        Assert.Contains("\"hostPort\":8080,\"containerPort\":80,\"protocol\":\"tcp\"", _programs[^1], StringComparison.Ordinal);

        // A new process of the plugin can remove the container, and needs no kcored for it.
        Plugin next = Start("/nowhere");
        next.Call("NetworkDriver.RevokeExternalConnectivity", ThisEndpoint);
        Assert.StartsWith("portmap DEL", _programs[^1], StringComparison.Ordinal);
        next.Call("NetworkDriver.DeleteEndpoint", ThisEndpoint);
        next.Call("IpamDriver.ReleaseAddress", """{"PoolID":"private","Address":"10.250.0.2"}""");
        Assert.Equal($"ip link delete {device}", _programs[^1]);
        Assert.Empty(_directory.GetFiles("*.json"));
    }

    [Fact]
    public void Ports_that_Docker_has_not_closed_are_closed_before_the_address_is_free()
    {
        Plugin plugin = Start(Kcored().Path);
        plugin.Call("IpamDriver.RequestAddress", RequestAddress);
        plugin.Call("NetworkDriver.CreateEndpoint", CreateEndpoint);
        plugin.Call("NetworkDriver.ProgramExternalConnectivity", Published);
        plugin.Call("IpamDriver.ReleaseAddress", """{"PoolID":"private","Address":"10.250.0.2"}""");
        Assert.StartsWith("portmap DEL", _programs[^2], StringComparison.Ordinal);
        Assert.StartsWith("ip link delete", _programs[^1], StringComparison.Ordinal);
    }

    [Fact]
    public void The_next_container_has_the_owner_of_the_one_that_ended_unless_it_wants_an_address()
    {
        FakeDaemon kcored = Kcored();
        Plugin plugin = Start(kcored.Path);
        string first = OwnerOfNew("");
        Assert.Equal(first, OwnerOfNew(""));
        Assert.NotEqual(first, OwnerOfNew("10.250.0.2"));

        string OwnerOfNew(string ip)
        {
            plugin.Call("IpamDriver.RequestAddress", $$"""{"PoolID":"private","Address":"{{ip}}","Options":null}""");
            JsonNode attached = JsonNode.Parse(kcored.LastBody)!;
            Assert.Equal(ip, (string?)attached["ip"] ?? "");
            plugin.Call("IpamDriver.ReleaseAddress", """{"PoolID":"private","Address":"10.250.0.2"}""");
            return (string)attached["owner"]!;
        }
    }

    [Fact]
    public void A_refused_address_leaves_no_device()
    {
        FakeDaemon kcored = Kcored(refusal: """{"code":"AlreadyExists","message":"10.250.0.9 is taken","details":[],"next":"kctl get ips --network private"}""");
        string error = (string?)Start(kcored.Path).Call("IpamDriver.RequestAddress", """{"PoolID":"private","Address":"10.250.0.9","Options":null}""")["Error"] ?? "";
        Assert.Equal("10.250.0.9 is taken; next: kctl get ips --network private", error);
        Assert.StartsWith("ip link delete kv-", _programs[^1], StringComparison.Ordinal);
        Assert.Empty(_directory.GetFiles("*.json"));
    }

    [Theory]
    [InlineData("CreateEndpoint", """{"EndpointID":"e1","Interface":{"Address":"10.250.0.2/24","AddressIPv6":"","MacAddress":"02:42:00:00:00:07"},"Options":{}}""", "--mac-address")]
    [InlineData("ProgramExternalConnectivity", $$$"""{"EndpointID":"{{{Endpoint}}}","Options":{"com.docker.network.portmap":[{"Proto":6,"IP":"","Port":80,"HostIP":"","HostPort":0,"HostPortEnd":0}]}}""", "-p 8080:80")]
    public void Options_that_Kcore_cannot_fulfil_are_refused(string method, string request, string cause)
    {
        Plugin plugin = Start(Kcored().Path);
        plugin.Call("IpamDriver.RequestAddress", RequestAddress);
        plugin.Call("NetworkDriver.CreateEndpoint", CreateEndpoint);
        Assert.Contains(cause, (string?)plugin.Call($"NetworkDriver.{method}", request)["Err"], StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void The_NIC_gets_the_name_and_the_aliases_of_its_container_and_all_containers_are_listed_only_for_an_old_one(bool isNew)
    {
        using var named = new ManualResetEventSlim();
        FakeDaemon kcored = Kcored(onAttach: body =>
        {
            if ((string?)body["name"] == "shop-db-1" && body["aliases"]!.AsArray().Select(a => (string?)a).SequenceEqual(["db"]))
            {
                named.Set();
            }
        });
        string networks = $$$$"""{"NetworkSettings":{"Networks":{"private":{"EndpointID":"{{{{Endpoint}}}}","Aliases":["db","{{{{Id[..12]}}}}"]}}},"Id":"{{{{Id}}}}","Name":"/shop-db-1"}""";
        string newest = isNew ? $$"""[{"Id":"{{Id}}","State":"created"}]""" : """[{"Id":"other","State":"running"}]""";
        using var docker = new FakeDaemon(line => Reply(line == $"GET /containers/{Id}/json" ? networks : line == "GET /containers/json" ? $"[{networks}]" : newest));
        Plugin plugin = Start(kcored.Path, docker.Path);
        plugin.Call("IpamDriver.RequestAddress", RequestAddress);
        plugin.Call("NetworkDriver.CreateEndpoint", CreateEndpoint);
        plugin.Call("NetworkDriver.Join", ThisEndpoint);
        Assert.True(named.Wait(TimeSpan.FromSeconds(30)));
        Assert.Equal(!isNew, docker.Requests.Contains("GET /containers/json"));
    }

    [Theory]
    [InlineData("cannot reach kcored; next: systemctl status kcored")]
    [InlineData("kcored went away before it had answered: whether the change stands is not known; the command can be repeated: nothing is done twice")]
    public void A_container_with_a_restart_policy_that_did_not_start_without_kcored_starts_later(string reason)
    {
        using var started = new ManualResetEventSlim();
        string kcored = Path.Combine(_directory.FullName, "kcored");
        using var docker = new FakeDaemon(line =>
        {
            if (line.StartsWith("POST /containers/always/start", StringComparison.Ordinal))
            {
                started.Set();
            }

            return Reply(line.StartsWith("GET /containers/json", StringComparison.Ordinal)
                ? """[{"Id":"no","State":"created"},{"Id":"stopped","State":"exited"},{"Id":"running","State":"running"},{"Id":"always","State":"exited"}]"""
                : $$$"""
                    {"HostConfig":{"RestartPolicy":{"Name":"{{{(line.Contains("/no/", StringComparison.Ordinal) ? "no" : "always")}}}"}},
                     "State":{"Error":"{{{(line.Contains("/stopped/", StringComparison.Ordinal) ? "" : reason)}}}"}}
                    """);
        });
        Plugin plugin = Start(kcored, docker.Path);
        Assert.Contains("cannot reach kcored", (string?)plugin.Call("IpamDriver.RequestAddress", RequestAddress)["Error"], StringComparison.Ordinal);
        File.CreateSymbolicLink(kcored, Kcored().Path);
        Assert.True(started.Wait(TimeSpan.FromSeconds(30)));
        Assert.Single(docker.Requests, r => r.StartsWith("POST", StringComparison.Ordinal));
    }

    [Fact]
    public void An_unknown_method_is_not_found() => Assert.StartsWith("HTTP/1.1 404", Start("/nowhere").Send("NetworkDriver.Later", "{}"), StringComparison.Ordinal);

    public void Dispose()
    {
        _servers.ForEach(s => s.Dispose());
        _directory.Delete(recursive: true);
    }

    private static string Network(string space, string pool) => $$$"""
        {"NetworkID":"n1","Options":{"com.docker.network.enable_ipv6":false,"com.docker.network.generic":{}},
         "IPv4Data":[{"AddressSpace":"{{{space}}}","Gateway":"10.250.0.1/24","Pool":"{{{pool}}}"}],"IPv6Data":[]}
        """;

    /// <param name="refusal">Answers every request for a NIC.</param>
    /// <param name="onAttach">Receives the previous request for a NIC.</param>
    private FakeDaemon Kcored(string? refusal = null, Action<JsonNode>? onAttach = null)
    {
        FakeDaemon daemon = null!;
        daemon = new FakeDaemon(line =>
        {
            if (line.StartsWith("POST", StringComparison.Ordinal))
            {
                onAttach?.Invoke(JsonNode.Parse(daemon.LastBody)!);
                return refusal is null ? Reply(Samples.Nic) : Reply(refusal, 409);
            }

            return Reply(line == "GET /v1/networks" ? Samples.Networks : line.StartsWith("GET /v1/nics", StringComparison.Ordinal) ? "[]" : Samples.Network("Ready"));
        });
        _servers.Add(daemon);
        return daemon;
    }

    private Plugin Start(string kcored, string docker = "/nowhere")
    {
        var plugin = new Plugin(kcored, docker, _directory.FullName, call =>
        {
            string input = call.Input is null ? "" : new StreamReader(call.Input).ReadToEnd();
            lock (_programs)
            {
                _programs.Add($"{Path.GetFileName(call.Program)} {call.Environment.GetValueOrDefault("CNI_COMMAND")}{string.Join(' ', call.Arguments)}{input}");
            }

            return 0;
        });
        _servers.Add(plugin);
        return plugin;
    }

    private sealed class Plugin : IDisposable
    {
        private readonly string _path = Path.Combine(Path.GetTempPath(), $"kcore-docker-{Guid.NewGuid():N}.sock");
        private readonly Socket _listener = new(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        private readonly CancellationTokenSource _stop = new();
        private readonly Thread _thread;

        public Plugin(string kcored, string docker, string directory, Func<ProgramCall, int> run)
        {
            _listener.Bind(new UnixDomainSocketEndPoint(_path));
            _listener.Listen();
            var surroundings = new Surroundings(TextWriter.Null, TextWriter.Null, _ => null, TimeProvider.System, _ => { }, false, false, () => Stream.Null, _stop.Token) { Run = run };
            _thread = new Thread(() => DockerPlugin.Serve(_listener, kcored, docker, directory, surroundings));
            _thread.Start();
        }

        public JsonNode Call(string method, string request) => JsonNode.Parse(Send(method, request).Split("\r\n\r\n", 2)[1])!;

        public string Send(string method, string request)
        {
            using var socket = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
            socket.Connect(new UnixDomainSocketEndPoint(_path));
            using var stream = new NetworkStream(socket);
            stream.Write(Encoding.UTF8.GetBytes(
                $"POST /{method} HTTP/1.1\r\nHost: %2Frun%2Fdocker%2Fplugins%2Fkcore.sock\r\nUser-Agent: Go-http-client/1.1\r\nContent-Length: {Encoding.UTF8.GetByteCount(request)}\r\nAccept: application/vnd.docker.plugins.v1.2+json\r\n\r\n{request}"));
            return new StreamReader(stream).ReadToEnd();
        }

        public void Dispose()
        {
            _stop.Cancel();
            _thread.Join();
            _listener.Dispose();
            _stop.Dispose();
            File.Delete(_path);
        }
    }
}

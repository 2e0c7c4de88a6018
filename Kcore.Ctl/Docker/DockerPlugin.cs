using System.Collections.Immutable;
using System.Globalization;
using System.Net.Sockets;
using System.Text.Json;
using System.Text.Json.Nodes;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Ctl.Containers;
using static Kcore.Ctl.Containers.PluginInput;

namespace Kcore.Ctl.Docker;

/// <summary>
/// The network and address plugin for Docker. It is kctl under the name <c>kcore-docker</c>, as a service that systemd starts with the first request.
/// Without kcored, it answers everything that dockerd asks when it starts, and when a container ends.
/// </summary>
internal sealed class DockerPlugin(
    KcoreClient client, DockerApi docker, EndpointStore endpoints, EndpointDevices devices, PublishedPorts ports, ContainerNames names, MissedStarts missed)
{
    /// <summary>The file name under which kctl is this plugin.</summary>
    public const string FileName = "kcore-docker";

    /// <summary>The name of the driver, and of the address space that Docker shows to it.</summary>
    private const string Driver = "kcore";

    /// <summary>The first file descriptor that systemd passes to a service, sd_listen_fds(3).</summary>
    private const int FirstDescriptor = 3;

    private const string GatewayType = "com.docker.network.gateway";

    /// <summary>How long Docker may wait for kcored while it starts.</summary>
    private static readonly TimeSpan BootTimeout = TimeSpan.FromSeconds(1);

    public static int Run(Surroundings surroundings)
    {
        if (surroundings.Variable("LISTEN_FDS") != "1" || surroundings.Variable("RUNTIME_DIRECTORY") is not { } directory)
        {
            surroundings.Error.WriteLine("Error: systemd starts this program when Docker needs it");
            surroundings.Error.WriteLine(Remedy.Run("systemctl start kcore-docker.socket").Line());
            return (int)ExitCode.Usage;
        }

        string socket = surroundings.Variable("KCORE_SOCKET") is { Length: > 0 } other ? other : Routes.DefaultSocket;
        using var listener = new Socket(new SafeSocketHandle(FirstDescriptor, ownsHandle: false));
        Serve(listener, socket, "/run/docker.sock", directory, surroundings);
        return 0;
    }

    /// <summary>Answers requests until the program is interrupted.</summary>
    /// <param name="listener">The socket that Docker connects to.</param>
    /// <param name="kcored">The socket of kcored.</param>
    /// <param name="docker">The socket of Docker's API.</param>
    /// <param name="directory">For the endpoints of this host.</param>
    public static void Serve(Socket listener, string kcored, string docker, string directory, Surroundings surroundings)
    {
        var client = new KcoreClient(new SocketEndpoint(kcored), CancellationToken.None);
        var nics = new ContainerNics(client);
        var endpoints = new EndpointStore(directory);
        var api = new DockerApi(new ApiConnection(new SocketEndpoint(docker), surroundings.Interrupted));
        var names = new ContainerNames(api, nics, endpoints, surroundings.Interrupted);
        var missed = new MissedStarts(client, api, surroundings.Interrupted);
        var devices = new EndpointDevices(nics, surroundings.Run, surroundings.Pause);
        var plugin = new DockerPlugin(client, api, endpoints, devices, new PublishedPorts(surroundings.Run), names, missed);
        names.Look();
        new DockerSocket((method, body) => plugin.Answer(method, body, surroundings.Error)).Serve(listener, surroundings.Interrupted);
        names.Join();
        missed.Join();
    }

    /// <returns>Null for an unknown method.</returns>
    private JsonObject? Answer(string method, Stream body, TextWriter log)
    {
        try
        {
            return Answer(method, Read(body));
        }
        catch (ProblemException failure)
        {
            string text = PluginError.TextOf(failure.Problem);
            log.WriteLine($"{method}: {text}");
            if (method == "IpamDriver.RequestAddress" && failure.ExitCode == ExitCode.NotReachable)
            {
                missed.Add();
            }

            // The two interfaces of Docker expect the error under different names.
            return new JsonObject { [method.StartsWith("IpamDriver.", StringComparison.Ordinal) ? "Error" : "Err"] = text };
        }
    }

    private JsonObject? Answer(string method, JsonObject request)
    {
        switch (method)
        {
            case "Plugin.Activate":
                return new JsonObject { ["Implements"] = new JsonArray("NetworkDriver", "IpamDriver") };
            case "IpamDriver.GetCapabilities" or "IpamDriver.ReleasePool":
                return [];
            case "IpamDriver.GetDefaultAddressSpaces":
                return new JsonObject { ["LocalDefaultAddressSpace"] = Driver, ["GlobalDefaultAddressSpace"] = Driver };
            case "IpamDriver.RequestPool":
                return RequestPool(request);
            case "IpamDriver.RequestAddress":
                return RequestAddress(request);
            case "IpamDriver.ReleaseAddress":
                Release(endpoints.At(IpOf(request["Address"]) ?? ""));
                return [];
            case "NetworkDriver.GetCapabilities":
                return new JsonObject { ["Scope"] = "local", ["ConnectivityScope"] = "global" };
            case "NetworkDriver.CreateNetwork":
                CheckNetwork(request);
                return [];
            case "NetworkDriver.DeleteNetwork" or "NetworkDriver.Leave" or "NetworkDriver.DiscoverNew" or "NetworkDriver.DiscoverDelete":
                return [];
            case "NetworkDriver.CreateEndpoint":
                return CreateEndpoint(request);
            case "NetworkDriver.EndpointOperInfo":
                return new JsonObject { ["Value"] = new JsonObject() };
            case "NetworkDriver.Join":
                return Join(EndpointOf(request));
            case "NetworkDriver.ProgramExternalConnectivity":
                OpenPorts(EndpointOf(request), request["Options"]);
                return [];
            case "NetworkDriver.RevokeExternalConnectivity" or "NetworkDriver.DeleteEndpoint":
                ClosePorts(endpoints.Of(TextOf(request["EndpointID"]) ?? ""));
                return [];
            default:
                return null;
        }
    }

    /// <summary>Docker tells neither the name nor the options of a network here, so the subnet selects the network of Kcore.</summary>
    private JsonObject RequestPool(JsonObject request)
    {
        Refuse("--ipv6", IsTrue(request["V6"]), "Docker gets only IPv4 addresses from Kcore");
        Refuse("--ip-range", TextOf(request["SubPool"]) is not null, "Kcore assigns the addresses");

        // Without a subnet, Docker would reject the subnet of Kcore, because the host uses it, and repeat the request forever.
        string subnet = TextOf(request["Pool"])
            ?? throw CommandFailure.Invalid("a network of the driver kcore needs the subnet of a network of Kcore", CreateCommand());
        NetworkDetail network = Networks().FirstOrDefault(n => n.NetworkCidr == subnet)
            ?? throw CommandFailure.Invalid($"no network of Kcore on this host has the subnet {subnet}", CreateCommand());
        return new JsonObject
        {
            ["PoolID"] = network.Name,
            ["Pool"] = subnet,
            ["Data"] = new JsonObject { [GatewayType] = InSubnet(network.GatewayIp, network) },
        };
    }

    private JsonObject RequestAddress(JsonObject request)
    {
        string? ip = IpOf(request["Address"]);
        NetworkDetail network = SoonOf(TextOf(request["PoolID"]) ?? throw CommandFailure.Invalid("PoolID is missing in the request of Docker"));
        if (TextOf(Member(request["Options"], "RequestAddressType")) == GatewayType)
        {
            Refuse("--gateway", ip is not null && ip != network.GatewayIp, $"network '{network.Name}' has the gateway {network.GatewayIp}");
            return new JsonObject { ["Address"] = InSubnet(network.GatewayIp, network) };
        }

        DockerEndpoint endpoint = devices.Create(network, ip);
        endpoints.Add(endpoint);
        return new JsonObject { ["Address"] = endpoint.Address };
    }

    private void Release(DockerEndpoint? endpoint)
    {
        // The gateway of a network is not an endpoint. After a reboot, there are no endpoints.
        if (endpoint is not null)
        {
            try
            {
                // First, because another container can get the address as soon as the device is gone.
                ClosePorts(endpoint);
            }
            finally
            {
                devices.Delete(endpoint);
                endpoints.Remove(endpoint);
            }
        }
    }

    private void CheckNetwork(JsonObject request)
    {
        if (TextOf(Member((request["IPv4Data"] as JsonArray)?.FirstOrDefault(), "AddressSpace")) != Driver)
        {
            throw CommandFailure.Invalid(
                "a network of the driver kcore also needs --ipam-driver kcore, because Kcore assigns the addresses", CreateCommand());
        }

        bool isInternal = IsTrue(Member(request["Options"], "com.docker.network.internal"));
        Refuse("--internal", isInternal, "the network of Kcore determines what its guests reach");
    }

    private JsonObject CreateEndpoint(JsonObject request)
    {
        JsonNode? wanted = request["Interface"];
        DockerEndpoint endpoint = endpoints.At(IpOf(Member(wanted, "Address")) ?? "") ?? throw Unknown();
        Refuse("--mac-address", TextOf(Member(wanted, "MacAddress")) is not null, "Kcore assigns the MAC");
        endpoints.Change(endpoint, e => e with { Id = TextOf(request["EndpointID"]) });
        return new JsonObject { ["Interface"] = new JsonObject { ["MacAddress"] = endpoint.Mac } };
    }

    private JsonObject Join(DockerEndpoint endpoint)
    {
        endpoints.Change(endpoint, e => e with { NeedsName = true });
        names.Look();
        return new JsonObject
        {
            ["InterfaceName"] = new JsonObject { ["SrcName"] = endpoint.Peer, ["DstPrefix"] = "eth" },
            ["Gateway"] = endpoint.Gateway,
            ["DisableGatewayService"] = true,
        };
    }

    private void OpenPorts(DockerEndpoint endpoint, JsonNode? options)
    {
        ImmutableArray<PublishedPort> wanted =
        [
            .. (Member(options, "com.docker.network.portmap") as JsonArray ?? [])
                .Select(p => new PublishedPort(
                    TextOf(Member(p, "HostIP")) ?? "", Number(p, "HostPort"), Number(p, "Port"), ProtocolOf(Number(p, "Proto"))))
                .Where(p => !p.HostIp.Contains(':', StringComparison.Ordinal)),
        ];
        if (wanted.FirstOrDefault(p => p.HostPort == 0) is { } open)
        {
            throw CommandFailure.Invalid(
                $"port {open.ContainerPort} of the container needs a port of the host, such as -p 8080:{open.ContainerPort}",
                next: null,
                "Docker cannot show a port that Kcore selects");
        }

        // Remember the ports first, so that they are closed if this fails halfway.
        endpoints.Change(endpoint, e => e with { Ports = wanted });
        ports.Open(Driver, endpoint.Id!, "/", "eth0", endpoint.Address, wanted);
    }

    private void ClosePorts(DockerEndpoint? endpoint)
    {
        if (endpoint is { Id: not null, Ports.IsEmpty: false })
        {
            ports.Close(Driver, endpoint.Id, "/", "eth0", endpoint.Ports);
            endpoints.Change(endpoint, e => e with { Ports = [] });
        }
    }

    /// <summary>Returns the command that creates a network of Docker for a network of Kcore.</summary>
    private Remedy CreateCommand() => Networks().FirstOrDefault() is { } network
        ? Remedy.Run($"docker network create -d kcore --ipam-driver kcore --subnet {network.NetworkCidr} {network.Name}")
        : Remedy.Declare("kctl create network --help");

    /// <summary>Returns the networks that containers can use.</summary>
    private IEnumerable<NetworkDetail> Networks() => client.ListNetworks().Value
        .Where(n => n.Type is "vxlan" or "nat")
        .Select(n => Of(n.Name));

    private NetworkDetail Of(string network) => Of(network, client);

    private static NetworkDetail Of(string network, KcoreClient client) => client.GetNetwork(network).Value;

    /// <summary>Docker does not serve before its containers have started. So a kcored that hangs must not delay them for long.</summary>
    private NetworkDetail SoonOf(string network)
    {
        try
        {
            return Of(network, client.Within(BootTimeout));
        }
        catch (ProblemException failure) when (failure.ExitCode == ExitCode.NotReachable && docker.IsServing)
        {
            return Of(network);
        }
    }

    private DockerEndpoint EndpointOf(JsonObject request) => endpoints.Of(TextOf(request["EndpointID"]) ?? "") ?? throw Unknown();

    private static ProblemException Unknown() =>
        CommandFailure.Invalid("Kcore does not know this endpoint of Docker", next: null, "starting the container again creates it anew");

    private static void Refuse(string option, bool isRefused, string reason)
    {
        if (isRefused)
        {
            throw CommandFailure.Invalid($"{option} cannot be used with the driver kcore: {reason}");
        }
    }

    private static string InSubnet(string ip, NetworkDetail network) => $"{ip}/{network.NetworkCidr.Split('/')[1]}";

    private static bool IsTrue(JsonNode? value) => value?.GetValueKind() == JsonValueKind.True;

    private static string? IpOf(JsonNode? address) => TextOf(address)?.Split('/')[0];

    private static int Number(JsonNode? port, string member) =>
        int.TryParse(Member(port, member)?.ToJsonString(), NumberStyles.None, CultureInfo.InvariantCulture, out int number) ? number : 0;

    /// <param name="number">The number of the protocol in IP.</param>
    private static string ProtocolOf(int number) => number switch
    {
        (int)ProtocolType.Udp => "udp",
        132 => "sctp",
        _ => "tcp",
    };
}

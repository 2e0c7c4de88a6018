using System.Collections.Immutable;
using System.Globalization;
using System.Text.Json.Nodes;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Transfers.Programs;
using static Kcore.Ctl.Containers.PluginInput;

namespace Kcore.Ctl.Containers;

/// <summary>
/// The network plugin for podman 5, which replaced CNI by netavark (plugin API 1.0.0, plugin-API.md of netavark). podman calls <c>create</c> for a new
/// network, and netavark calls <c>setup</c> and <c>teardown</c> for each container. The file name of the plugin is the name of the driver, so it is the
/// same as for CNI.
/// </summary>
internal sealed class NetavarkPlugin(KcoreClient client, PublishedPorts ports)
{
    private const string NetworkOption = "network";
    private const string ReuseOption = "reuseAfter";

    /// <summary>podman sets this variable to "done" for containers of users without root privileges (UsernsEnvName in containers/storage).</summary>
    private const string UserNamespaceVariable = "_CONTAINERS_USERNS_CONFIGURED";

    private readonly ContainerNics _nics = new(client);

    /// <returns>0, or 1 after an error, which is written to standard output.</returns>
    public static int Run(Surroundings surroundings, string[] arguments)
    {
        try
        {
            string socket = surroundings.Variable("KCORE_SOCKET") is { Length: > 0 } other ? other : Routes.DefaultSocket;
            var plugin = new NetavarkPlugin(new KcoreClient(new SocketEndpoint(socket), surroundings.Interrupted), new PublishedPorts(surroundings.Run));
            Write(surroundings, plugin.Answer(surroundings, arguments));
            return 0;
        }
        catch (ProblemException failure)
        {
            Write(surroundings, new JsonObject { ["error"] = PluginError.TextOf(failure.Problem) });
            return 1;
        }
    }

    private static void Write(Surroundings surroundings, JsonObject? answer)
    {
        if (answer is not null)
        {
            surroundings.Out.WriteLine(answer.ToJsonString());
            surroundings.Out.Flush();
        }
    }

    private JsonObject? Answer(Surroundings surroundings, string[] arguments)
    {
        if (arguments is ["info"])
        {
            return new JsonObject { ["version"] = ProgramVersion.Current, ["api_version"] = "1.0.0" };
        }

        if (surroundings.Variable(UserNamespaceVariable) == "done")
        {
            throw CommandFailure.Invalid("only containers of root can join networks of Kcore", next: null, "sudo podman starts such a container");
        }

        switch (arguments)
        {
            case ["create"]:
                return Create(Read(surroundings.Input()));
            case ["setup", var netns]:
                return SetUp(netns, new Container(Read(surroundings.Input())));
            case ["teardown", var netns]:
                TearDown(netns, new Container(Read(surroundings.Input())));
                return null;
            default:
                throw CommandFailure.Invalid(
                    "podman calls this program with create, setup, teardown or info", next: null, "see docs/guide/containers.md of Kcore");
        }
    }

    /// <summary>Checks the options of a network of podman, and adds the subnet that its network of Kcore has.</summary>
    private JsonObject Create(JsonObject network)
    {
        Refuse("--internal", network["internal"]?.ToJsonString() == "true", "the network of Kcore determines what its guests reach");
        Refuse("--ipam-driver", TextOf((network["ipam_options"] as JsonObject)?["driver"]) is not null, "Kcore assigns the addresses");
        Refuse("--interface-name", TextOf(network["network_interface"]) is not null, "Kcore names the bridge");
        Refuse("--route", network["routes"] is JsonArray { Count: > 0 }, "the gateway of the network has the routes");
        foreach ((string option, _) in network["options"] as JsonObject ?? [])
        {
            Refuse($"--opt {option}", option is not (NetworkOption or ReuseOption), $"possible: {NetworkOption}=NAME and {ReuseOption}=DURATION");
        }

        _ = ContainerNics.ReuseAfterSeconds(Option(network, ReuseOption));
        NetworkDetail detail = Of(NetworkOf(network));
        if (detail.Type is "routed" or "bridge")
        {
            throw CommandFailure.Invalid(
                $"network '{detail.Name}' is of type {detail.Type}, which podman cannot use", Remedy.ListNetworks,
                "possible types: vxlan and nat");
        }

        foreach (JsonObject subnet in (network["subnets"] as JsonArray ?? []).OfType<JsonObject>())
        {
            string? cidr = TextOf(subnet["subnet"]), gateway = TextOf(subnet["gateway"]);
            Refuse($"--subnet {cidr}", cidr != detail.NetworkCidr, $"network '{detail.Name}' has the subnet {detail.NetworkCidr}");
            Refuse($"--gateway {gateway}", gateway is not null && gateway != detail.GatewayIp, $"network '{detail.Name}' has the gateway {detail.GatewayIp}");
            Refuse("--ip-range", subnet["lease_range"] is not null, "Kcore assigns the addresses");
        }

        // podman shows the subnet, and uses it for no other network. With the driver "none" it does not assign addresses itself.
        network["subnets"] = new JsonArray(new JsonObject { ["subnet"] = detail.NetworkCidr, ["gateway"] = detail.GatewayIp });
        network["ipam_options"] = new JsonObject { ["driver"] = "none" };
        network["dns_enabled"] = false;
        return network;
    }

    private static void Refuse(string option, bool isRefused, string reason)
    {
        if (isRefused)
        {
            throw CommandFailure.Invalid($"{option} cannot be used with the driver kcore: {reason}");
        }
    }

    private JsonObject SetUp(string netns, Container container)
    {
        JsonArray search = SearchDomains.Of(Of(container.Network));
        NicInfo nic = _nics.Attach(
            new AttachNicRequest
            {
                Name = container.Name,
                Network = container.Network,
                Netns = netns,
                Ifname = container.Interface,
                Ip = container.Address,
                Mac = container.Mac,
                ReuseAfterSeconds = container.ReuseAfterSeconds,
                Owner = container.Owner,
            },
            container.Id,
            container.Aliases);
        try
        {
            ports.Open(container.PodmanNetwork, container.Id, netns, container.Interface, nic.Address ?? "", container.Ports);
        }
        catch (ProblemException)
        {
            // The container does not start, and netavark does not call teardown.
            _nics.Detach(container.Owner);
            throw;
        }

        var addresses = new JsonArray(new JsonObject { ["ipnet"] = nic.Address, ["gateway"] = nic.Gateway });
        if (nic.Ipv6Address is not null)
        {
            addresses.Add((JsonNode)new JsonObject { ["ipnet"] = nic.Ipv6Address, ["gateway"] = nic.Ipv6Gateway });
        }

        return new JsonObject
        {
            ["dns_search_domains"] = search,
            ["dns_server_ips"] = new JsonArray(nic.Gateway),
            ["interfaces"] = new JsonObject
            {
                [container.Interface] = new JsonObject
                {
                    ["mac_address"] = nic.Mac,
                    ["subnets"] = addresses,
                },
            },
        };
    }

    private void TearDown(string netns, Container container)
    {
        try
        {
            // First, because another container can get the address as soon as it is released. Nobody else closes the ports.
            ports.Close(container.PodmanNetwork, container.Id, netns, container.Interface, container.Ports);
        }
        finally
        {
            _nics.Detach(container.Owner);
        }
    }

    private NetworkDetail Of(string network) => client.GetNetwork(network).Value;

    /// <summary>Returns the network of Kcore that belongs to a network of podman. By default both have the same name.</summary>
    private static string NetworkOf(JsonNode? network) => Option(network, NetworkOption) ?? Required(network, "name");

    private static string? Option(JsonNode? network, string name) => TextOf(((network as JsonObject)?["options"] as JsonObject)?[name])?.Trim();

    private static string Required(JsonNode? node, string member) =>
        TextOf((node as JsonObject)?[member]) ?? throw CommandFailure.Invalid($"{member} is missing in the input of podman");

    /// <summary>The container of a call of netavark.</summary>
    private sealed class Container(JsonObject input)
    {
        private readonly JsonObject? _options = input["network_options"] as JsonObject;

        public string Id => Required(input, "container_id");

        public string Name => TextOf(input["container_name"]) ?? Id;

        public string Network => NetworkOf(input["network"]);

        public string PodmanNetwork => Required(input["network"], "name");

        public int ReuseAfterSeconds => ContainerNics.ReuseAfterSeconds(Option(input["network"], ReuseOption));

        public string Interface => Required(_options, "interface_name");

        public string? Address => TextsOf(_options?["static_ips"]).FirstOrDefault();

        public string? Mac => TextOf(_options?["static_mac"]);

        public IEnumerable<string> Aliases => TextsOf(_options?["aliases"]);

        /// <summary>Label of the NIC, by which the plugin finds it again.</summary>
        public string Owner => $"podman/{PodmanNetwork}/{Id}/{Interface}";

        /// <summary>One mapping of podman can describe several successive ports, for several protocols.</summary>
        public ImmutableArray<PublishedPort> Ports =>
        [
            .. from mapping in (input["port_mappings"] as JsonArray ?? []).OfType<JsonObject>()
               from protocol in (TextOf(mapping["protocol"]) ?? "tcp").Split(',')
               from offset in Enumerable.Range(0, Math.Clamp(Number(mapping, "range"), 1, ushort.MaxValue))
               select new PublishedPort(
                   TextOf(mapping["host_ip"]) ?? "", Number(mapping, "host_port") + offset, Number(mapping, "container_port") + offset, protocol),
        ];

        private static int Number(JsonObject mapping, string member) =>
            int.TryParse(mapping[member]?.ToJsonString(), NumberStyles.None, CultureInfo.InvariantCulture, out int number) ? number : 0;
    }
}

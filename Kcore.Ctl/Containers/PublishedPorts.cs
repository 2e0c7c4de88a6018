using System.Collections.Immutable;
using System.Text;
using System.Text.Json.Nodes;
using Kcore.Client;
using Kcore.Contracts;

namespace Kcore.Ctl.Containers;

/// <summary>A port of the host that leads to a port of a container.</summary>
/// <param name="HostIp">The address of the host. Empty for all of them.</param>
/// <param name="Protocol"><c>tcp</c>, <c>udp</c> or <c>sctp</c>.</param>
internal sealed record PublishedPort(string HostIp, int HostPort, int ContainerPort, string Protocol);

/// <summary>
/// Opens ports of the host for containers whose runtime leaves this to the network plugin. The standard plugin <c>portmap</c> does the work. It does not
/// need kcored, so a container can always be removed.
/// </summary>
/// <param name="run">Runs a program and returns its exit code.</param>
internal sealed class PublishedPorts(Func<ProgramCall, int> run)
{
    private const string Version = "1.0.0";

    /// <param name="network">The name of the network, as the runtime knows it.</param>
    /// <param name="container">The id of the container.</param>
    /// <param name="netns">The path of its network namespace.</param>
    /// <param name="address">Its address in CIDR notation.</param>
    public void Open(string network, string container, string netns, string ifname, string address, ImmutableArray<PublishedPort> ports) =>
        Call("ADD", network, container, netns, ifname, address, ports);

    public void Close(string network, string container, string netns, string ifname, ImmutableArray<PublishedPort> ports) =>
        Call("DEL", network, container, netns, ifname, address: null, ports);

    private void Call(string command, string network, string container, string netns, string ifname, string? address, ImmutableArray<PublishedPort> ports)
    {
        if (ports.IsEmpty)
        {
            return;
        }

        string path = StandardPlugins.PathOf(null);
        var configuration = new JsonObject
        {
            ["cniVersion"] = Version,
            ["name"] = network,
            ["type"] = "portmap",
            ["runtimeConfig"] = new JsonObject
            {
                ["portMappings"] = new JsonArray([.. ports.Select(p => new JsonObject
                {
                    ["hostIP"] = p.HostIp,
                    ["hostPort"] = p.HostPort,
                    ["containerPort"] = p.ContainerPort,
                    ["protocol"] = p.Protocol,
                })]),
            },
            ["prevResult"] = new JsonObject
            {
                ["cniVersion"] = Version,
                ["ips"] = address is null ? [] : new JsonArray(new JsonObject { ["address"] = address }),
            },
        };
        string program = StandardPlugins.Find("portmap", path, "port forwarding needs");
        using var answer = new MemoryStream();
        int code = run(new ProgramCall(program, [], new MemoryStream(Encoding.UTF8.GetBytes(configuration.ToJsonString())))
        {
            Output = answer,
            Environment = new Dictionary<string, string>(StringComparer.Ordinal)
            {
                ["CNI_COMMAND"] = command,
                ["CNI_CONTAINERID"] = container,
                ["CNI_NETNS"] = netns,

                // Newer versions of the plugins open the namespace, unless this is set. Docker creates it later, and portmap does not need it.
                ["CNI_NETNS_OVERRIDE"] = "true",
                ["CNI_IFNAME"] = ifname,
                ["CNI_PATH"] = path,
            },
        });
        if (code != 0)
        {
            string reason = ErrorIn(answer) ?? $"portmap ended with code {code}";
            throw new CommandFailure(new Problem(ErrorCode.FailedPrecondition, $"ports were not forwarded: {reason}", [], null));
        }
    }

    private static string? ErrorIn(MemoryStream answer)
    {
        try
        {
            answer.Position = 0;
            return PluginInput.TextOf(PluginInput.Read(answer)["msg"]);
        }
        catch (ProblemException)
        {
            return null;
        }
    }
}

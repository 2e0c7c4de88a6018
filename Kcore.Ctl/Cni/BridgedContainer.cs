using System.Text;
using System.Text.Json.Nodes;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Ctl.Containers;

namespace Kcore.Ctl.Cni;

/// <summary>The call of the standard plugin <c>bridge</c> for a container on a routed network.</summary>
internal static class BridgedContainer
{
    /// <summary>The plugin for addresses needs a range for every call, but does not use it to release an address. This one is for documentation (RFC 5737).</summary>
    private const string AnyRange = "192.0.2.0/24";

    /// <summary>
    /// The newest version of the specification that the plugins of Debian 12 accept. Version 1.1.0 only adds fields to results, and commands that <c>bridge</c> is
    /// not called with.
    /// </summary>
    private const string NewestVersion = "1.0.0";

    /// <param name="network">Null if kcored does not answer. The container can then only be removed.</param>
    /// <exception cref="ProblemException">The plugin is not installed.</exception>
    public static ProgramCall Call(CniRequest request, NetworkDetail? network) =>
        new(StandardPlugins.Find("bridge", request.PluginPath, "routed networks need"), [], new MemoryStream(Configure(request, network)))
        {
            // The plugin starts the plugin host-local, which can be in another directory than those of the runtime.
            Environment = new Dictionary<string, string>(StringComparer.Ordinal) { [CniRequest.PathVariable] = request.PluginPath },
        };

    /// <summary>Whether the previous result shows that the container was connected in this way.</summary>
    public static bool IsIn(CniRequest request) =>
        request.PreviousResult?["interfaces"] is JsonArray interfaces
        && interfaces.Any(i => i?["name"] is JsonValue name && name.TryGetValue(out string? text) && text == ContainerBridge.NameOf(request.Network));

    private static byte[] Configure(CniRequest request, NetworkDetail? network)
    {
        string version = request.IsFirstGeneration ? request.Version : NewestVersion;
        string?[] subnets = [network?.NodeSubnet ?? AnyRange, network?.NodeIpv6Subnet];
        var configuration = new JsonObject
        {
            ["cniVersion"] = version,
            ["name"] = request.Name,
            ["type"] = "bridge",
            ["bridge"] = ContainerBridge.NameOf(request.Network),
            ["isGateway"] = true,
            ["isDefaultGateway"] = true,
            ["hairpinMode"] = true,
            ["mtu"] = network?.Mtu ?? 0,
            ["ipam"] = new JsonObject
            {
                ["type"] = "host-local",
                ["ranges"] = new JsonArray([.. subnets.OfType<string>().Select(s => new JsonArray(new JsonObject { ["subnet"] = s }))]),
            },
        };
        foreach (string member in (string[])["runtimeConfig", "args", "dns", "prevResult"])
        {
            if (request.Configuration[member] is { } given)
            {
                configuration[member] = given.DeepClone();
            }
        }

        if (configuration["prevResult"] is JsonObject previous)
        {
            previous["cniVersion"] = version;
        }

        return Encoding.UTF8.GetBytes(configuration.ToJsonString());
    }
}

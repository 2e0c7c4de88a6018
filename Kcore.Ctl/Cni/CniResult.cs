using System.Text.Json.Nodes;
using Kcore.Contracts;
using Kcore.Ctl.Containers;

namespace Kcore.Ctl.Cni;

/// <summary>Writes the answers of the plugin. Pure.</summary>
internal static class CniResult
{
    /// <summary>Describes a NIC, in addition to what earlier plugins of the chain have created.</summary>
    public static JsonObject Of(CniRequest request, NicInfo nic, NetworkDetail? network)
    {
        var result = new JsonObject { ["cniVersion"] = request.Version };
        JsonArray interfaces = Before("interfaces"), ips = Before("ips"), routes = Before("routes");
        int inner = interfaces.Count + 1;
        interfaces.Add((JsonNode)new JsonObject { ["name"] = nic.Device, ["mac"] = "" });
        interfaces.Add((JsonNode)new JsonObject { ["name"] = nic.Ifname, ["mac"] = nic.Mac, ["sandbox"] = request.Namespace });
        var ip = new JsonObject { ["interface"] = inner, ["address"] = nic.Address, ["gateway"] = nic.Gateway };
        if (request.IsFirstGeneration)
        {
            ip["version"] = "4";
        }

        ips.Add((JsonNode)ip);
        routes.Add((JsonNode)new JsonObject { ["dst"] = "0.0.0.0/0", ["gw"] = nic.Gateway });
        if (nic.Ipv6Address is not null)
        {
            var second = new JsonObject { ["interface"] = inner, ["address"] = nic.Ipv6Address, ["gateway"] = nic.Ipv6Gateway };
            if (request.IsFirstGeneration)
            {
                second["version"] = "6";
            }

            ips.Add((JsonNode)second);
            routes.Add((JsonNode)new JsonObject { ["dst"] = "::/0", ["gw"] = nic.Ipv6Gateway });
        }

        (result["interfaces"], result["ips"], result["routes"]) = (interfaces, ips, routes);

        // The settings of the user have priority over the name server of the network.
        result["dns"] = request.Configuration["dns"]?.DeepClone() ?? request.PreviousResult?["dns"]?.DeepClone() ?? new JsonObject
        {
            ["nameservers"] = new JsonArray(nic.Gateway),
            ["domain"] = network?.Domain,
            ["search"] = SearchDomains.Of(network),
        };
        return result;

        JsonArray Before(string member) => request.PreviousResult?[member]?.DeepClone() as JsonArray ?? [];
    }

    public static JsonObject Of(CniError error, string version) =>
        new() { ["cniVersion"] = version, ["code"] = error.Code, ["msg"] = error.Message, ["details"] = error.Details };
}

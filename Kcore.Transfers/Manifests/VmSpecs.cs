using System.Text.Json.Nodes;
using Kcore.Client;
using Kcore.Contracts;

namespace Kcore.Transfers.Manifests;

/// <summary>Reads the specifications of many VMs at once. They stay JSON, because a newer node can send unknown members.</summary>
public sealed class VmSpecs(KcoreClient client)
{
    private Dictionary<string, JsonNode?> Listed => field ??= Read();

    /// <summary>Asks for a VM that the list lacks: it has just moved, or its node did not answer.</summary>
    /// <exception cref="ProblemException">The node of the VM does not answer.</exception>
    public JsonNode? Of(VmSummary vm)
    {
        string name = $"{vm.Name}@{vm.Node}";
        return Listed.TryGetValue(name, out JsonNode? spec) ? spec : ManifestList.Vm(client, name)["spec"];
    }

    private Dictionary<string, JsonNode?> Read()
    {
        Reply<VmSpecReport> reply = client.ListVmSpecs();
        Dictionary<string, JsonNode?> listed = [];
        foreach ((VmSpecInfo vm, JsonNode? json) in reply.Value.Vms.OrEmpty().Zip(JsonNode.Parse(reply.Json)!["vms"] as JsonArray ?? []))
        {
            listed[$"{vm.Name}@{vm.Node}"] = json!["spec"];
        }

        return listed;
    }
}

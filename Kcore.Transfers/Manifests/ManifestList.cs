using System.Collections.Immutable;
using System.Text.Json.Nodes;
using Kcore.Client;
using Kcore.Contracts;

namespace Kcore.Transfers.Manifests;

/// <summary>Reads networks and VMs as a list that <c>kctl apply -f -</c> accepts. Each element has the members of a manifest, followed by those of the summary.</summary>
public static class ManifestList
{
    /// <summary>Members of a request that a manifest expresses in another way: in <c>metadata</c>, and as <c>enableOutboundNat: false</c>.</summary>
    private static readonly ImmutableArray<string> _notInSpec = ["name", "labels", "noOutboundNat"];

    /// <param name="name">Selects one network. Null selects all.</param>
    public static JsonArray Networks(KcoreClient client, string? name = null)
    {
        Reply<ImmutableArray<NetworkSummary>> reply = client.ListNetworks(specs: true);
        _ = reply.Value;
        return
        [
            .. JsonNode.Parse(reply.Json)!.AsArray().Select(n => n!.AsObject())
                .Where(n => name is null || (string?)n["name"] == name)
                .Select(n => (JsonNode)Manifest("Network", n, n["spec"])),
        ];
    }

    /// <summary>Adds the backup schedules to a list.</summary>
    /// <param name="name">Selects one schedule. Null selects all.</param>
    public static void AddBackups(KcoreClient client, JsonArray list, string? name = null) => Add(client.ListSchedules(), "Backup", list, name);

    /// <summary>Adds the groups to a list.</summary>
    /// <param name="name">Selects one group. Null selects all.</param>
    public static void AddGroups(KcoreClient client, JsonArray list, string? name = null) => Add(client.ListGroups(), "Group", list, name);

    private static void Add<T>(Reply<ImmutableArray<T>> reply, string kind, JsonArray list, string? name)
    {
        _ = reply.Value;
        foreach (JsonObject item in JsonNode.Parse(reply.Json)!.AsArray().Select(b => b!.AsObject()).Where(b => name is null || (string?)b["name"] == name))
        {
            list.Add((JsonNode)Manifest(kind, item, item["spec"]));
        }
    }

    /// <summary>Adds VMs to a list.</summary>
    /// <param name="reply">The reply with all VMs, or with some of them.</param>
    /// <param name="warn">Receives a message for each VM whose node does not answer. Its element has no <c>spec</c>.</param>
    public static void AddVms(KcoreClient client, Reply<ImmutableArray<VmSummary>> reply, JsonArray list, Action<string> warn)
    {
        ImmutableArray<VmSummary> vms = reply.Value;
        var specs = new VmSpecs(client);
        foreach ((JsonNode? row, VmSummary vm) in JsonNode.Parse(reply.Json)!.AsArray().Zip(vms))
        {
            list.Add((JsonNode)Manifest("VM", row!.AsObject(), SpecOf(vm)));
        }

        JsonNode? SpecOf(VmSummary vm)
        {
            try
            {
                return specs.Of(vm);
            }
            catch (ProblemException failure)
            {
                warn($"VM '{vm.Name}' has no spec: {failure.Problem.Message}");
                return null;
            }
        }
    }

    /// <summary>Returns the summary of one VM with its manifest.</summary>
    public static JsonObject OneVm(KcoreClient client, string name)
    {
        JsonObject detail = Vm(client, name);
        return Manifest("VM", detail["summary"]!.AsObject(), detail["spec"]);
    }

    internal static JsonObject Vm(KcoreClient client, string name)
    {
        Reply<VmDetail> reply = client.GetVm(name);
        _ = reply.Value;
        return JsonNode.Parse(reply.Json)!.AsObject();
    }

    /// <param name="kind">VM, Network or Backup.</param>
    /// <param name="summary">The object in the JSON of the API, with its name.</param>
    /// <param name="spec">The request that creates the object. Null if it is not known.</param>
    public static JsonObject Manifest(string kind, JsonObject summary, JsonNode? spec)
    {
        var manifest = new JsonObject { ["kind"] = kind, ["metadata"] = new JsonObject { ["name"] = summary["name"]?.DeepClone() } };
        if (spec is JsonObject request)
        {
            if (request["labels"] is { } labels)
            {
                manifest["metadata"]!["labels"] = labels.DeepClone();
            }

            manifest["spec"] = new JsonObject(request.Where(m => !_notInSpec.Contains(m.Key)).Select(Clone));
        }

        foreach (KeyValuePair<string, JsonNode?> member in summary.Where(m => m.Key != "spec").Select(Clone))
        {
            manifest[member.Key] = member.Value;
        }

        return manifest;
    }

    private static KeyValuePair<string, JsonNode?> Clone(KeyValuePair<string, JsonNode?> member) => new(member.Key, member.Value?.DeepClone());
}

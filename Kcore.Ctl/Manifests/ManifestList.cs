using System.Collections.Immutable;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization.Metadata;
using Kcore.Contracts;
using Kcore.Ctl.Client;

namespace Kcore.Ctl.Manifests;

/// <summary>Reads networks and VMs as a list that <c>kctl apply -f -</c> accepts. Each element has the members of a manifest, followed by those of the summary.</summary>
internal static class ManifestList
{
    /// <summary>Members of a request that a manifest expresses in another way: in <c>metadata</c>, and as <c>enableOutboundNat: false</c>.</summary>
    private static readonly ImmutableArray<string> _notInSpec = ["name", "labels", "noOutboundNat"];

    /// <param name="name">Selects one network. Null selects all.</param>
    public static JsonArray Networks(DaemonClient client, string? name = null)
    {
        byte[] body = client.Get(Paths.With(Routes.Networks, "specs", "true"));
        _ = Replies.ReadList(body, Replies.Json.ImmutableArrayNetworkSummary);
        return
        [
            .. JsonNode.Parse(body)!.AsArray().Select(n => n!.AsObject())
                .Where(n => name is null || (string?)n["name"] == name)
                .Select(n => (JsonNode)Manifest("Network", n, n["spec"])),
        ];
    }

    /// <summary>Adds the backup schedules to a list.</summary>
    /// <param name="name">Selects one schedule. Null selects all.</param>
    public static void AddBackups(DaemonClient client, JsonArray list, string? name = null) =>
        Add(client.Get(Routes.Backups), Replies.Json.ImmutableArrayBackupSummary, "Backup", list, name);

    /// <summary>Adds the groups to a list.</summary>
    /// <param name="name">Selects one group. Null selects all.</param>
    public static void AddGroups(DaemonClient client, JsonArray list, string? name = null)
    {
        try
        {
            Add(client.Get(Routes.Groups), Replies.Json.ImmutableArrayGroupSummary, "Group", list, name);
        }
        catch (CommandFailure failure) when (name is null && failure.Problem.Code == ErrorCode.NotFound)
        {
            // An older daemon has no groups.
        }
    }

    private static void Add<T>(byte[] body, JsonTypeInfo<ImmutableArray<T>> type, string kind, JsonArray list, string? name)
        where T : class
    {
        _ = Replies.ReadList(body, type);
        foreach (JsonObject item in JsonNode.Parse(body)!.AsArray().Select(b => b!.AsObject()).Where(b => name is null || (string?)b["name"] == name))
        {
            list.Add((JsonNode)Manifest(kind, item, item["spec"]));
        }
    }

    /// <summary>Adds VMs to a list. Asks for each VM separately, because only its own node knows the request that created it.</summary>
    /// <param name="body">The reply with all VMs, or with some of them.</param>
    /// <param name="warn">Receives a message for each VM whose node does not answer. Its element has no <c>spec</c>.</param>
    public static void AddVms(DaemonClient client, byte[] body, JsonArray list, Action<string> warn)
    {
        ImmutableArray<VmSummary> vms = Replies.ReadList(body, Replies.Json.ImmutableArrayVmSummary);
        foreach ((JsonNode? row, VmSummary vm) in JsonNode.Parse(body)!.AsArray().Zip(vms))
        {
            list.Add((JsonNode)Manifest("VM", row!.AsObject(), SpecOf(vm)));
        }

        JsonNode? SpecOf(VmSummary vm)
        {
            try
            {
                return Vm(client, $"{vm.Name}@{vm.Node}")["spec"];
            }
            catch (CommandFailure failure)
            {
                warn($"VM '{vm.Name}' has no spec: {failure.Problem.Message}");
                return null;
            }
        }
    }

    /// <summary>Returns the summary of one VM with its manifest.</summary>
    public static JsonObject OneVm(DaemonClient client, string name)
    {
        JsonObject detail = Vm(client, name);
        return Manifest("VM", detail["summary"]!.AsObject(), detail["spec"]);
    }

    private static JsonObject Vm(DaemonClient client, string name)
    {
        byte[] body = client.Get(Paths.Vm(name));
        _ = Replies.Read(body, Replies.Json.VmDetail);
        return JsonNode.Parse(body)!.AsObject();
    }

    /// <param name="kind">VM, Network or Backup.</param>
    /// <param name="summary">The object in the JSON of the API, with its name.</param>
    /// <param name="spec">The request that creates the object. Null if it is not known.</param>
    internal static JsonObject Manifest(string kind, JsonObject summary, JsonNode? spec)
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

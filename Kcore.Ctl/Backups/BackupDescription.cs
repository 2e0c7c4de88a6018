using System.Text.Json.Nodes;
using Kcore.Contracts;
using Kcore.Ctl.Client;
using Kcore.Ctl.Manifests;

namespace Kcore.Ctl.Backups;

/// <summary>Everything of a VM that a backup has besides its disks.</summary>
internal static class BackupDescription
{
    /// <summary>A member of the manifest: the content of <see cref="Routes.Tpm"/> in Base64.</summary>
    public const string Tpm = "tpmState";

    /// <summary>
    /// A member of the manifest, which older versions did not write: the file has the groups and schedules of the cluster, if there are any.
    /// </summary>
    public const string Complete = "withGroupsAndSchedules";

    /// <summary>Returns the manifests of the networks of the VM, of all groups and schedules, and that of the VM at the end.</summary>
    public static JsonArray Of(DaemonClient client, string vm)
    {
        JsonObject manifest = ManifestList.OneVm(client, vm);
        VmDetail detail = Replies.Read(client.Get(Paths.Vm(vm)), Replies.Json.VmDetail);
        manifest[BackupFolder.Instance] = detail.InstanceId;
        if (detail.Uuid is { } uuid)
        {
            manifest[BackupFolder.Uuid] = uuid;
        }

        if (Packed(client, Paths.Vm(vm) + Routes.UefiVariables) is { } variables)
        {
            manifest[BackupFolder.UefiVariables] = variables;
        }

        if (Packed(client, Paths.Vm(vm) + Routes.Tpm) is { } tpm)
        {
            manifest[Tpm] = tpm;
        }

        manifest[Complete] = true;
        foreach (JsonNode? nic in manifest["spec"]?["nics"]?.AsArray() ?? [])
        {
            // The VM gets its addresses again, also those that it did not request.
            VmNicInfo? present = detail.Nics.FirstOrDefault(n => n.Network == (string?)nic!["network"]);
            nic!["macAddress"] = present?.Mac;
            nic["ip"] = present is { Address: { } address, Assignment: "static" } ? address.Split('/')[0] : nic["ip"]?.DeepClone();
        }

        JsonArray all = [];
        foreach (string? network in manifest["spec"]?["nics"]?.AsArray().Select(n => (string?)n?["network"]).Where(n => n is not (null or "default")) ?? [])
        {
            // Several nodes can have a network of this name.
            JsonArray named = ManifestList.Networks(client, network);
            all.Add((named.FirstOrDefault(n => (string?)n!["spec"]?["targetNode"] == detail.Summary.Node) ?? named[0])!.DeepClone());
        }

        JsonArray shared = [];
        ManifestList.AddGroups(client, shared);
        ManifestList.AddBackups(client, shared);
        foreach (JsonObject item in shared.OfType<JsonObject>())
        {
            // The present state is left out. That of a schedule has a line for each VM of the cluster.
            all.Add((JsonNode)new JsonObject(
                item.Where(m => m.Key is "kind" or "metadata" or "spec").Select(m => KeyValuePair.Create(m.Key, m.Value?.DeepClone()))));
        }

        all.Add((JsonNode)manifest);
        return all;
    }

    /// <summary>Returns a file of the VM in Base64. Null if the VM has none, or if its node has an older version.</summary>
    private static string? Packed(DaemonClient client, string path)
    {
        try
        {
            return client.Get(path) is { Length: > 0 } content ? Convert.ToBase64String(content) : null;
        }
        catch (CommandFailure failure) when (failure.Problem.Code == ErrorCode.NotFound)
        {
            return null;
        }
    }
}

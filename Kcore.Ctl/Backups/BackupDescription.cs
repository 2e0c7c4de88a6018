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

    /// <summary>Adds the present UEFI variables and TPM to the manifest of a VM. Call this at the moment of the disks, whose key the TPM may have.</summary>
    public static void AddFirmware(DaemonClient client, string vm, JsonNode manifest)
    {
        foreach ((string member, string route) in new[] { (BackupFolder.UefiVariables, Routes.UefiVariables), (Tpm, Routes.Tpm) })
        {
            if (Packed(client, Paths.Vm(vm) + route) is { Length: > 0 } content)
            {
                manifest[member] = Convert.ToBase64String(content);
            }
        }
    }

    /// <summary>Returns a file of a VM or of a snapshot. Empty if there is none, or if the node has an older version.</summary>
    public static byte[] Packed(DaemonClient client, string path)
    {
        try
        {
            return client.Get(path);
        }
        catch (CommandFailure failure) when (failure.Problem.Code == ErrorCode.NotFound)
        {
            return [];
        }
    }
}

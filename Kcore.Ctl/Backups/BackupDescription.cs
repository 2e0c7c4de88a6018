using System.Text.Json.Nodes;
using Kcore.Contracts;
using Kcore.Ctl.Client;
using Kcore.Ctl.Manifests;

namespace Kcore.Ctl.Backups;

/// <summary>Everything of a VM that a backup has besides its disks.</summary>
internal static class BackupDescription
{
    /// <summary>Returns the manifests of the networks of the VM, and that of the VM at the end.</summary>
    public static JsonArray Of(DaemonClient client, string vm)
    {
        JsonObject manifest = ManifestList.OneVm(client, vm);
        VmDetail detail = Replies.Read(client.Get(Paths.Vm(vm)), Replies.Json.VmDetail);
        manifest[BackupFolder.Instance] = detail.InstanceId;
        if (detail.Uuid is { } uuid)
        {
            manifest[BackupFolder.Uuid] = uuid;
        }

        if (UefiVariablesOf(client, vm) is { } variables)
        {
            manifest[BackupFolder.UefiVariables] = variables;
        }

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
            all.Add((JsonNode)ManifestList.Networks(client, network)[0]!.DeepClone());
        }

        all.Add((JsonNode)manifest);
        return all;
    }

    /// <summary>Returns null if the VM has none, or if its node has an older version.</summary>
    private static string? UefiVariablesOf(DaemonClient client, string vm)
    {
        try
        {
            return client.Get(Paths.Vm(vm) + Routes.UefiVariables) is { Length: > 0 } variables ? Convert.ToBase64String(variables) : null;
        }
        catch (CommandFailure failure) when (failure.Problem.Code == ErrorCode.NotFound)
        {
            return null;
        }
    }
}

using System.Collections.Immutable;
using System.Text.Json;
using System.Text.Json.Nodes;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Transfers.Clones;
using Kcore.Transfers.Disks;
using Kcore.Transfers.Formats;
using Kcore.Transfers.Manifests;
using Kcore.Transfers.Store;

namespace Kcore.Transfers.Backups;

/// <summary>Everything that a backup has besides its disks: the VM, and the state of its cluster.</summary>
/// <param name="Manifests">The networks, groups and schedules of the cluster, and the VM at the end.</param>
/// <param name="Disks">The names of the disks to back up, the boot disk first.</param>
/// <param name="DataDisks">The data disks of the VM that the node keeps at one moment.</param>
internal sealed record BackupDescription(JsonArray Manifests, string? Instance, ImmutableArray<string> Disks, ImmutableArray<string> DataDisks)
{
    /// <summary>The name of a disk that <c>kctl restore disk</c> has attached. Further ones have a number after a hyphen.</summary>
    public const string RestoredDisk = "restored";

    /// <summary>The whole disks and the disk controllers of the host that the VM has. A backup lacks their data.</summary>
    public ImmutableArray<DeviceInfo> Omitted { get; private init; } = [];

    /// <summary>The data disks that a user leaves out of backups.</summary>
    public ImmutableArray<string> OmittedDisks { get; private init; } = [];

    public static BackupDescription Of(KcoreClient client, string vm)
    {
        JsonObject manifest = ManifestList.OneVm(client, vm);
        VmDetail detail = client.GetVm(vm).Value;
        manifest[BackupRecord.Keys.Instance] = detail.InstanceId;
        if (detail.Uuid is { } uuid)
        {
            manifest[BackupRecord.Keys.Uuid] = uuid;
        }

        if (detail.Layout is { } layout)
        {
            manifest[BackupRecord.Keys.Layout] = JsonSerializer.Serialize(layout, ApiJson.Default.VmLayout);
        }

        ImmutableArray<string> withoutDhcp = CloneOriginal.WithoutDhcpIn(detail);
        if (!withoutDhcp.IsEmpty)
        {
            manifest[BackupRecord.Keys.WithoutDhcp] = string.Join(',', withoutDhcp);
        }

        manifest[BackupRecord.Keys.HasGroupsAndSchedules] = true;
        manifest[BackupRecord.Keys.ClusterVms] = BackupRecord.TextOf(ClusterVms(client));
        List<VmNicInfo> unused = [.. detail.Nics.OrderBy(n => n.State == "Detaching")];
        foreach (JsonNode? nic in manifest["spec"]?["nics"]?.AsArray() ?? [])
        {
            // The VM gets its addresses again, also those that it did not request.
            VmNicInfo? present = unused.Find(n => n.Network == (string?)nic!["network"]);
            unused.Remove(present!);
            nic!["macAddress"] = present?.Mac;
            nic["ip"] = present is { Address: { } address, Assignment: "static" } ? address.Split('/')[0] : nic["ip"]?.DeepClone();
        }

        JsonArray disks = manifest["spec"]?["disks"]?.AsArray() ?? [];
        ILookup<bool, string?> byOmission = disks.ToLookup(d => (bool?)d!["backup"] == false, d => (string?)d!["name"]);
        ImmutableArray<string> dataDisks = [.. byOmission[false].OfType<string>()];
        string[] borrowed = Borrowed(client, vm, dataDisks);
        disks.RemoveAll(d => borrowed.Contains((string?)d!["name"], StringComparer.Ordinal));

        JsonArray all = [.. Networks(client, detail)];
        JsonArray shared = [];
        ManifestList.AddGroups(client, shared);
        ManifestList.AddBackups(client, shared);
        foreach (JsonNode item in shared.OfType<JsonObject>().Select(WithoutState).Append(manifest))
        {
            all.Add(item);
        }

        return new BackupDescription(all, detail.InstanceId, [NbdClient.BootDisk, .. dataDisks.Except(borrowed, StringComparer.Ordinal)], dataDisks)
        {
            OmittedDisks = [.. byOmission[true].OfType<string>()],
            Omitted = [.. (detail.Devices ?? []).Where(device => device.HasData == true)],
        };
    }

    /// <summary>Returns the VMs of the cluster without the temporary ones of checks.</summary>
    public static ImmutableArray<VmIdentity> ClusterVms(KcoreClient client) =>
        [.. client.ListVms().Value.Where(vm => !IsTemporary(vm.Name)).Select(vm => new VmIdentity(vm.Name, vm.InstanceId))];

    /// <summary>Adds the present UEFI variables and TPM to the manifest of a VM. Call this at the moment of the disks, whose key the TPM may have.</summary>
    public static void AddFirmware(KcoreClient client, string vm, JsonNode manifest)
    {
        Add(BackupRecord.Keys.UefiVariables, VmFromDisk.Optional(() => client.GetUefiVariables(vm)));
        Add(BackupRecord.Keys.Tpm, VmFromDisk.Optional(() => client.GetTpm(vm)));

        void Add(string member, byte[] content)
        {
            if (content.Length > 0)
            {
                manifest[member] = Convert.ToBase64String(content);
            }
        }
    }

    private static bool IsTemporary(string name) => name.StartsWith(BootCheckNames.Prefix, StringComparison.Ordinal);

    /// <summary>Returns the read-only disks that come from a backup. A restore would attach them writable, with the UUIDs of the VM's own disks.</summary>
    public static string[] Borrowed(KcoreClient client, string vm, ImmutableArray<string> dataDisks) =>
        dataDisks.Where(name => name.Split('-')[0] == RestoredDisk).ToArray() is { Length: > 0 } named
            ? [.. client.ListDisks(vm).Value.Disks.OrEmpty().Where(d => d.ReadOnly == true).Select(d => d.Name).Intersect(named, StringComparer.Ordinal)]
            : [];

    /// <summary>Returns all networks. Several nodes can have one of the same name, so those that the VM's node has come first.</summary>
    private static IEnumerable<JsonNode> Networks(KcoreClient client, VmDetail vm)
    {
        IEnumerable<JsonObject> networks = ManifestList.Networks(client).OfType<JsonObject>().Where(n => !IsTemporary((string?)n["name"] ?? ""));
        foreach (JsonNode network in networks.OrderBy(n => (string?)n["spec"]?["targetNode"] is { } node && node != vm.Summary.Node).Select(WithoutState))
        {
            // A prefix that Kcore has chosen depends on the cluster, and guests have addresses of it in their files.
            if (network["spec"] is { } spec && (bool?)spec["ipv6"] == true && spec["ipv6Prefix"] is null)
            {
                spec["ipv6Prefix"] = client.GetNetwork((string)network["metadata"]!["name"]!).Value.Ipv6Cidr;
            }

            yield return network;
        }
    }

    private static JsonNode WithoutState(JsonObject manifest) =>
        new JsonObject(manifest.Where(m => m.Key is "kind" or "metadata" or "spec").Select(m => KeyValuePair.Create(m.Key, m.Value?.DeepClone())));
}

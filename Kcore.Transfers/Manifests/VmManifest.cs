using System.Collections.Immutable;
using System.Text.Json.Nodes;
using Kcore.Contracts;
using Kcore.Transfers.Formats;

namespace Kcore.Transfers.Manifests;

/// <summary>Reads manifests of <c>kind: VM</c>. The fields correspond to the flags of <c>kctl create vm</c>. The daemon validates the values.</summary>
internal static class VmManifest
{
    public static Manifest.Vm Read(string name, ImmutableSortedDictionary<string, string>? labels, Fields spec, string place)
    {
        string? from = spec.Text("from"), renamedFrom = spec.Text("renamedFrom");
        CreateVmRequest request = Request(name, spec) with { Labels = labels };
        return from is not null && request.Disks is not null
            ? throw spec.WrongAt("from", "and disks exclude each other: a clone has the disks of its original")
            : new Manifest.Vm(request) { Place = place, From = from, RenamedFrom = renamedFrom };
    }

    private static CreateVmRequest Request(string name, Fields spec)
    {
        CreateVmRequest request = VmField.Fill(new CreateVmRequest { Name = name }, row => ValueOf(row, spec)) with
        {
            StorageBackend = spec.Text("storageBackend"),
            Nics = spec.Each("nics", Nic),
            Disks = Disks(spec),
            Isos = spec.Each("isos", Disk),
            Devices = spec.Each("devices", Device),
            Hardware = spec.One("hardware", HardwareManifest.Read),
            SshKeys = Keys(spec),
            SshKeysRevision = spec.Number("sshKeysRevision"),
            PasswordHash = spec.Text("passwordHash"),
            UserData = spec.Text("userData", "cloudInitUserData"),
            DesiredState = spec.Text("desiredState"),
            Protect = spec.Flag("protect"),
            CopyOn = spec.Text("copyOn"),
            TargetNode = spec.Text("targetNode"),
            AnyNode = spec.Flag("anyNode"),
        };
        spec.Refuse("dc", "has no meaning: Kcore has nodes, but no data centres", Remedy.ListNodes, "targetNode chooses the node");
        spec.Refuse(
            "password", "would be readable for everybody who has the file", Remedy.Declare("passwordHash:"),
            "openssl passwd -6 prints the hash of a password");
        spec.Refuse(
            "labels", "belongs into metadata", Remedy.Declare("metadata:"), "for example: metadata: {name: web-01, labels: {env: prod}}");
        spec.Instead("memory", "memoryBytes", size => WithUnit(size, 'M'));
        spec.Instead("disk", "storageSizeBytes", size => ByteSize.Read(size, ByteSize.GiB).Bytes is null ? null : WithUnit(size, 'G'));
        spec.Instead("disk", "disks", image => $"[{{image: {image}}}]");
        spec.Instead("image", "disks", image => $"[{{image: {image}}}]");
        spec.Instead("iso", "isos", iso => $"[{{image: {iso}}}]");
        spec.Instead("network", "nics", network => $"[{{network: {network}}}]");
        spec.End();

        // The daemon treats an empty list as a missing one.
        return request is { SshKeys: [], UserData: null }
            ? throw spec.WrongAt("sshKeys", "has no entries", null, "add a key, or remove the field to admit the keys of the node")
            : request;
    }

    /// <summary>Reads the labels, which are the only field of a VM in <c>metadata</c> besides its name.</summary>
    public static ImmutableSortedDictionary<string, string>? Labels(Fields metadata)
    {
        metadata.Refuse("description", "belongs into spec", Remedy.Declare("spec:"), "for example: spec: {description: Web shop}");
        return metadata.Labels("labels");
    }

    private static JsonNode? ValueOf(VmField row, Fields spec) => row.Kind switch
    {
        VmFieldKind.Word => spec.Text(row.Member),
        VmFieldKind.RemovableText => spec.RemovableText(row.Member),
        VmFieldKind.Names => spec.JoinedTexts(row.Member),
        VmFieldKind.Bytes => spec.Size(row.Member),
        _ => spec.Number(row.Member),
    };

    /// <summary>A number without a unit means bytes in a manifest. People who write it for another field mean the unit of the flag.</summary>
    private static string WithUnit(string size, char unit) => size.All(char.IsAsciiDigit) ? $"{size}{unit}" : size;

    private static VmDeviceRequest Device(Fields device) =>
        new(device.Text("id") ?? throw device.Wrong("a device needs an id", Remedy.Run("kctl get devices")))
        {
            Rom = device.Text("rom"),
            IgdOpregion = device.Flag("igdOpregion") == true,
        };

    private static VmNicRequest Nic(Fields nic) => new()
    {
        Network = nic.Text("network"),
        Model = nic.Text("model"),
        MacAddress = nic.Text("macAddress"),
        Ip = nic.Text("ip"),
        AllowSpoofing = nic.Flag("allowSpoofing"),
        Vlans = nic.JoinedTexts("vlans"),
        PciAddress = nic.Text("pciAddress"),
        Link = nic.Text("link"),
    };

    /// <summary>
    /// Reads the disks. Older manifests use <c>imageSha256</c> and <c>imageFormat</c> instead of the fields <c>sha256</c> and <c>format</c> of the disk.
    /// </summary>
    private static ImmutableArray<VmDiskRequest>? Disks(Fields spec)
    {
        ImmutableArray<VmDiskRequest>? disks = spec.Each("disks", Disk);
        string? sha256 = Sha256(spec, "imageSha256"), format = spec.Text("imageFormat");
        if (sha256 is null && format is null)
        {
            return disks;
        }

        if (disks is not [var disk, .. var further])
        {
            throw spec.WrongAt(
                sha256 is null ? "imageFormat" : "imageSha256", "needs one disk that it is about",
                Remedy.Declare("disks: [{image: debian-13}]"));
        }

        return (sha256 is null || disk.Sha256 is null) && (format is null || disk.Format is null)
            ? [disk with { Sha256 = disk.Sha256 ?? sha256, Format = disk.Format ?? format }, .. further]
            : throw spec.WrongAt(sha256 is not null && disk.Sha256 is not null ? "imageSha256" : "imageFormat", "is given twice: the disk says it too");
    }

    private static VmDiskRequest Disk(Fields disk)
    {
        string? image = disk.Text("image");
        long? size = disk.Size("sizeBytes");
        return new VmDiskRequest
        {
            Name = disk.Text("name"),
            SizeBytes = size,
            StorageName = disk.Text("storageName"),
            Backup = disk.Flag("backup"),
            Image =
                image is null ? (size is not null ? null : throw disk.Wrong("a disk needs an image", Remedy.Declare("image: debian-13")))
                : IsPlaceholder(image)
                    ? throw disk.WrongAt(
                        "image", $"is a placeholder: '{image}'", Remedy.Declare("image: debian-13"),
                        "the https address of a disk image needs its sha256, too")
                : image,
            Sha256 = Sha256(disk, "sha256"),
            Format = disk.Text("format"),
        };
    }

    private static string? Sha256(Fields fields, string name) => fields.Text(name) is not { } text ? null
        : IsPlaceholder(text) ? throw fields.WrongAt(
            name, $"is a placeholder: '{text}'", null,
            "it has 64 hexadecimal digits, which the publisher of the image lists", "a name such as debian-13 needs none")
        : text;

    /// <summary>Detects what examples contain instead of a value. A path can have any characters.</summary>
    private static bool IsPlaceholder(string text) => !text.StartsWith('/')
        && (text.Contains("...", StringComparison.Ordinal) || text.Contains('…', StringComparison.Ordinal) || (text.StartsWith('<') && text.EndsWith('>')));

    private static ImmutableArray<string>? Keys(Fields spec) => spec.Restriction("sshKeys") is { } keys
        ? [.. keys.SelectMany(key => SshPublicKey.ReadAll(spec.Place("sshKeys"), key))]
        : null;
}

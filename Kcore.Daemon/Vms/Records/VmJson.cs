using System.Buffers;
using System.Globalization;
using System.Net;
using System.Net.NetworkInformation;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using Kcore.Contracts;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Validation;
using Kcore.Gossip;

namespace Kcore.Daemon.Vms.Records;

/// <summary>Encodes records of VMs as JSON, for the state database and for transfers to other nodes.</summary>
internal static class VmJson
{
    /// <summary>Every record has these members. All others are omitted while they have their default.</summary>
    private static readonly string[] Always =
    [
        "Id", "Name", "Cpus", "MemoryBytes", "DiskBytes", "Hypervisor", "Image", "Nics", "SshKeys", "UserData", "Restart", "IsWanted",
        "Phase", "KeepDisk", "CreatedAt", "Starts", "Move", "IsRestarting", "InstanceId", "StopSeconds", "Machine", "Firmware",
        "DrainedFrom", "Continued", "RollbackSnapshot", "Protection", "Disks", "HasPorts", "Os", "Isos", "BootsFromIso",
    ];

    private static readonly (JsonPropertyInfo Member, bool IsAlways)[] Members =
    [
        .. VmRowContext.Default.Row.Properties.Concat(VmRowContext.Default.VmSpec.Properties)
            .Select(member => (member, Always.Contains(member.Name, StringComparer.Ordinal))),
    ];

    public static byte[] WriteSpec(VmSpec spec) => JsonSerializer.SerializeToUtf8Bytes(spec, VmRowContext.Default.VmSpec);

    /// <summary>Writes the record and its settings as one flat object, which released nodes can read.</summary>
    public static byte[] Write(VmRecord vm)
    {
        Row row = RowOf(vm);
        var bytes = new ArrayBufferWriter<byte>();
        using var json = new Utf8JsonWriter(bytes);
        json.WriteStartObject();
        foreach ((JsonPropertyInfo member, bool isAlways) in Members)
        {
            object? value = member.Get!(member.DeclaringType == typeof(Row) ? row : vm.Spec);
            bool isDefault = value is null || (value is false or 0 && Nullable.GetUnderlyingType(member.PropertyType) is null);
            if (isAlways || !isDefault)
            {
                json.WritePropertyName(member.Name);
                JsonSerializer.Serialize(json, value, member.PropertyType, VmRowContext.Default);
            }
        }

        json.WriteEndObject();
        json.Flush();
        return bytes.WrittenSpan.ToArray();
    }

    private static Row RowOf(VmRecord r) =>
        new(
            r.Id.ToString("x32", CultureInfo.InvariantCulture), r.Name, r.DiskBytes, (int)r.Hypervisor,
            RowOf(r.Image),
            [.. r.Nics.Select(n => new NicRow(
                n.Network, n.Mac?.ToString(), n.Address?.ToString(), n.Port, (int)n.Stage, n.AllowSpoofing, n.Model, n.PciAddress, n.Vlans.Text,
                n.Number, n.IsLinkDown))],
            r.IsWanted, (int)r.Phase, r.KeepDisk, r.CreatedAt, r.Starts,
            r.Move is { } m ? new MoveRow(m.Attempt.ToString("x32", CultureInfo.InvariantCulture), m.Peer.ToString(), (int)m.Stage, m.IsLive,
                m.Decision?.ToString(), m.DrainedFrom?.ToString(), m.Guest, m.IsReceived, m.IsShutDown, m.HasTpm, m.History, m.Limits,
                m.Storage, m.Stamps) : null,
            r.IsRestarting, r.InstanceId, r.StopSeconds, r.Machine, (int?)r.Firmware, r.DrainedFrom?.ToString(), r.Continued, r.RollbackSnapshot,
            r.Protection is not { } p ? null : new ProtectionRow(
                p.Peer?.ToString(), p.Copy.ToString("x32", CultureInfo.InvariantCulture), p.IsChosen, p.IsDegraded, p.FlushedSinceBoot,
                p.Next?.ToString(), p.Losses),
            r.Disks.IsEmpty ? null : [.. r.Disks], r.HasPorts,
            (int?)r.Os, r.Isos.IsEmpty ? null : [.. r.Isos.Select(RowOf)], r.BootsFromIso, r.IsFirmwareRequested, r.Predecessor?.ToString(),
            r.Identity, r.NewName, r.Hardware, r.Devices.IsEmpty ? null : [.. r.Devices], r.IsTunedForWindows,
            r.Storage, r.MissingStorage, r.Relocation, r.IsTunedForLinux, r.Twin);

    /// <summary>Returns null if the data is damaged or has a format that this version does not know.</summary>
    public static VmRecord? Read(ReadOnlySpan<byte> json)
    {
        try
        {
            if (JsonSerializer.Deserialize(json, VmRowContext.Default.Row) is not { } row)
            {
                return null;
            }

            return new VmRecord
            {
                Id = UInt128.Parse(row.Id, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture),
                Name = row.Name,
                NewName = row.NewName,
                Spec = JsonSerializer.Deserialize(json, VmRowContext.Default.VmSpec)!,
                DiskBytes = row.DiskBytes,
                Storage = row.Storage,
                MissingStorage = row.MissingStorage,
                Relocation = row.Relocation,
                Hypervisor = (HypervisorKind)row.Hypervisor,
                Image = ImageOf(row.Image),
                Nics =
                [
                    .. row.Nics.Select(n => new VmNic(n.Network, n.Mac is null ? null : PhysicalAddress.Parse(n.Mac), n.Address is null ? null : IPAddress.Parse(n.Address))
                    {
                        Port = n.Port,
                        Stage = (VmNicStage)n.Stage,
                        AllowSpoofing = n.AllowSpoofing,
                        Vlans = VlanList.Read(n.Vlans).List,
                        Model = n.Model,
                        PciAddress = n.PciAddress,
                        Number = n.Number,
                        IsLinkDown = n.IsLinkDown,
                    }),
                ],
                Disks = [.. row.Disks ?? []],
                Devices = [.. row.Devices ?? []],
                HasPorts = row.HasPorts,
                IsWanted = row.IsWanted,
                IsRestarting = row.IsRestarting,
                Phase = (VmPhase)row.Phase,
                KeepDisk = row.KeepDisk,
                CreatedAt = row.CreatedAt,
                InstanceId = row.InstanceId,
                StopSeconds = row.StopSeconds,
                Machine = row.Machine,
                Identity = row.Identity,
                Hardware = row.Hardware,
                Firmware = (VmFirmware?)row.Firmware,
                IsFirmwareRequested = row.IsFirmwareRequested,
                IsTunedForWindows = row.IsTunedForWindows,
                IsTunedForLinux = row.IsTunedForLinux,
                Starts = row.Starts,
                Twin = row.Twin,
                Os = (GuestSystem?)row.Os,
                Isos = [.. (row.Isos ?? []).Select(ImageOf)],
                BootsFromIso = row.BootsFromIso,
                Continued = row.Continued,
                RollbackSnapshot = row.RollbackSnapshot,
                DrainedFrom = NodeOf(row.DrainedFrom),
                Predecessor = NodeOf(row.Predecessor),
                Protection = row.Protection is { } protection
                    ? new VmProtection(NodeOf(protection.Peer), UInt128.Parse(protection.Copy, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture))
                    {
                        IsChosen = protection.IsChosen,
                        Next = NodeOf(protection.Next),
                        Losses = protection.Losses,
                        IsDegraded = protection.IsDegraded,
                        FlushedSinceBoot = protection.FlushedSinceBoot,
                    }
                    : null,
                Move = row.Move is { } move && NodeId.TryParse(move.Peer, out NodeId peer)
                    ? new VmMove(UInt128.Parse(move.Attempt, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture), peer, (MoveStage)move.Stage)
                    {
                        IsLive = move.IsLive,
                        Decision = move.Decision is null ? null : new MoveId(UInt128.Parse(move.Decision, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture)),
                        DrainedFrom = NodeOf(move.DrainedFrom),
                        Guest = move.Guest,
                        IsReceived = move.IsReceived,
                        IsShutDown = move.IsShutDown,
                        HasTpm = move.HasTpm,
                        History = move.History,
                        Limits = move.Limits,
                        Storage = move.Storage,
                        Stamps = move.Stamps,
                    }
                    : null,
            };
        }
        catch (Exception e) when (e is JsonException or FormatException or OverflowException)
        {
            return null;
        }
    }

    /// <summary>Returns a record with which the user sees and can delete a VM that <see cref="Read"/> cannot read. Null if its name cannot be read either.</summary>
    public static VmRecord? ReadName(UInt128 id, ReadOnlySpan<byte> json) => NameIn(json) is not { } name || !ObjectName.IsValid(name) ? null : new VmRecord
    {
        Id = id,
        Name = name,
        Spec = new VmSpec { Cpus = 0, MemoryBytes = 0, SshKeys = [] },
        Hypervisor = HypervisorKind.QemuKvm,
        Image = new VmImage("unknown", null, null),
        Nics = [],
        IsWanted = false,
        Phase = VmPhase.Unreadable,
        CreatedAt = DateTimeOffset.UnixEpoch,
    };

    private static ImageRow RowOf(VmImage image) =>
        new(image.Asked, image.Format, image.Caller?.UserId, image.Caller?.GroupId, image.Sha256, image.Source, image.Sha512);

    private static VmImage ImageOf(ImageRow row) =>
        new(row.Asked, row.Format, row.UserId is { } user ? new PathCaller(user, row.GroupId ?? user) : null, row.Sha256, row.Source)
        {
            Sha512 = row.Sha512,
        };

    private static NodeId? NodeOf(string? id) => NodeId.TryParse(id, out NodeId node) ? node : null;

    private static string? NameIn(ReadOnlySpan<byte> json)
    {
        try
        {
            var reader = new Utf8JsonReader(json);
            while (reader.Read())
            {
                if (reader.CurrentDepth == 1 && reader.TokenType == JsonTokenType.PropertyName && reader.ValueTextEquals(nameof(Row.Name)))
                {
                    return reader.Read() && reader.TokenType == JsonTokenType.String ? reader.GetString() : null;
                }
            }
        }
        catch (Exception e) when (e is JsonException or InvalidOperationException)
        {
            // The record is damaged before the name.
        }

        return null;
    }

    internal sealed record Row(
        string Id, string Name, long? DiskBytes, int Hypervisor, ImageRow Image, NicRow[] Nics,
        bool IsWanted, int Phase, bool KeepDisk, DateTimeOffset CreatedAt, int Starts = 0, MoveRow? Move = null,
        bool IsRestarting = false, string? InstanceId = null, int? StopSeconds = null, string? Machine = null, int? Firmware = null, string? DrainedFrom = null, ContinuedGuest? Continued = null,
        string? RollbackSnapshot = null, ProtectionRow? Protection = null, VmDisk[]? Disks = null, bool HasPorts = false,
        int? Os = null, ImageRow[]? Isos = null, bool BootsFromIso = false, bool IsFirmwareRequested = false, string? Predecessor = null,
        MachineIdentity? Identity = null, string? NewName = null, VmHardware? Hardware = null, VmDevice[]? Devices = null,
        bool IsTunedForWindows = false, string? Storage = null, string? MissingStorage = null, Relocation? Relocation = null,
        bool IsTunedForLinux = false, LanTwin? Twin = null);

    internal sealed record ImageRow(
        string Asked, string? Format, uint? UserId, uint? GroupId, string? Sha256, string? Source,
        [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)] string? Sha512 = null);

    internal sealed record MoveRow(
        string Attempt, string Peer, int Stage, bool IsLive = false, string? Decision = null, string? DrainedFrom = null, LiveGuest? Guest = null, bool IsReceived = false, bool IsShutDown = false,
        [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)] bool HasTpm = false,
        [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)] DiskHistory? History = null,
        [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)] MoveLimits? Limits = null,
        [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)] string? Storage = null,
        [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)] SortedDictionary<string, string>? Stamps = null);

    internal sealed record ProtectionRow(
        string? Peer, string Copy, bool IsChosen, [property: JsonPropertyName("IsAlone")] bool IsDegraded, string? FlushedSinceBoot,
        [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] string? Next = null,
        [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] string? Losses = null);

    internal sealed record NicRow(
        string Network, string? Mac, string? Address, int? Port = null, int Stage = 0,
        [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)] bool AllowSpoofing = false,
        [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)] string? Model = null,
        [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)] string? PciAddress = null,
        [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)] string? Vlans = null,
        [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)] int Number = 0,
        [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)] bool? IsLinkDown = null);
}

[JsonSourceGenerationOptions(RespectNullableAnnotations = true, RespectRequiredConstructorParameters = true)]
[JsonSerializable(typeof(VmJson.Row))]
[JsonSerializable(typeof(VmSpec))]
internal sealed partial class VmRowContext : JsonSerializerContext;

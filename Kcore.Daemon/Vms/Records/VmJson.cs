using System.Globalization;
using System.Net;
using System.Net.NetworkInformation;
using System.Text.Json;
using System.Text.Json.Serialization;
using Kcore.Contracts;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Validation;
using Kcore.Gossip;

namespace Kcore.Daemon.Vms.Records;

/// <summary>Encodes records of VMs as JSON, for the state database and for transfers to other nodes.</summary>
internal static class VmJson
{
    public static byte[] Write(VmRecord r) => JsonSerializer.SerializeToUtf8Bytes(
        new Row(
            r.Id.ToString("x32", CultureInfo.InvariantCulture), r.Name, r.Cpus, r.MemoryBytes, r.DiskBytes, (int)r.Hypervisor,
            RowOf(r.Image),
            [.. r.Nics.Select(n => new NicRow(
                n.Network, n.Mac?.ToString(), n.Address?.ToString(), n.Port, (int)n.Stage, n.AllowSpoofing, n.Model, n.PciAddress, n.Vlans.Text,
                n.Number, n.IsLinkDown))],
            [.. r.SshKeys], r.UserData, (int)r.Restart, r.IsWanted, (int)r.Phase, r.KeepDisk, r.CreatedAt, r.Starts,
            r.Move is { } m ? new MoveRow(m.Attempt.ToString("x32", CultureInfo.InvariantCulture), m.Peer.ToString(), (int)m.Stage, m.IsLive,
                m.Decision?.ToString(), m.DrainedFrom?.ToString(), m.Guest, m.IsReceived, m.IsShutDown, m.HasTpm, m.History, m.Limits) : null,
            r.IsRestarting, r.InstanceId, r.StopSeconds, r.Machine, (int?)r.Firmware, r.DrainedFrom?.ToString(), r.Continued, r.RollbackSnapshot,
            r.Protection is { } p ? new ProtectionRow(p.Peer?.ToString(), p.Copy.ToString("x32", CultureInfo.InvariantCulture), p.IsChosen, p.IsAlone, p.FlushedSinceBoot) : null,
            r.Disks.IsEmpty ? null : [.. r.Disks], r.HasPorts,
            (int?)r.Os, r.Isos.IsEmpty ? null : [.. r.Isos.Select(RowOf)], r.BootsFromIso, r.IsFirmwareRequested, r.Predecessor?.ToString(),
            r.Identity, r.Description, r.Labels, r.SshKeysRevision, r.PasswordHash, r.NewName, r.Hardware, r.Processor, r.After,
            r.Devices.IsEmpty ? null : [.. r.Devices]),
        VmRowContext.Default.Row);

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
                Cpus = row.Cpus,
                Processor = row.Processor,
                After = row.After,
                MemoryBytes = row.MemoryBytes,
                DiskBytes = row.DiskBytes,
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
                SshKeys = [.. row.SshKeys],
                SshKeysRevision = row.SshKeysRevision,
                PasswordHash = row.PasswordHash,
                UserData = row.UserData,
                Description = row.Description,
                Labels = row.Labels,
                Restart = (VmRestart)row.Restart,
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
                Starts = row.Starts,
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
                        IsAlone = protection.IsAlone,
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
        Cpus = 0,
        MemoryBytes = 0,
        Hypervisor = HypervisorKind.QemuKvm,
        Image = new VmImage("unknown", null, null),
        Nics = [],
        SshKeys = [],
        IsWanted = false,
        Phase = VmPhase.Unreadable,
        CreatedAt = DateTimeOffset.UnixEpoch,
    };

    private static ImageRow RowOf(VmImage image) => new(image.Asked, image.Format, image.Caller?.UserId, image.Caller?.GroupId, image.Sha256, image.Source);

    private static VmImage ImageOf(ImageRow row) =>
        new(row.Asked, row.Format, row.UserId is { } user ? new PathCaller(user, row.GroupId ?? user) : null, row.Sha256, row.Source);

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
        string Id, string Name, int Cpus, long MemoryBytes, long? DiskBytes, int Hypervisor, ImageRow Image, NicRow[] Nics, string[] SshKeys,
        string? UserData, int Restart, bool IsWanted, int Phase, bool KeepDisk, DateTimeOffset CreatedAt, int Starts = 0, MoveRow? Move = null,
        bool IsRestarting = false, string? InstanceId = null, int? StopSeconds = null, string? Machine = null, int? Firmware = null, string? DrainedFrom = null, ContinuedGuest? Continued = null,
        string? RollbackSnapshot = null, ProtectionRow? Protection = null, VmDisk[]? Disks = null, bool HasPorts = false,
        int? Os = null, ImageRow[]? Isos = null, bool BootsFromIso = false,
        [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)] bool IsFirmwareRequested = false,
        [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)] string? Predecessor = null,
        [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)] MachineIdentity? Identity = null,
        [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)] string? Description = null,
        [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)] string? Labels = null,
        [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)] int SshKeysRevision = 0,
        [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)] string? PasswordHash = null,
        [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)] string? NewName = null,
        [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)] VmHardware? Hardware = null,
        [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)] VmProcessor? Processor = null,
        [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)] StartOrder? After = null,
        [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)] VmDevice[]? Devices = null);

    internal sealed record ImageRow(string Asked, string? Format, uint? UserId, uint? GroupId, string? Sha256, string? Source);

    internal sealed record MoveRow(
        string Attempt, string Peer, int Stage, bool IsLive = false, string? Decision = null, string? DrainedFrom = null, LiveGuest? Guest = null, bool IsReceived = false, bool IsShutDown = false,
        [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)] bool HasTpm = false,
        [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)] DiskHistory? History = null,
        [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)] MoveLimits? Limits = null);

    internal sealed record ProtectionRow(string? Peer, string Copy, bool IsChosen, bool IsAlone, string? FlushedSinceBoot);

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
internal sealed partial class VmRowContext : JsonSerializerContext;

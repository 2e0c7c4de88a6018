using System.Globalization;
using System.Net;
using System.Net.NetworkInformation;
using System.Text.Json;
using System.Text.Json.Serialization;
using Kcore.Contracts;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Groups;
using Kcore.Daemon.Catalog.View;
using Kcore.Gossip;

namespace Kcore.Daemon.Attachments;

/// <summary>What a NIC of this node waits for, or has. The stored fields of the record determine the state.</summary>
internal enum NicState
{
    /// <summary>The network exists on this node only, so this node assigns the address without the log.</summary>
    Local,

    /// <summary>The log has not assigned an address yet.</summary>
    Waiting,

    /// <summary>The log has assigned the address.</summary>
    Leased,

    /// <summary>The address is from the emergency reserve, and the log does not know yet that it is in use.</summary>
    Reserved,

    /// <summary>The device exists for a move. Another node still owns the NIC.</summary>
    Arriving,

    /// <summary>The user has detached the NIC. Its address must be released before the record is deleted.</summary>
    Releasing,
}

/// <summary>
/// A NIC that was attached on this node. The record exists from the first request until the address is released. It is stored before an address is requested. A
/// repeated request therefore has the same attachment id and gets the same address.
/// </summary>
internal sealed record AttachmentRecord
{
    public required AttachmentId Id { get; init; }

    public required NetworkUid Network { get; init; }

    public required string NetworkName { get; init; }

    public required string Name { get; init; }

    public required PhysicalAddress Mac { get; init; }

    /// <summary>The device on the host side.</summary>
    public required string Device { get; init; }

    /// <summary>The number of queues with which a VM of Kcore opens the TAP device. Only this node knows it.</summary>
    public int Queues { get; init; } = 1;

    /// <summary>The id of the user who was named for the TAP device. Only this node knows it.</summary>
    public uint? TapOwner { get; init; }

    /// <summary>Absolute path; null for a TAP.</summary>
    public string? Netns { get; init; }

    /// <summary>See <see cref="GuestNamespace.Identify"/>.</summary>
    public string? NetnsIdentity { get; init; }

    public string? Ifname { get; init; }

    /// <summary>
    /// For a device that another program made: distinguishes it from later devices with the same name (<see cref="GuestPort.IdentityOf"/>). Null for a device of
    /// Kcore.
    /// </summary>
    public string? Port { get; init; }

    /// <summary>The address that the user requested.</summary>
    public IPAddress? Wanted { get; init; }

    /// <summary>The assigned address; null until there is one.</summary>
    public IPAddress? Address { get; init; }

    /// <summary>The address that the guest of a VM gets at its next start. No other NIC may get it.</summary>
    public IPAddress? NextAddress { get; init; }

    /// <summary>The log may not have the present <see cref="Address"/> and <see cref="NextAddress"/> yet.</summary>
    public bool IsLeaseStale { get; init; }

    /// <summary>
    /// The log index at which this node got the address for its emergency reserve. Null as soon as the log has registered the address as a lease, and for all
    /// other addresses.
    /// </summary>
    public ulong? Grant { get; init; }

    /// <summary>The attachment that waited for an address in vain, before this one replaced it with an address of the emergency reserve.</summary>
    public AttachmentId? Instead { get; init; }

    /// <summary>The user has detached the NIC. The data plane removes the device. <c>LeaseLoop</c> releases the address and then deletes the record.</summary>
    public bool Releasing { get; init; }

    /// <summary>
    /// Set for a short-lived guest, such as a container. After it has ended, its address rests for this time and is then available for others. Until then, a guest
    /// with the same name gets it again.
    /// </summary>
    public TimeSpan? Rest { get; init; }

    /// <summary>The rest after a release is over. The address can no longer return to this NIC.</summary>
    public bool HasRested { get; init; }

    /// <summary>A label that identifies the guest for the program that attached the NIC.</summary>
    public string? Owner { get; init; }

    /// <summary>Further names of the guest in the DNS, separated by spaces.</summary>
    public string? Aliases { get; init; }

    /// <summary>The address stays reserved for this NIC after the release.</summary>
    public bool Keep { get; init; }

    /// <summary>The network exists on this node only, so this node assigns the address without the log.</summary>
    public bool Local { get; init; }

    /// <summary>The user allows the guest to send packets with other source addresses than its own.</summary>
    public bool AllowSpoofing { get; init; }

    /// <summary>The VLANs whose tagged frames the guest may send and receive, on a bridge network of all nodes.</summary>
    public VlanList Vlans { get; init; }

    /// <inheritdoc cref="NicFact.InheritedGroups"/>
    public ValueList<string> InheritedGroups { get; init; } = [];

    public GroupedNic Grouped => new(Name) { Inherited = InheritedGroups };

    /// <summary>
    /// The first address of the IPv6 prefix that the network had when the guest was configured. Null without IPv6. Kcore can configure a namespace at any time, so
    /// there it has no effect.
    /// </summary>
    public IPAddress? Prefix6 { get; init; }

    /// <summary>
    /// This node has seen the guest use its IPv6 address of <see cref="Prefix6"/>. Kcore configures namespaces itself, so there it has no effect.
    /// </summary>
    public bool UsesIpv6 { get; init; }

    /// <summary>Stored, because a guest may stay silent for days after a restart of the daemon.</summary>
    public LearntAddresses Learnt { get; init; }

    /// <summary>
    /// The move for which this node has already created the device, while the NIC still belongs to another node. Null for a NIC of this node.
    /// </summary>
    public MoveId? PreparedFor { get; init; }

    /// <summary>The log index at which the NIC was handed over to this node; 0 for a NIC that was attached here.</summary>
    public ulong Since { get; init; }

    /// <summary>The guest has ended, and its address is not available for others yet.</summary>
    public bool IsResting => this is { Releasing: true, Rest: not null, HasRested: false, Keep: false };

    public string Key => Id.ToString();

    /// <summary>True if the guest has the address that follows from this IPv6 prefix. Containers of Docker get only IPv4 addresses.</summary>
    public bool HasAddressIn(IPNetwork? prefix) =>
        prefix is { } now && (Netns is not null || (now.BaseAddress.Equals(Prefix6) && this is not { Port: not null, Rest: not null }));

    /// <summary>True if the guest is known to use this address, so that its name can lead there. Other guests may have configured IPv4 only.</summary>
    public bool UsesAddressIn(IPNetwork? prefix) => HasAddressIn(prefix) && (Netns is not null || UsesIpv6);

    public NicState State => this switch
    {
        { Releasing: true } => NicState.Releasing,
        { PreparedFor: not null } => NicState.Arriving,
        { Local: true } => NicState.Local,
        { Address: null } => NicState.Waiting,
        { Grant: not null } => NicState.Reserved,
        _ => NicState.Leased,
    };

    /// <summary>
    /// True if this node owns the NIC or expects it. False as soon as the NIC was handed over to another node, even if this node has not processed that yet.
    /// </summary>
    public bool IsHere(CatalogView view, NodeId self) => view.Moves.IsEmpty || PreparedFor is not null || !HasLeft(view, self);

    /// <summary>True while another node still owns the NIC. False as soon as it was handed over to this node.</summary>
    public bool IsArriving(CatalogView view, NodeId self) => PreparedFor is { } move && !IsHandedOver(move, view) && view.Leases.GetValueOrDefault(Id)?.Node != self;

    /// <summary>True if the move has handed the NIC over from this node to another one. False if the NIC returned by a later move.</summary>
    public bool HasLeft(MoveFact move, NodeId self) =>
        move.Nic.Attachment == Id && move.Nic.From == self && PreparedFor is null && move.HandedOver > Since;

    // The callers ask for each of thousands of NICs. Separate methods avoid that each question creates an object for the lambda.
    private bool HasLeft(CatalogView view, NodeId self) => view.Moves.Any(m => HasLeft(m, self));

    private static bool IsHandedOver(MoveId move, CatalogView view) => view.Moves.Any(m => m.Move == move && !m.IsPending);
}

/// <summary>Converts records to and from the JSON in the state database.</summary>
internal static class AttachmentJson
{
    public static byte[] Write(AttachmentRecord r) => JsonSerializer.SerializeToUtf8Bytes(
        new Row(
            r.Id.ToString(), r.Network.ToString(), r.NetworkName, r.Name, r.Mac.ToString(), r.Device, r.Netns, r.Ifname,
            r.Wanted?.ToString(), r.Address?.ToString(), r.Releasing, r.Local, r.AllowSpoofing,
            r.Grant, r.Instead is { } instead ? instead.ToString() : null,
            r.PreparedFor is { } move ? move.ToString() : null, r.Since, r.NetnsIdentity, r.Keep, r.Port,
            r.Rest is { } rest ? (int)rest.TotalSeconds : null, r.HasRested, r.Owner, r.Prefix6?.ToString(), r.Aliases, r.UsesIpv6, r.Queues,
            r.Vlans.Text, r.Learnt.V4?.ToString(), r.Learnt.V6?.ToString(), r.Learnt.IsDefended, r.NextAddress?.ToString(), r.IsLeaseStale,
            r.TapOwner, GroupList.Write(r.InheritedGroups), r.Learnt.IsLeased),
        RowContext.Default.Row);

    /// <summary>Returns null if the row is damaged.</summary>
    public static AttachmentRecord? Read(byte[] json)
    {
        try
        {
            if (JsonSerializer.Deserialize(json, RowContext.Default.Row) is not { } row)
            {
                return null;
            }

            return new AttachmentRecord
            {
                Id = AttachmentId.Parse(row.Id),
                Network = new NetworkUid(UInt128.Parse(row.Network, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture)),
                NetworkName = row.NetworkName,
                Name = row.Name,
                Mac = PhysicalAddress.Parse(row.Mac),
                Device = row.Device,
                Netns = row.Netns,
                NetnsIdentity = row.NetnsIdentity,
                Ifname = row.Ifname,
                Wanted = AddressIn(row.Wanted),
                Address = AddressIn(row.Address),
                NextAddress = AddressIn(row.NextAddress),
                IsLeaseStale = row.IsLeaseStale,
                Releasing = row.Releasing,
                Local = row.Local,
                AllowSpoofing = row.AllowSpoofing,
                Grant = row.Grant,
                Instead = row.Instead is null ? null : AttachmentId.Parse(row.Instead),
                PreparedFor = row.PreparedFor is null ? null : new MoveId(UInt128.Parse(row.PreparedFor, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture)),
                Since = row.Since,
                Keep = row.Keep,
                Port = row.Port,
                Rest = row.RestSeconds is { } rest ? TimeSpan.FromSeconds(rest) : null,
                HasRested = row.HasRested,
                Owner = row.Owner,
                Prefix6 = AddressIn(row.Prefix6),
                Aliases = row.Aliases,
                UsesIpv6 = row.UsesIpv6,
                Queues = row.Queues,
                TapOwner = row.TapOwner,
                Vlans = VlanList.Read(row.Vlans).List,
                InheritedGroups = [.. GroupList.Read(row.InheritedGroups)],
                Learnt = new(AddressIn(row.Learnt), AddressIn(row.Learnt6), row.IsDefended, row.IsLearntLeased),
            };
        }
        catch (Exception e) when (e is JsonException or FormatException or OverflowException)
        {
            return null;
        }
    }

    private static IPAddress? AddressIn(string? text) => text is null ? null : IPAddress.Parse(text);

    internal sealed record Row(
        string Id, string Network, string NetworkName, string Name, string Mac, string Device, string? Netns, string? Ifname,
        string? Wanted, string? Address, bool Releasing, bool Local = false, bool AllowSpoofing = false,
        ulong? Grant = null, string? Instead = null, string? PreparedFor = null, ulong Since = 0, string? NetnsIdentity = null,
        bool Keep = false, string? Port = null, int? RestSeconds = null, bool HasRested = false, string? Owner = null, string? Prefix6 = null, string? Aliases = null,
        bool UsesIpv6 = false, int Queues = 1,
        [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)] string? Vlans = null,
        [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)] string? Learnt = null,
        [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)] string? Learnt6 = null,
        [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)] bool IsDefended = false,
        [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)] string? NextAddress = null,
        [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)] bool IsLeaseStale = false,
        [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)] uint? TapOwner = null,
        [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)] string? InheritedGroups = null,
        [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)] bool IsLearntLeased = false);
}

[JsonSourceGenerationOptions(RespectNullableAnnotations = true, RespectRequiredConstructorParameters = true)]
[JsonSerializable(typeof(AttachmentJson.Row))]
internal sealed partial class RowContext : JsonSerializerContext;

using System.Collections.Immutable;
using System.Globalization;
using System.Net;
using System.Net.NetworkInformation;
using System.Text;
using Kcore.Contracts;
using Kcore.Daemon.Catalog.Naming;
using Kcore.Daemon.Programs;

namespace Kcore.Daemon.Catalog.Validation;

/// <summary>A validated <see cref="AttachNicRequest"/>.</summary>
/// <param name="Netns">Absolute path of the network namespace; null for a TAP.</param>
internal sealed record NicRequest(string Name, string Network, string? Netns, string? Ifname, IPAddress? Address, PhysicalAddress? Mac, bool AllowSpoofing, TimeSpan? Rest = null, string? Owner = null)
{
    /// <summary>Further names in the DNS, separated by spaces. Null if there are none.</summary>
    public string? Aliases { get; private init; }

    /// <summary>The device of the guest, if another program has created it.</summary>
    public string? Device { get; private init; }

    public VlanList Vlans { get; private init; }

    /// <summary>The id of the user who may open the TAP device. Null if the request names none.</summary>
    public uint? TapOwner { get; private init; }

    /// <summary>Only the record of a VM can give a NIC these groups.</summary>
    public ValueList<string> InheritedGroups { get; init; } = [];

    private const string DefaultIfname = "eth0";
    private const int RestMaxSeconds = 86_400;
    private const int OwnerMax = 256;

    /// <summary>The largest length of all aliases together, because the catalog limits this text.</summary>
    private const int AliasesMax = 255;

    /// <exception cref="RefusedException">InvalidArgument, naming the field.</exception>
    public static NicRequest Check(AttachNicRequest request)
    {
        string name = ObjectName.CheckNew(request.Name, "NIC");
        string network = ObjectName.Check(request.Network, "network");
        (string? netns, string? ifname) = CheckPlace(request.Netns, request.Ifname);
        return new NicRequest(name, network, netns, ifname, Ip(request.Ip), MacAddress(request.Mac), request.AllowSpoofing ?? false, RestOf(request.ReuseAfterSeconds), OwnerOf(request.Owner))
        {
            Aliases = AliasesOf(request.Aliases),
            Device = DeviceOf(request),
            Vlans = TrunkRules.Read(request.Vlans),
            TapOwner = TapOwnerOf(request.TapOwner, isTap: netns is null && string.IsNullOrWhiteSpace(request.Device)),
        };
    }

    /// <summary>Finds a user of this host by name or id. Returns null if the request names none.</summary>
    /// <exception cref="RefusedException">InvalidArgument.</exception>
    public static uint? TapOwnerOf(string? user, bool isTap)
    {
        if (user is null)
        {
            return null;
        }

        if (!isTap)
        {
            throw Invalid("only a TAP device of Kcore has an owner", "this NIC leads into a namespace, or another program has created it");
        }

        // The largest number stands for "no user" in the kernel.
        bool isId = uint.TryParse(user.Trim(), NumberStyles.None, CultureInfo.InvariantCulture, out uint id) && id != uint.MaxValue;
        return isId ? id : SystemUser.Find(user.Trim())?.UserId ?? throw Invalid(
            $"the host of the NIC has no user '{NetworkRequest.Shown(user)}' in /etc/passwd", "the owner can also be a numeric id");
    }

    private static TimeSpan? RestOf(int? seconds) =>
        seconds is null ? null
        : seconds is >= 0 and <= RestMaxSeconds ? TimeSpan.FromSeconds(seconds.Value)
        : throw Invalid($"reuseAfterSeconds must be 0 to {RestMaxSeconds}, not {seconds}");

    private static string? OwnerOf(string? text) =>
        string.IsNullOrWhiteSpace(text) ? null
        : text.Length <= OwnerMax && !text.Any(char.IsControl) ? text.Trim()
        : throw Invalid($"owner must have at most {OwnerMax} characters, and no control characters");

    private static string? DeviceOf(AttachNicRequest request) =>
        string.IsNullOrWhiteSpace(request.Device) ? null
        : !DeviceName.IsUsable(request.Device.Trim()) ? throw Invalid($"device must be 1 to {DeviceName.MaxLength} letters, digits, '.', '-' or '_'")
        : !string.IsNullOrWhiteSpace(request.Netns) ? throw Invalid("device cannot be combined with netns, for which Kcore creates the device")
        : request.Vlans is not null ? throw Invalid("device cannot be combined with vlans, because it is a port before its rules exist")
        : request.ReuseAfterSeconds is null ? throw Invalid("device needs reuseAfterSeconds, because the NIC ends with its device")
        : request.Device.Trim();

    private static string? AliasesOf(ImmutableArray<string>? aliases) =>
        aliases is not { IsDefaultOrEmpty: false } given ? null
        : string.Join(' ', given.Select(a => ObjectName.CheckNew(a, "alias")).Distinct(StringComparer.OrdinalIgnoreCase)) is { Length: <= AliasesMax } text ? text
        : throw Invalid($"aliases must have at most {AliasesMax} characters together");

    /// <summary>Determines where the NIC leads: the path of the namespace and the interface name inside it, or nulls for a TAP.</summary>
    /// <exception cref="RefusedException">InvalidArgument, naming the field.</exception>
    public static (string? Netns, string? Ifname) CheckPlace(string? wantedNetns, string? wantedIfname)
    {
        string? netns = string.IsNullOrWhiteSpace(wantedNetns) ? null : NamespacePath(wantedNetns.Trim());
        string? ifname = string.IsNullOrWhiteSpace(wantedIfname) ? null : InterfaceName(wantedIfname.Trim());
        return netns is null && ifname is not null
            ? throw Invalid(
                "--ifname names an interface inside a namespace; without --netns the NIC is a TAP", "--netns names the namespace",
                Remedy.Run("kctl attach nic --help"))
            : (netns, netns is null ? null : ifname ?? DefaultIfname);
    }

    private static string NamespacePath(string text)
    {
        // The limit is in bytes, because the catalog also limits this text in bytes.
        if (Encoding.UTF8.GetByteCount(text) > 255 || text.Any(c => char.IsControl(c)))
        {
            throw Invalid("netns is not a namespace name or path");
        }

        if (text.All(char.IsAsciiDigit))
        {
            return $"/proc/{text}/ns/net";
        }

        if (text[0] == '/')
        {
            return text;
        }

        return text is "." or ".." || text.Contains('/')
            ? throw Invalid("netns must be a name below /run/netns, an absolute path, or a process id", $"netns: {text}")
            : "/run/netns/" + text;
    }

    private static string InterfaceName(string text) =>
        DeviceName.IsUsable(text)
            ? text
            : throw Invalid($"ifname must be 1 to {DeviceName.MaxLength} letters, digits, '.', '-' or '_', and not a name that the kernel reserves");

    /// <summary>Parses an address. It may have a netmask, as Kcore prints it. The netmask is ignored, because it is that of the network.</summary>
    private static IPAddress? Ip(string? text)
    {
        if (string.IsNullOrWhiteSpace(text))
        {
            return null;
        }

        string[] parts = text.Trim().Split('/');
        return parts is [_] or [_, { Length: 1 or 2 }] && parts.Skip(1).All(p => p.All(char.IsAsciiDigit)) && Ipv4Text.TryParse(parts[0], out IPAddress? address)
            ? address
            : throw Invalid("ip is not an IPv4 address");
    }

    /// <summary>Parses a MAC address as Linux, Windows or a switch prints it: <c>52:54:00:12:34:56</c>, <c>52-54-00-12-34-56</c> or <c>5254.0012.3456</c>.</summary>
    private static PhysicalAddress? MacAddress(string? text)
    {
        if (string.IsNullOrWhiteSpace(text))
        {
            return null;
        }

        string trimmed = text.Trim();
        char separator = trimmed.FirstOrDefault(c => !char.IsAsciiHexDigit(c));
        string[] groups = separator is ':' or '-' or '.' ? trimmed.Split(separator) : [trimmed];
        bool isWhole = groups.Length is 1 or 3 or 6 && groups.All(g => g.Length == 12 / groups.Length && g.All(char.IsAsciiHexDigit));
        byte[] bytes = isWhole ? Convert.FromHexString(string.Concat(groups)) : [];
        return isWhole && (bytes[0] & 1) == 0 && bytes.Any(b => b != 0)
            ? new PhysicalAddress(bytes)
            : throw Invalid("mac is not a unicast MAC address such as 52:54:00:12:34:56");
    }

    private static RefusedException Invalid(string message, string? detail = null, Remedy? next = null) =>
        Errors.Invalid(message, next, detail is null ? [] : [detail]);
}

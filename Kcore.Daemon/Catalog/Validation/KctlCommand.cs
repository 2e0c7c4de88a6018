using System.Collections.Immutable;
using System.Globalization;
using Kcore.Contracts;
using Kcore.Daemon.Catalog.Facts;

namespace Kcore.Daemon.Catalog.Validation;

/// <summary>
/// Writes a request as the command of kctl that sends it. An error can thus suggest a corrected command that keeps everything else that the user gave.
/// </summary>
internal static class KctlCommand
{
    /// <summary>The command that creates a network with this specification.</summary>
    /// <param name="targetNode">Name of the node that has the network. Null for an overlay on all nodes.</param>
    public static Remedy? Of(string name, NetworkSpec spec, string? targetNode) =>
        Of(NetworkRequest.Of(name, spec, targetNode) with
        {
            GatewayIp = spec.HasGateway ? $"{spec.Gateway}/{spec.PrefixLength}" : null,
            InternalNetmask = null,
        });

    /// <returns>Null if only a manifest can express the request.</returns>
    public static Remedy? Of(CreateNetworkRequest request) =>
        request.AllowedTcpPorts is { IsDefaultOrEmpty: false } || request.AllowedUdpPorts is { IsDefaultOrEmpty: false }
        || request.NodeUplinks is { IsEmpty: false }
        ? null
        : Text(
        [
            "kctl", "create", "network", request.Name,
            .. Option("--type", request.Type),
            .. Flag("--all-nodes", request.AllNodes),
            .. Option("--gateway-ip", request.GatewayIp),
            .. Option("--internal-netmask", request.InternalNetmask),
            .. Option("--pod-cidr", request.PodCidr),
            .. Option("--node-prefix", request.NodePrefix?.ToString(CultureInfo.InvariantCulture)),
            .. Option("--external-ip", request.ExternalIp),
            .. Option("--vlan-id", request.VlanId == 0 ? null : request.VlanId.ToString(CultureInfo.InvariantCulture)),
            .. Option("--vlan-router", request.VlanRouter),
            .. Flag("--enable-outbound-nat", request.EnableOutboundNat && string.Equals(request.Type?.Trim(), "bridge", StringComparison.OrdinalIgnoreCase)),
            .. Flag("--no-outbound-nat", request.NoOutboundNat),
            .. Option("--target-node", request.TargetNode),
            .. Option("--uplink", request.Uplink),
            .. Flag("--move-host-ip", request.MoveHostIp),
            .. (request.Publish ?? []).SelectMany(rule => Option("--publish", rule)),
            .. (request.Exclude ?? []).SelectMany(range => Option("--exclude", range)),
            .. Option("--encryption", request.Encryption),
            .. Option("--address-reuse", request.AddressReuse),
            .. Option("--emergency-reserve", request.EmergencyReserve?.ToString(CultureInfo.InvariantCulture)),
            .. Flag("--isolated", request.Isolated),
            .. Flag("--dhcp", request.Dhcp),
            .. Option("--adopt", request.Adopt),
            .. Flag("--ipv6", request.Ipv6 == true && string.IsNullOrWhiteSpace(request.Ipv6Prefix)),
            .. Option("--ipv6-prefix", request.Ipv6Prefix),
        ]);

    /// <returns>Null if the command would need a file or other options than kctl has.</returns>
    public static Remedy? Of(CreateVmRequest request)
    {
        ImmutableArray<VmNicRequest> nics = request.Nics is { IsDefault: false } given ? given : [];
        bool isChosen = nics.Any(n => n.Ip is not null || n.MacAddress is not null);
        int spoofing = nics.Count(n => n.AllowSpoofing == true);
        bool hasSecrets = (request.UserData ?? request.Password ?? request.PasswordHash) is not null
            || (request.Disks ?? []).Concat(request.Isos ?? []).Any(disk => ShownUrl.Of(disk.Image) != disk.Image);
        bool needsFile = hasSecrets || request.SshKeysRevision is not null || (spoofing > 0 && spoofing < nics.Length) || (isChosen && nics.Length > 1);
        return needsFile || (request.Disks ?? []).Length > 1 || (request.Disks is null && request.Isos is null && request.Os is null) ? null : Text(
        [
            "kctl", "create", "vm", request.Name,
            .. nics.SelectMany(n => Option("--network", n.Network)),
            .. nics.SelectMany(n => Option("--ip", n.Ip)),
            .. nics.SelectMany(n => Option("--mac", n.MacAddress)),
            .. Flag("--allow-spoofing", spoofing > 0),
            .. nics.SelectMany(n => Option("--vlans", n.Vlans is null || nics.Length == 1 ? n.Vlans : $"{n.Network}={n.Vlans}")),
            .. (request.Disks ?? []).SelectMany(disk => Option("--image", disk.Image).AddRange(Option("--image-sha256", disk.Sha256))),
            .. (request.Isos ?? []).SelectMany(iso => Option("--iso", iso.Image)),
            .. (request.Isos ?? []).SelectMany(iso => Option("--iso-sha256", iso.Sha256)),
            .. Option("--os", request.Os),
            .. Option("--boot", request.Boot),
            .. Option("--firmware", request.Firmware),
            .. Option("--cpus", request.Cpu?.ToString(CultureInfo.InvariantCulture)),
            .. Option("--memory", Size(request.MemoryBytes)),
            .. Option("--disk", Size(request.StorageSizeBytes)),
            .. (request.SshKeys ?? []).SelectMany(key => Option("--ssh-key", key)),
            .. Option("--restart", request.Restart),
            .. Option("--cpu-type", request.CpuType),
            .. Option("--after", request.After),
            .. Option("--after-timeout", request.AfterTimeoutSeconds is { } seconds ? $"{seconds}s" : null),
            .. Option("--hypervisor", request.Hypervisor),
            .. Flag("--stopped", request.DesiredState == "stopped"),
            .. Flag("--protect", request.Protect == true && request.CopyOn is null),
            .. Option("--copy-on", request.CopyOn),
            .. Option("--target-node", request.TargetNode),
            .. Flag("--any-node", request.AnyNode),
            .. Option("--description", request.Description),
            .. Option("--label", LabelText.Write(request.Labels)),
        ]);
    }

    /// <summary>Writes a size in the largest unit that needs no decimals. The smallest unit is 1 KiB.</summary>
    private static string? Size(long? bytes) => bytes is not { } size ? null
        : size % (1L << 30) == 0 ? string.Create(CultureInfo.InvariantCulture, $"{size >> 30}G")
        : size % (1L << 20) == 0 ? string.Create(CultureInfo.InvariantCulture, $"{size >> 20}M")
        : string.Create(CultureInfo.InvariantCulture, $"{(size + 1023) >> 10}K");

    private static Remedy Text(IEnumerable<string> words) => Remedy.Declare(string.Join(' ', words.Select(w => ShellWord.Of(w.Trim()))));

    private static ImmutableArray<string> Option(string name, string? value) => string.IsNullOrWhiteSpace(value) ? [] : [name, value];

    private static ImmutableArray<string> Flag(string name, bool? isSet) => isSet == true ? [name] : [];
}

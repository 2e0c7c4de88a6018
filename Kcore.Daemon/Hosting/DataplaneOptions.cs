using System.ComponentModel.DataAnnotations;

namespace Kcore.Daemon.Hosting;

/// <summary>Settings for what this node may change in its kernel.</summary>
internal sealed class DataplaneOptions
{
    public const string Section = "Dataplane";

    [Setting("Excludes the node from `vxlan` networks", Flag = "--disable-vxlan")]
    public bool DisableVxlan { get; set; }

    [Setting("If this file exists when the daemon starts, it acts like `disableVxlan`")]
    [Required]
    public string DisableMarker { get; set; } = "/etc/kcore/disable-vxlan";

    [Setting(
        "NIC for the outgoing traffic of guests",
        Flag = "--gateway-interface",
        Otherwise = "the device of the default route; for VLANs and `bridge` networks, that of the advertised address")]
    [RegularExpression("^[^/\\s]{1,15}$", ErrorMessage = "dataplane.gatewayInterface: a device name of at most 15 characters")]
    public string? GatewayInterface { get; set; }

    [Setting("UDP port of the mesh and of encrypted networks. It may differ between nodes", Flag = "--wireguard-port")]
    [Range(1, 65535, ErrorMessage = "dataplane.wireguardPort: 1 to 65535")]
    public int WireguardPort { get; set; } = 51820;

    [Setting("With the flag, or with `false`, the node creates no `nat` network `default`", Flag = "--no-default-network")]
    public bool DefaultNetwork { get; set; } = true;

    [Setting("The host may [forward between its NICs](networks.md#hosts-with-several-nics)")]
    public bool Router { get; set; }

    [Setting("NICs that count as private although they have [public addresses](networks.md#public-addresses)")]
    [RegularExpression(
        "^[, ]*([A-Za-z0-9._-]{1,127}([, ]+|$))*$", ErrorMessage = "dataplane.trustedInterfaces: names of devices, such as [eth0, eth1]")]
    public string? TrustedInterfaces { get; set; }

    [Setting("Kcore's rules stay during a [reload of the host's firewall](networks.md#reloads)")]
    public bool LockTables { get; set; } = true;

    public string[] TrustedNames() => (TrustedInterfaces ?? "").Split([',', ' '], StringSplitOptions.RemoveEmptyEntries);
}

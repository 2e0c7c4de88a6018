using System.ComponentModel.DataAnnotations;

namespace Kcore.Daemon.Hosting;

/// <summary>Settings for what this node may change in its kernel.</summary>
internal sealed class DataplaneOptions
{
    public const string Section = "Dataplane";

    /// <summary>Excludes this node from overlays. The file <see cref="DisableMarker"/> has the same effect.</summary>
    public bool DisableVxlan { get; set; }

    /// <summary>If this file exists when the daemon starts, VXLAN is disabled.</summary>
    [Required]
    public string DisableMarker { get; set; } = "/etc/kcore/disable-vxlan";

    /// <summary>Device through which guests reach networks outside the cluster. Null selects the device of the advertised address.</summary>
    [RegularExpression("^[^/\\s]{1,15}$", ErrorMessage = "dataplane.gatewayInterface: a device name of at most 15 characters")]
    public string? GatewayInterface { get; set; }

    /// <summary>UDP port of the encrypted mesh. It may differ between nodes.</summary>
    [Range(1, 65535, ErrorMessage = "dataplane.wireguardPort: 1 to 65535")]
    public int WireguardPort { get; set; } = 51820;

    /// <summary>Creates the nat network <c>default</c> on this node.</summary>
    public bool DefaultNetwork { get; set; } = true;

    /// <summary>The host may forward between its own cards, although it was Kcore that turned forwarding on.</summary>
    public bool Router { get; set; }

    /// <summary>Comma-separated devices that count as private although they have public addresses.</summary>
    [RegularExpression(
        "^[, ]*([A-Za-z0-9._-]{1,127}([, ]+|$))*$", ErrorMessage = "dataplane.trustedInterfaces: names of devices, such as [eth0, eth1]")]
    public string? TrustedInterfaces { get; set; }

    /// <summary>Keeps other programs from changing or flushing the nftables tables of Kcore, if the kernel can.</summary>
    public bool LockTables { get; set; } = true;

    public string[] TrustedNames() => (TrustedInterfaces ?? "").Split([',', ' '], StringSplitOptions.RemoveEmptyEntries);
}

using System.ComponentModel.DataAnnotations;
using System.Net;

namespace Kcore.Daemon.Hosting;

/// <summary>Settings for this node's identity, directories and log.</summary>
internal sealed class NodeOptions
{
    public const string Section = "Node";

    /// <summary>
    /// A file beside the configuration file, which makes <c>manage</c> the default of <see cref="Firewall"/>. The package creates it only
    /// in a new installation. The configuration file cannot hold this default, because an upgrade replaces it if it is unchanged.
    /// </summary>
    public const string FirewallMarker = "manage-firewall";

    private const string NamePattern = "^[A-Za-z0-9]([A-Za-z0-9.-]{0,61}[A-Za-z0-9])?$";

    [Setting("Name of the node, unique in the cluster", Flag = "--node-name", Otherwise = "the host name")]
    [RegularExpression(NamePattern, ErrorMessage = "node.name: 1 to 63 letters, digits, dots and dashes, beginning and ending with a letter or digit")]
    public string? Name { get; set; }

    [Setting(
        "Address or interface at which other nodes reach this one",
        Flag = "--advertise",
        Otherwise = "[chosen by the daemon](cluster.md#the-address-of-a-node)")]
    public string? Advertise { get; set; }

    [Setting("Name of the [site](cluster.md#sites) of the node", Flag = "--site", Otherwise = "the subnet of the host")]
    [RegularExpression(Contracts.SiteName.Pattern, ErrorMessage = $"node.site: {Contracts.SiteName.Rule}")]
    public string? Site { get; set; }

    [Setting("Directory for the state of the node", Flag = "--data-dir")]
    [Required]
    public string DataDir { get; set; } = "/var/lib/kcore";

    [Setting("Unix socket of the [API](api.md)", Flag = "--socket")]
    [Required]
    public string Socket { get; set; } = Contracts.Routes.DefaultSocket;

    [Setting("`ADDRESS:PORT` at which Prometheus reads the [metrics](metrics.md)", Flag = "--metrics")]
    [Endpoint(ErrorMessage = "node.metrics: an address and a port, such as 127.0.0.1:9478")]
    public string? Metrics { get; set; }

    [Setting("Lowest level of the log: `trace`, `debug`, `info`, `warn` or `error`", Flag = "--log-level")]
    [RegularExpression("^(?i:verbose|trace|debug|info|information|warn|warning|error)$", ErrorMessage = "node.logLevel: one of trace, debug, info, warn, error")]
    public string LogLevel { get; set; } = "info";

    [Setting(
        "What supervises VMs, dnsmasq and other programs: `systemd`, or the daemon itself with `process`",
        Flag = "--supervisor",
        Otherwise = "`systemd` if it is process 1, otherwise `process`")]
    [RegularExpression("^(systemd|process)$", ErrorMessage = "node.supervisor: systemd or process")]
    public string? Supervisor { get; set; }

    [Setting(
        "With `manage`, the daemon adds the rules that [the cluster and its networks need](networks.md#firewalls-of-the-hosts) to ufw, "
            + "firewalld, Docker or nftables, and removes them later. With `report`, it only shows the commands",
        Flag = "--firewall",
        Otherwise = "`manage` in a new installation, otherwise `report`")]
    [RegularExpression("^(?i:report|manage)$", ErrorMessage = "node.firewall: report or manage")]
    public string Firewall { get; set; } = "report";

    [Setting(
        "The node is a [witness](../guide/high-availability.md): it counts for the quorum, and takes no guests. This is ignored "
            + "if it has guests when the daemon starts",
        Flag = "--witness")]
    public bool Witness { get; set; }

    public static bool IsName(string text) => new RegularExpressionAttribute(NamePattern).IsValid(text) && text.Length > 0;
}

/// <summary>Accepts a numeric address with a port, and null.</summary>
[AttributeUsage(AttributeTargets.Property)]
internal sealed class EndpointAttribute : ValidationAttribute
{
    public override bool IsValid(object? value) => value is null || (value is string text && IPEndPoint.TryParse(text, out IPEndPoint? endpoint) && endpoint.Port != 0);
}

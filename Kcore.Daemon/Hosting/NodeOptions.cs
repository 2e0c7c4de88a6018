using System.ComponentModel.DataAnnotations;
using System.Net;

namespace Kcore.Daemon.Hosting;

/// <summary>Settings for this node's identity, directories and log.</summary>
internal sealed class NodeOptions
{
    public const string Section = "Node";

    private const string NamePattern = "^[A-Za-z0-9]([A-Za-z0-9.-]{0,61}[A-Za-z0-9])?$";

    /// <summary>Must be unique in the cluster. Null selects the host name.</summary>
    [RegularExpression(NamePattern, ErrorMessage = "node.name: 1 to 63 letters, digits, dots and dashes, beginning and ending with a letter or digit")]
    public string? Name { get; set; }

    /// <summary>Address or interface name at which other nodes reach this one. Null selects the device of the default route.</summary>
    public string? Advertise { get; set; }

    [Required]
    public string DataDir { get; set; } = "/var/lib/kcore";

    [Required]
    public string Socket { get; set; } = Contracts.Routes.DefaultSocket;

    /// <summary>Address and port at which collectors can read the metrics. If null, only the API socket offers them.</summary>
    [Endpoint(ErrorMessage = "node.metrics: an address and a port, such as 127.0.0.1:9478")]
    public string? Metrics { get; set; }

    /// <summary>Minimum level of the log: trace, debug, info, warn or error. The long forms, such as <c>information</c>, are accepted too.</summary>
    [RegularExpression("^(?i:verbose|trace|debug|info|information|warn|warning|error)$", ErrorMessage = "node.logLevel: one of trace, debug, info, warn, error")]
    public string LogLevel { get; set; } = "info";

    /// <summary>
    /// Supervisor of the helper processes: <c>systemd</c> or <c>process</c>. If null, the daemon uses systemd if that is process 1.
    /// </summary>
    [RegularExpression("^(systemd|process)$", ErrorMessage = "node.supervisor: systemd or process")]
    public string? Supervisor { get; set; }

    /// <summary>
    /// What to do if a firewall of this host drops packets of Kcore. <c>report</c>: show the commands that allow them. <c>manage</c>: run them, and remove the
    /// rules when they are no longer needed.
    /// </summary>
    [RegularExpression("^(?i:report|manage)$", ErrorMessage = "node.firewall: report or manage")]
    public string Firewall { get; set; } = "report";

    /// <summary>The node only votes, and takes no guests. This is ignored if the node has guests when the daemon starts.</summary>
    public bool Witness { get; set; }

    public static bool IsName(string text) => new RegularExpressionAttribute(NamePattern).IsValid(text) && text.Length > 0;
}

/// <summary>Accepts a numeric address with a port, and null.</summary>
[AttributeUsage(AttributeTargets.Property)]
internal sealed class EndpointAttribute : ValidationAttribute
{
    public override bool IsValid(object? value) => value is null || (value is string text && IPEndPoint.TryParse(text, out IPEndPoint? endpoint) && endpoint.Port != 0);
}

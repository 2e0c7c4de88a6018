namespace Kcore.Tofu.Resources;

/// <summary>
/// The texts of forwarded ports. A network has <c>[NODE:]HOSTPORT:NIC:GUESTPORT[/udp]</c>, and the NIC of a VM has the same without its own name. Pure.
/// </summary>
internal static class PortRule
{
    /// <summary>Adds the protocol that a rule with ports has by default. Firewall rules end in the same way.</summary>
    public static string WithProtocol(string rule) =>
        rule.Split(':') is [_, .., [.., >= '0' and <= '9'] ports] && !ports.Contains('/', StringComparison.Ordinal) ? $"{rule}/tcp" : rule;

    /// <summary>Returns the NIC or the floating address to which a rule of a network leads. Null if the rule is malformed.</summary>
    public static string? TargetOf(string rule) => rule.Split(':') is [.., _, var target, _] ? target.Trim() : null;

    /// <summary>Turns the rule of a NIC into that of its network.</summary>
    public static string ForNetwork(string ports, string nic) => WithProtocol(ports.Insert(ports.LastIndexOf(':') + 1, $"{nic}:").Trim());

    /// <summary>The reverse of <see cref="ForNetwork"/>.</summary>
    public static string ForNic(string rule)
    {
        string[] parts = rule.Split(':');
        return $"{string.Join(':', parts[..^2])}:{parts[^1].Replace("/tcp", "", StringComparison.Ordinal)}";
    }
}

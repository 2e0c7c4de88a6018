using System.Collections.Immutable;
using System.Globalization;
using System.Text;

namespace Kcore.Daemon.Dataplane.HostBridges;

/// <summary>Derives the configuration of systemd-networkd for a bridge from that of its card (systemd.network(5)). Pure.</summary>
internal static class NetworkdConfiguration
{
    /// <summary>Keys of [Network] that create devices on the card. These devices stay on the card.</summary>
    private static readonly ImmutableArray<string> _stacked = ["VLAN", "MACVLAN", "MACVTAP", "IPVLAN", "IPVTAP", "MACsec", "VXLAN", "Tunnel", "Xfrm"];

    /// <param name="files">The text of the card's .network file, followed by those of its drop-ins.</param>
    /// <param name="iaid">The IAID of the card. networkd would derive another one from the name of the bridge, and the host would get another address.</param>
    public static string ForBridge(string bridge, string card, IEnumerable<string> files, uint? iaid)
    {
        StringBuilder text = new($"# The configuration of the card that is a port of this bridge. Written by kcored.\n[Match]\nName={bridge}\n");
        if (iaid is { } number)
        {
            // An IAID in the card's own files comes later and overrides this one. That of [DHCPv4] is also the default for DHCPv6.
            text.Append(CultureInfo.InvariantCulture, $"[DHCPv4]\nIAID={number}\n");
        }

        foreach (string file in files)
        {
            string? section = null;
            IEnumerable<string> lines = file.Split('\n', StringSplitOptions.TrimEntries).Where(l => l is not ['#' or ';', ..]);
            foreach (string line in string.Join('\n', lines).Replace("\\\n", " ", StringComparison.Ordinal).Split('\n', StringSplitOptions.TrimEntries))
            {
                section = line is ['[', .., ']'] ? line : section;
                bool isStacked = section == "[Network]" && _stacked.Contains(line.Split('=')[0].TrimEnd(), StringComparer.Ordinal);
                if (line.Length > 0 && section is not (null or "[Match]") && !isStacked)
                {
                    text.Append(Retarget(line.TrimEnd('\\'), card, bridge)).Append('\n');
                }
            }
        }

        return text.ToString();
    }

    /// <summary>Returns the IAID in networkd's files for the lease and the state of a device. A client id of type 255 starts with it (RFC 4361).</summary>
    public static uint? IaidOf(IEnumerable<string> lines) => lines
        .Select(line => line.Split('=', 2) switch
        {
            ["CLIENTID", ['f', 'f', .. { Length: >= 8 } id]] => id[..8],
            ["DHCP6_CLIENT_IAID", ['0', 'x', .. var number]] => number,
            _ => null,
        })
        .Select(hex => uint.TryParse(hex, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out uint iaid) ? iaid : (uint?)null)
        .FirstOrDefault(iaid => iaid is not null);

    /// <summary>Routing rules and next hops can name their device, which must be the one with the addresses.</summary>
    private static string Retarget(string line, string card, string bridge) => line.Split('=', 2, StringSplitOptions.TrimEntries) switch
    {
        [("IncomingInterface" or "OutgoingInterface") and var key, var device] when device == card => $"{key}={bridge}",
        ["MultiPathRoute", var hop] when hop.Split(['@', ' ', '\t'], 3) is [var gateway, var device, .. var weight] && device == card =>
            string.Join(' ', [$"MultiPathRoute={gateway}@{bridge}", .. weight]),
        _ => line,
    };
}

using System.Globalization;
using System.Net;
using System.Security.Cryptography;
using System.Text;
using Kcore.Daemon.Catalog.Naming;
using Kcore.Daemon.Dataplane.Desired;

namespace Kcore.Daemon.Dhcp;

/// <summary>Generates the text of configuration files for dnsmasq(8).</summary>
internal static class DnsmasqText
{
    /// <summary>The lease time.</summary>
    private const string Lease = "12h";

    /// <summary>
    /// On overlays, dnsmasq ignores guests of other nodes. It broadcasts its answers, because for an answer to a single address it would replace the neighbour
    /// entry of the guest, which belongs to the data plane. The answers do not pass the tunnels (<see cref="Dataplane.Desired.NftSkeleton"/>).
    /// </summary>
    private const string OverlayOnly = "dhcp-ignore=tag:!known\ndhcp-broadcast\n";

    /// <summary>The enterprise number for examples (RFC 5612). The identity of a DHCPv6 server needs one, and Kcore has none.</summary>
    private const int ExampleEnterprise = 32473;

    /// <summary>Names that cannot be used as host names, because dnsmasq interprets them as keywords in the hosts file.</summary>
    private static readonly string[] Keywords = ["ignore", "infinite"];

    /// <summary>Returns the complete configuration. dnsmasq does not read the host's own configuration.</summary>
    /// <param name="user">The user to run as. Null selects the default of dnsmasq, which is an unprivileged user.</param>
    public static string Configuration(DhcpServer server, DnsmasqFiles files, string? user)
    {
        string range = server.Range is { } own
            ? $"{own.First},{own.Last}"
            : $"{Subnets.Of(server.Gateway, server.PrefixLength).BaseAddress},static";
        string domain = DerivedNames.Domain(server.Network);
        IPAddress mask = Ipv4.ToAddress(Ipv4.Mask(server.PrefixLength));
        StringBuilder text = new();
        text.Append(CultureInfo.InvariantCulture, $"# Network '{server.Network}' of Kcore, on {server.Bridge} (index {server.BridgeIndex}). Written by kcored.\n");
        if (user is not null)
        {
            text.Append(CultureInfo.InvariantCulture, $"user={user}\n");
        }

        return text.Append(CultureInfo.InvariantCulture, $"""
            port=0
            interface={server.Bridge}
            except-interface=lo
            bind-dynamic
            no-hosts
            no-ping
            dhcp-authoritative
            dhcp-lease-max={(server.Prefix6 is null ? 1L : 2L) << (32 - server.PrefixLength)}
            dhcp-range={range},{mask},{Lease}
            dhcp-option=option:router,{server.Gateway}
            dhcp-option=option:dns-server,{server.Gateway}
            dhcp-option=option:mtu,{server.Mtu}
            dhcp-option=option:domain-name,{domain}
            dhcp-optsfile={files.SettingsOf(server.Network)}
            dhcp-hostsfile={files.HostsOf(server.Network)}
            dhcp-leasefile={files.LeasesOf(server.Network)}
            pid-file=
            log-facility={files.LogOf(server.Network)}
            quiet-dhcp
            {(server.Range is null ? OverlayOnly : "")}{Ipv6Of(server)}
            """).ToString();
    }

    /// <summary>
    /// Guests get their IPv6 addresses by DHCPv6, and their default route by router advertisements. These do not let guests choose addresses (SLAAC), because the
    /// host could not check them.
    /// </summary>
    private static string Ipv6Of(DhcpServer server) => server.Prefix6 is not { } prefix ? "" : string.Create(CultureInfo.InvariantCulture, $"""
        dhcp-range={prefix.BaseAddress},static,{Ipv6.PrefixLength},{Lease}
        enable-ra
        ra-param={server.Bridge},mtu:{server.Mtu},60,1800
        dhcp-duid={ExampleEnterprise},{server.Identity:x8}
        dhcp-option=option6:dns-server,[{Ipv6.AddressOf(prefix, server.Gateway)}]
        quiet-dhcp6
        quiet-ra

        """);

    /// <summary>Returns the DHCP options that change with the search domains of the host.</summary>
    public static string Options(DhcpServer server)
    {
        string domains = string.Join(',', server.Search.Prepend(DerivedNames.Domain(server.Network)));
        return $"option:domain-search,{domains}\n{(server.Prefix6 is null ? "" : $"option6:domain-search,{domains}\n")}";
    }

    /// <summary>Returns one line for each NIC: MAC, address, and the NIC's name if it is valid as a host name.</summary>
    public static string Hosts(DhcpServer server)
    {
        StringBuilder text = new();
        foreach (Reservation nic in server.Reservations)
        {
            text.Append(CultureInfo.InvariantCulture, $"{DerivedNames.MacText(nic.Mac)},{(nic.Address6 is null ? "" : $"[{nic.Address6}],")}{nic.Address}{(IsHostName(nic.Name) ? "," + nic.Name : "")}\n");
        }

        return text.ToString();
    }

    /// <summary>
    /// Returns a hash of the configuration. It is part of the file name and so also of the server's command line, which shows the version that it runs with.
    /// </summary>
    public static string Version(string configuration) =>
        Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(configuration)).AsSpan(0, 4));

    /// <summary>
    /// Returns the lines of the lease file that assign a reserved address to a different MAC. The NIC with that MAC is gone, but dnsmasq would withhold the
    /// address from its new owner until the lease expires.
    /// </summary>
    public static IEnumerable<string> StaleLeases(IEnumerable<string> leases, DhcpServer server)
    {
        Dictionary<string, Reservation> owners = server.Reservations.ToDictionary(r => r.Address.ToString(), r => r, StringComparer.Ordinal);
        string[] lines = [.. leases];
        (string Line, string? Address6)[] stale =
        [
            .. from line in lines
               let owner = line.Split(' ') is [_, _, var address, ..] ? owners.GetValueOrDefault(address) : null
               where owner is not null && !string.Equals(line.Split(' ')[1], DerivedNames.MacText(owner!.Mac), StringComparison.OrdinalIgnoreCase)
               select (line, owner!.Address6?.ToString()),
        ];

        // The lease of an IPv6 address does not contain the MAC.
        return stale.Select(s => s.Line).Concat(lines.Where(line => line.Split(' ') is [_, _, var address, ..] && address.Contains(':') && stale.Any(s => s.Address6 == address)));
    }

    /// <summary>
    /// True if dnsmasq reads the name as a host name. It must begin with a letter or digit and must not be a keyword or a lease time (digits and one of s, m,
    /// h, d, w).
    /// </summary>
    private static bool IsHostName(string name) =>
        char.IsAsciiLetterOrDigit(name[0])
        && !Keywords.Contains(name, StringComparer.OrdinalIgnoreCase)
        && !name.TrimEnd('s', 'S', 'm', 'M', 'h', 'H', 'd', 'D', 'w', 'W').All(char.IsAsciiDigit);
}

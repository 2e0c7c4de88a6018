using System.Globalization;
using System.Net;
using System.Net.Sockets;

namespace Kcore.Daemon.Hosting;

/// <summary>Interprets the variable no_proxy as curl does (CURLOPT_NOPROXY(3)). An invalid entry matches nothing. Pure.</summary>
internal static class NoProxyList
{
    /// <param name="host">A name in punycode, or an address without brackets. A name is not resolved, so it matches no subnet.</param>
    public static bool Matches(string list, string host)
    {
        // The asterisk is a wildcard only as the whole list.
        if (list == "*")
        {
            return true;
        }

        string[] entries = list.Split([',', ' ', '\t'], StringSplitOptions.RemoveEmptyEntries);
        IPAddress? address = AddressOf(host);
        return entries.Any(entry => address is null ? IsInDomain(host, entry) : IsInSubnet(address, entry));
    }

    private static bool IsInDomain(string host, string entry)
    {
        string name = WithoutFinalDot(host);
        string domain = WithoutFinalDot(entry.StartsWith('.') ? entry[1..] : entry);
        return name.Equals(domain, StringComparison.OrdinalIgnoreCase) || name.EndsWith("." + domain, StringComparison.OrdinalIgnoreCase);
    }

    private static string WithoutFinalDot(string name) => name.EndsWith('.') ? name[..^1] : name;

    private static bool IsInSubnet(IPAddress address, string entry)
    {
        string[] parts = entry.Split('/', 2);
        IPAddress? network = AddressOf(parts[0]);
        if (network is null || network.AddressFamily != address.AddressFamily)
        {
            return false;
        }

        byte[] given = address.GetAddressBytes(), wanted = network.GetAddressBytes();
        int allBits = given.Length * 8, length = 0;
        bool hasValidLength = parts.Length == 1 || int.TryParse(parts[1], NumberStyles.None, CultureInfo.InvariantCulture, out length);
        if (!hasValidLength || length > allBits)
        {
            return false;
        }

        // curl reads /0 like a missing length: the entry is one address.
        int compared = length == 0 ? allBits : length;
        return Enumerable.Range(0, compared).All(bit => ((given[bit / 8] ^ wanted[bit / 8]) & (0x80 >> (bit % 8))) == 0);
    }

    /// <summary>.NET also parses short and octal forms such as 10.1, and IPv6 with a port. curl does not.</summary>
    private static IPAddress? AddressOf(string text)
    {
        if (text.StartsWith('[') || !IPAddress.TryParse(text, out IPAddress? address))
        {
            return null;
        }

        return address.AddressFamily == AddressFamily.InterNetworkV6 || address.ToString() == text ? address : null;
    }
}

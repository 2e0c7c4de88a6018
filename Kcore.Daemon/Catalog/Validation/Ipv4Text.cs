using System.Diagnostics.CodeAnalysis;
using System.Globalization;
using System.Net;

namespace Kcore.Daemon.Catalog.Validation;

/// <summary>
/// Parses an IPv4 address that is written as four decimal numbers. <see cref="IPAddress"/> also accepts "10" and "0x7f.1", and reads "010.1.1.1" as octal. A
/// typing error would then become a different address.
/// </summary>
internal static class Ipv4Text
{
    public static bool TryParse(string text, [NotNullWhen(true)] out IPAddress? address)
    {
        address = null;
        return text.Split('.') is { Length: 4 } parts
            && parts.All(p => p.Length is >= 1 and <= 3 && p.All(char.IsAsciiDigit) && (p.Length == 1 || p[0] != '0'))
            && IPAddress.TryParse(text, out address);
    }

    /// <summary>Parses a range of one size, such as 10.99.0.0/18. Its address can be any of the range. Null for another text.</summary>
    public static IPNetwork? RangeOf(string text, int prefixLength)
    {
        string[] parts = text.Trim().Split('/');
        bool hasLength = parts.Length == 2 && parts[1] == prefixLength.ToString(CultureInfo.InvariantCulture);
        return hasLength && TryParse(parts[0], out IPAddress? address) ? Ipv4.Subnet(address, prefixLength) : null;
    }
}

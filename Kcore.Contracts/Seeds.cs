using System.Collections.Immutable;
using System.Globalization;
using System.Net;

namespace Kcore.Contracts;

/// <summary>
/// Parses the value of <c>--join</c> for the daemon and for <c>kctl</c>: comma-separated <c>HOST[:PORT]</c>. An IPv6 address needs
/// brackets before a port.
/// </summary>
public static class Seeds
{
    private const int MaxSeeds = 64;

    /// <exception cref="FormatException">There are too many items, or one is not a host with an optional port.</exception>
    public static ImmutableArray<(string Host, int Port)> Parse(string? text, int defaultPort) =>
        [.. Items(text).Select(ParseOne).Select(seed => (seed.Host, seed.Port ?? defaultPort))];

    /// <summary>Returns the list without blanks and empty items. It then needs no quotes in a unit of systemd.</summary>
    /// <inheritdoc cref="Parse" path="/exception"/>
    public static string Normalize(string text) =>
        string.Join(
            ',', Items(text).Select(ParseOne).Select(seed => seed.Port is null ? seed.Host : $"{Bracketed(seed.Host)}:{seed.Port}"));

    private static string Bracketed(string host) => host.Contains(':', StringComparison.Ordinal) ? $"[{host}]" : host;

    private static string[] Items(string? text)
    {
        string[] items = (text ?? "").Split(',', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries);
        return items.Length <= MaxSeeds ? items : throw new FormatException($"at most {MaxSeeds} hosts");
    }

    private static (string Host, int? Port) ParseOne(string item)
    {
        string[] parts = item.Split(':');
        if (parts.Length > 2 && !item.Contains('%', StringComparison.Ordinal) && IPEndPoint.TryParse(item, out IPEndPoint? endpoint))
        {
            bool isUsable =
                !endpoint.Address.Equals(IPAddress.IPv6Any) && !endpoint.Address.IsIPv6LinkLocal && !endpoint.Address.IsIPv4MappedToIPv6;
            return isUsable
                ? (endpoint.Address.ToString(), endpoint.Port == 0 ? null : endpoint.Port)
                : throw new FormatException($"'{item}' is not the address of a host");
        }

        string host = parts[0];
        bool isHost = host.Length is > 0 and <= 253 && host.All(c => char.IsAsciiLetterOrDigit(c) || c is '.' or '-');
        int? port = parts.Length == 2 ? PortOf(parts[1]) : null;
        if (!isHost || (parts.Length > 1 && port is null))
        {
            throw new FormatException($"'{item}' is not HOST or HOST:PORT");
        }

        // The resolver throws for this address in each of its notations, such as 0.
        bool isUnspecified = IPAddress.TryParse(host, out IPAddress? address) && address.Equals(IPAddress.Any);
        return isUnspecified ? throw new FormatException($"'{item}' is not the address of a host") : (host, port);
    }

    private static int? PortOf(string text) =>
        ushort.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out ushort port) && port > 0 ? port : null;
}

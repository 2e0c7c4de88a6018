using System.Collections.Immutable;
using System.Net;
using System.Net.Sockets;
using Kcore.Daemon.Catalog.Naming;
using Kcore.Daemon.Platform;

namespace Kcore.Daemon.Dataplane.Hosts;

/// <summary>The name servers and search domains in a resolv.conf(5) file. All values are safe to write into the files of other programs.</summary>
/// <param name="Servers">Addresses in their usual form. An IPv6 address can have a device: <c>fe80::1%eth0</c>.</param>
/// <param name="Search">Domains in lower case, without a final dot.</param>
internal sealed record ResolvConf(ImmutableArray<string> Servers, ImmutableArray<string> Search)
{
    public const string HostPath = "/etc/resolv.conf";

    /// <summary>systemd-resolved writes its own address (<see cref="Stub"/>) into the usual file, and the servers that it asks into this one.</summary>
    public const string BehindStubPath = "/run/systemd/resolve/resolv.conf";

    public const string Stub = "127.0.0.53";

    private const int CharsMax = 64 * 1024;
    private const int ServersMax = 16;

    /// <summary>A DHCP option has at most 255 bytes, and the domains of Kcore need up to 96 of them.</summary>
    private const int SearchBytesMax = 159;

    public static ResolvConf Empty { get; } = new([], []);

    /// <summary>
    /// The domains that guests search after those of their networks. <see cref="DerivedNames.GuestDomain"/> comes first. Otherwise the short name of a guest
    /// in another network would be sent to the host's name servers, which could be dead or know the name too.
    /// </summary>
    public ImmutableArray<string> GuestSearch => Search.IsEmpty ? [] : [DerivedNames.GuestDomain, .. Search];

    /// <summary>Reads a file, and follows links. A file that is missing or cannot be read counts as empty.</summary>
    public static ResolvConf Read(string path = HostPath)
    {
        try
        {
            return Host.Files.Exists(path) ? Parse(Host.Files.ReadAllBytes(path)) : Empty;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return Empty;
        }
    }

    /// <summary>Skips what it does not understand, as the C library does. Also accepts byte order marks, other line ends, indents and commas.</summary>
    public static ResolvConf Parse(byte[] content)
    {
        using StreamReader reader = new(new MemoryStream(content, 0, Math.Min(content.Length, CharsMax)));
        List<string> servers = [];
        string[] search = [];
        while (reader.ReadLine() is { } line)
        {
            string text = line.AsSpan().IndexOfAny('#', ';') is >= 0 and int comment ? line[..comment] : line;
            switch (text.Replace(',', ' ').Split((char[]?)null, StringSplitOptions.RemoveEmptyEntries))
            {
                case [var keyword, var address, ..] when Is(keyword, "nameserver") && ServerOf(address) is { } server:
                    servers.Add(server);
                    break;

                // The last of these lines counts.
                case [var keyword, _, ..] words when Is(keyword, "search") || Is(keyword, "domain"):
                    search = Is(keyword, "search") ? words[1..] : words[1..2];
                    break;
            }
        }

        return new ResolvConf([.. servers.Distinct(StringComparer.Ordinal).Take(ServersMax)], [.. DomainsOf(search)]);
    }

    public bool Equals(ResolvConf? other) => other is not null && Servers.SequenceEqual(other.Servers) && Search.SequenceEqual(other.Search);

    public override int GetHashCode() => HashCode.Combine(Servers.Length, Search.Length);

    private static bool Is(string word, string keyword) => word.Equals(keyword, StringComparison.OrdinalIgnoreCase);

    private static string? ServerOf(string word)
    {
        string[] parts = word.Split('%', 2);
        return !IPAddress.TryParse(parts[0], out IPAddress? address) ? null
            : address.Equals(IPAddress.Any) ? IPAddress.Loopback.ToString()
            : parts is not [_, var device] ? address.ToString()
            : address.AddressFamily == AddressFamily.InterNetworkV6 && device.Length is > 0 and < 16 && device.All(IsPlain) ? $"{address}%{device}"
            : null;
    }

    /// <summary>Omits the domains of Kcore. A host that is itself a VM of Kcore has them, but its own resolver does not forward them.</summary>
    private static IEnumerable<string> DomainsOf(string[] words)
    {
        int bytes = 0;
        foreach (string domain in words.Where(w => w.All(IsPlain)).Select(w => w.TrimEnd('.').ToLowerInvariant()).Distinct(StringComparer.Ordinal))
        {
            if (bytes + domain.Length + 2 <= SearchBytesMax
                && domain.Split('.').All(label => label.Length is > 0 and < 64)
                && !$".{domain}".EndsWith($".{DerivedNames.GuestDomain}", StringComparison.Ordinal))
            {
                bytes += domain.Length + 2;
                yield return domain;
            }
        }
    }

    private static bool IsPlain(char c) => char.IsAsciiLetterOrDigit(c) || c is '-' or '_' or '.';
}

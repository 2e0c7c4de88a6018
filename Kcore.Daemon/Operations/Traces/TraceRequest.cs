using System.Globalization;
using System.Net;
using System.Net.Sockets;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Groups;
using Kcore.Daemon.Catalog.Validation;
using Kcore.Netlink.Packet;

namespace Kcore.Daemon.Operations.Traces;

/// <summary>A name or an address, as the user has given it.</summary>
internal sealed record GivenEnd(string Text, IPAddress? Address);

/// <summary>The port of a connection, or a ping.</summary>
internal readonly record struct TracedPort(ProbeKind Kind, int Number)
{
    public static TracedPort Ping => new(ProbeKind.Ping, 0);

    public bool IsPing => Kind == ProbeKind.Ping;

    public bool IsUdp => Kind == ProbeKind.Udp;

    public RulePort InRules => new(IsUdp ? "udp" : "tcp", Number);

    public override string ToString() => IsPing
        ? "ping"
        : string.Create(CultureInfo.InvariantCulture, $"port {Number}/{(IsUdp ? "udp" : "tcp")}");
}

/// <summary>The arguments of a trace. Pure.</summary>
internal sealed record TraceRequest(GivenEnd From, GivenEnd To, TracedPort Port, bool IsIpv6)
{
    private const int TextMax = 256;

    /// <exception cref="RefusedException">InvalidArgument.</exception>
    public static TraceRequest Parse(string? from, string? to, bool ipv6)
    {
        (GivenEnd source, TracedPort ownPort) = End(from, "the source");
        (GivenEnd target, TracedPort port) = End(to, "the target");
        if (!ownPort.IsPing)
        {
            throw Invalid("only the target has a port");
        }

        AddressFamily[] families =
            [.. new[] { source.Address, target.Address }.OfType<IPAddress>().Select(address => address.AddressFamily)];
        bool isIpv6 = ipv6 || families.Contains(AddressFamily.InterNetworkV6);
        return isIpv6 && families.Contains(AddressFamily.InterNetwork)
            ? throw Invalid("a connection cannot use both IPv4 and IPv6")
            : new TraceRequest(source, target, port, isIpv6);
    }

    public static bool IsOfOneMachine(IPAddress address)
    {
        byte first = address.GetAddressBytes()[0];
        return address.AddressFamily == AddressFamily.InterNetworkV6
            ? first is not (0 or 0xff) && !address.IsIPv6LinkLocal
            : first is not (0 or 127 or >= 224);
    }

    private static (GivenEnd, TracedPort) End(string? given, string role)
    {
        string text = (given ?? "").Trim();
        if (text.Length is 0 or > TextMax)
        {
            throw Invalid($"{role} must be a guest, a node or an address");
        }

        (string host, string? port) = text.Contains("://", StringComparison.Ordinal) ? OfUrl(text) : Split(text);
        return (new GivenEnd(host, AddressOf(host)), port is null ? TracedPort.Ping : PortOf(port));
    }

    /// <summary><c>kctl describe</c> shows forwarded ports as URLs.</summary>
    private static (string Host, string? Port) OfUrl(string text)
    {
        if (!Uri.TryCreate(text, UriKind.Absolute, out Uri? url) || url.Host.Length == 0 || url is { Port: < 0, Scheme: not "ssh" })
        {
            throw Invalid($"'{text}' is not a URL with a port");
        }

        int port = url.Port < 0 ? 22 : url.Port;
        return (url.Host.Trim('[', ']'), string.Create(CultureInfo.InvariantCulture, $"{port}/{(url.Scheme == "udp" ? "udp" : "tcp")}"));
    }

    private static (string Host, string? Port) Split(string text) => text.Split(':') switch
    {
        [var host, var port] => (host.Trim(), port),
        _ when text.StartsWith('[') && text.Split("]:") is [var host, var port] => (host[1..], port),
        _ => (text.Trim('[', ']'), null),
    };

    /// <summary>Returns null for a name. Lists of NICs show addresses with the length of their prefix, so it is ignored.</summary>
    private static IPAddress? AddressOf(string host)
    {
        string bare = host.Split('/')[0];
        bool isIpv6 = bare.Contains(':', StringComparison.Ordinal);
        bool isIpv4 = bare.Contains('.', StringComparison.Ordinal) && bare.All(c => char.IsAsciiDigit(c) || c == '.');
        if (!isIpv4 && !isIpv6)
        {
            return null;
        }

        if (!(isIpv6 ? IPAddress.TryParse(bare, out IPAddress? address) : Ipv4Text.TryParse(bare, out address)))
        {
            throw Invalid($"'{host}' is not an address", "an IPv6 address with a port needs brackets: [2001:db8::5]:80");
        }

        return IsOfOneMachine(address)
            ? new IPAddress(address.GetAddressBytes())
            : throw Invalid($"{address} is not the address of one machine in a network");
    }

    private static TracedPort PortOf(string text)
    {
        string[] parts = text.ToLowerInvariant().Split('/', StringSplitOptions.TrimEntries);
        bool isNumber = ushort.TryParse(parts[0], NumberStyles.None, CultureInfo.InvariantCulture, out ushort number) && number > 0;
        return parts switch
        {
            [_] or [_, "tcp"] when isNumber => new TracedPort(ProbeKind.Tcp, number),
            [_, "udp"] when isNumber => new TracedPort(ProbeKind.Udp, number),
            _ => throw Invalid($"'{text}' is not a port", "a port is a number from 1 to 65535, and may end with /udp"),
        };
    }

    private static RefusedException Invalid(string text, params string[] hints) =>
        Errors.Invalid(text, Remedy.Run("kctl help trace"), [.. hints]);
}

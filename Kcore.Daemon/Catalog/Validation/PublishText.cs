using System.Collections.Immutable;
using System.Globalization;
using Kcore.Contracts;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Gossip.Wire;
using static Kcore.Daemon.Catalog.Errors;

namespace Kcore.Daemon.Catalog.Validation;

/// <summary>Parses port rules, for example <c>8080:web-01:80</c>, <c>53:10.250.0.200:53/udp</c> or <c>node-a:8080:web-01:80</c>.</summary>
internal static class PublishText
{
    private const string Form = "PORT:NIC:PORT, PORT:NIC:PORT/tcp or PORT:NIC:PORT/udp";

    /// <exception cref="RefusedException">InvalidArgument, naming the field, or AlreadyExists if a port is given twice.</exception>
    public static PortRules Parse(ImmutableArray<string> publish, ImmutableArray<int> allowedTcp, ImmutableArray<int> allowedUdp)
    {
        PublishRule[] rules =
        [
            .. Given(publish).Select(Rule),
            .. Given(allowedTcp).Select(p => new PublishRule(TransportProtocol.Tcp, Port(p, "allowedTcpPorts", $"{p}"), null, p)),
            .. Given(allowedUdp).Select(p => new PublishRule(TransportProtocol.Udp, Port(p, "allowedUdpPorts", $"{p}"), null, p)),
        ];
        if (rules.Length > PortRules.Max)
        {
            throw Invalid($"a network forwards at most {PortRules.Max} ports", $"given: {rules.Length}");
        }

        return Arrange(rules);
    }

    /// <summary>Sorts the rules, so that requests with the same rules in another order describe the same network.</summary>
    /// <exception cref="RefusedException">AlreadyExists: a port is given twice.</exception>
    public static PortRules Arrange(PublishRule[] rules)
    {
        if (rules.GroupBy(r => (r.Protocol, r.Port)).FirstOrDefault(g => g.Index().Any(r => g.Skip(r.Index + 1).Any(r.Item.Overlaps))) is { } twice)
        {
            throw Errors.Exists(
                $"port {twice.Key.Port}/{twice.First().ProtocolName} is forwarded twice",
                Remedy.Declare("kctl create network --help"), [.. twice.Select(r => r.ToString())]);
        }

        return PortRules.Sorted(rules);
    }

    private static ImmutableArray<T> Given<T>(ImmutableArray<T> list) => list.IsDefault ? [] : list;

    private static PublishRule Rule(string text)
    {
        string trimmed = (text ?? "").Trim();
        if (trimmed.Length > 192 || trimmed.Split(':') is not [.. { Length: <= 1 } host, var port, var nic, var target])
        {
            throw Invalid($"publish must be {Form}", Shown(trimmed));
        }

        string[] parts = target.Split('/');
        TransportProtocol protocol = parts switch
        {
            [_] => TransportProtocol.Tcp,
            [_, var name] when name.Equals("tcp", StringComparison.OrdinalIgnoreCase) => TransportProtocol.Tcp,
            [_, var name] when name.Equals("udp", StringComparison.OrdinalIgnoreCase) => TransportProtocol.Udp,
            _ => throw Invalid("the protocol of a forwarded port is tcp or udp", Shown(trimmed)),
        };
        string guest = Ipv4Text.TryParse(nic.Trim(), out _) ? nic.Trim() : ObjectName.Check(nic, "NIC");
        return new PublishRule(protocol, Port(port, trimmed), guest, Port(parts[0], trimmed))
        {
            Host = host is [var only] ? HostName(only.Trim(), trimmed) : null,
        };
    }

    private static string HostName(string host, string rule) =>
        host.Length is > 0 and <= WireLimits.NameBytes ? host : throw Invalid($"publish must be {Form}, after the name of a host and a colon if only this host shall do it", Shown(rule));

    private static int Port(string text, string rule) =>
        int.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out int port) ? Port(port, "publish", rule) : throw Outside("publish", rule);

    private static int Port(int port, string field, string shown) => port is >= 1 and <= 65535 ? port : throw Outside(field, shown);

    private static RefusedException Outside(string field, string shown) => Invalid($"{field}: a port is a number from 1 to 65535", Shown(shown));

    private static string Shown(string text) => text.Length <= 64 ? text : text[..64] + "…";
}

using System.Collections.Immutable;
using System.Globalization;
using System.Net;
using System.Net.Sockets;
using Kcore.Contracts;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Validation;

namespace Kcore.Daemon.Catalog.Groups;

/// <summary>Who may connect to the members of a group, and to which ports.</summary>
/// <param name="Text">The rule as users write it.</param>
/// <param name="Name">
/// The group or guest that may connect (<see cref="RuleParties"/>). Null if the rule names addresses or everybody.
/// </param>
/// <param name="Network">The addresses that may connect. Null if the rule has a name, or names everybody.</param>
internal sealed record GroupRule(string Text, string? Name, IPNetwork? Network, ImmutableArray<PortRange> Ports)
{
    public const string Anybody = "any";

    /// <summary>Stands for the hosts of the cluster.</summary>
    public const string Hosts = "host";

    /// <summary>Stands for no rule, as in the commands of kctl.</summary>
    public const string Nobody = "none";

    private const int TextMax = 256;

    private const int Dns = 53;

    private static readonly ImmutableArray<string> _examples =
    [
        "SOURCE is a group, a guest, an address, a range of addresses, host or any",
        "examples: web:5432, web:80,8000-8100, 192.0.2.0/24:22, [2001:db8::/32]:22, any:53/udp",
    ];

    public bool IsForAnybody => Name is null && Network is null;

    /// <summary>Allows questions to a name server.</summary>
    public static GroupRule NamesOf(IPAddress server) => new(
        "", null, RangeOf(server),
        [PortRange.Of((int)TransportProtocol.Tcp, Dns, Dns), PortRange.Of((int)TransportProtocol.Udp, Dns, Dns)]);

    /// <summary>Returns the range that the rule names, and the IPv6 addresses of the guests in this range. Empty if the rule names no addresses.</summary>
    public IEnumerable<IPNetwork> RangesIn(ImmutableArray<DualStack> networks) =>
        Network is { } named ? networks.Select(n => n.CounterpartOf(named)).OfType<IPNetwork>().Prepend(named) : [];

    public bool Covers(PortRange port) => Ports.Any(port.Overlaps);

    /// <summary>
    /// True if the rule shows that a forwarded port to this port is not meant for everybody. One that admits some guests to everything,
    /// such as for VRRP, says nothing about clients outside.
    /// </summary>
    public bool Restricts(PortRange forwarded) => Covers(forwarded) && (Name is null || !Ports.Contains(PortRange.All));

    /// <param name="groups">All groups. One that 0.4.0 has created can be called <c>host</c>.</param>
    public bool NamesHosts(ImmutableArray<Group> groups) => Name is not null && Group.Named(Name, groups) is null;

    /// <summary>
    /// True if the rule, as an outgoing one, also lifts the limits that every guest has. A range or <c>any</c> only bounds a guest, and
    /// does not show that the user has thought of this target.
    /// </summary>
    public bool IsExplicit(ImmutableArray<Group> groups) => NamesHosts(groups) || (Network is { } range && IsOneAddress(range));

    /// <summary>Returns this rule for another name.</summary>
    public string TextFor(string name) => name + Text[Name!.Length..];

    public static bool IsKeyword(string name) => ((string[])[Anybody, Nobody, Hosts]).Contains(name, StringComparer.OrdinalIgnoreCase);

    public static IPNetwork RangeOf(IPAddress address) => new(address, address.GetAddressBytes().Length * 8);

    public static bool IsOneAddress(IPNetwork range) => range == RangeOf(range.BaseAddress);

    /// <summary>Writes an address as a rule names it.</summary>
    public static string TextOf(IPAddress address) =>
        address.AddressFamily == AddressFamily.InterNetworkV6 ? $"[{address}]" : address.ToString();

    /// <exception cref="RefusedException">InvalidArgument.</exception>
    public static GroupRule Parse(string? given)
    {
        string text = (given ?? "").Trim();
        if (text.Length is 0 or > TextMax)
        {
            throw Invalid(text, "has the form SOURCE:PORTS, SOURCE:PORTS/udp or SOURCE");
        }

        TransportProtocol? protocol = text.EndsWith("/udp", StringComparison.OrdinalIgnoreCase) ? TransportProtocol.Udp : text.EndsWith("/tcp", StringComparison.OrdinalIgnoreCase) ? TransportProtocol.Tcp : null;
        string rest = protocol is null ? text : text[..^4];
        (string source, string? ports) = rest.StartsWith('[') && rest.Split(']') is [var inside, var after] && (after.Length == 0 || after[0] == ':')
            ? (inside[1..], after.Length == 0 ? null : after[1..])
            : rest.Split(':') switch
            {
                [var only] => (only, null),
                [var before, var behind] => (before, behind),
                _ => throw Invalid(text, "has more than one colon, and an IPv6 address needs brackets"),
            };
        ImmutableArray<PortRange> ranges = ports is not null ? [.. ports.Split(',').Select(p => Range(text, p, protocol ?? TransportProtocol.Tcp))]
            : protocol is { } whole ? [PortRange.Of((int)whole, 0, ushort.MaxValue)]
            : [PortRange.All];
        string suffix = (ports is null ? "" : $":{ports.Replace(" ", "", StringComparison.Ordinal)}") + (protocol == TransportProtocol.Udp ? "/udp" : protocol is not null && ports is null ? "/tcp" : "");
        if (source.Equals(Anybody, StringComparison.OrdinalIgnoreCase))
        {
            return new GroupRule(Anybody + suffix, null, null, ranges);
        }

        if (!source.Contains('.', StringComparison.Ordinal) && !source.Contains(':', StringComparison.Ordinal))
        {
            return new GroupRule(ObjectName.Check(source, "group") + suffix, source.Trim(), null, ranges);
        }

        IPNetwork network = NetworkOf(source) ?? throw Invalid(text, $"names '{source}', which is neither an address nor a range such as 192.0.2.0/24");
        string name = IsOneAddress(network) ? network.BaseAddress.ToString() : network.ToString();
        return new GroupRule((network.BaseAddress.AddressFamily == AddressFamily.InterNetworkV6 ? $"[{name}]" : name) + suffix, null, network, ranges);
    }

    private static IPNetwork? NetworkOf(string source)
    {
        string[] parts = source.Split('/');
        bool v6 = source.Contains(':', StringComparison.Ordinal);
        return parts.Length > 2 || source.Contains('%', StringComparison.Ordinal) || !(v6 ? IPAddress.TryParse(parts[0], out IPAddress? address) : Ipv4Text.TryParse(parts[0], out address)) ? null
            : parts.Length == 1 ? new IPNetwork(address, v6 ? 128 : 32)
            : IPNetwork.TryParse(source, out IPNetwork range) ? range
            : null;
    }

    private static PortRange Range(string text, string ports, TransportProtocol protocol)
    {
        string[] ends = ports.Split('-');
        return ends.Length <= 2 && Port(ends[0]) is { } first && Port(ends[^1]) is { } last && first <= last
            ? PortRange.Of((int)protocol, first, last)
            : throw Invalid(text, "must have ports from 1 to 65535");

        static int? Port(string port) => int.TryParse(port, NumberStyles.AllowLeadingWhite | NumberStyles.AllowTrailingWhite, CultureInfo.InvariantCulture, out int number) && number is >= 1 and <= ushort.MaxValue ? number : null;
    }

    private static RefusedException Invalid(string text, string problem) =>
        Errors.Invalid(
            $"the rule '{(text.Length <= 64 ? text : text[..64] + "…")}' {problem}", Remedy.Run("kctl help create group"), _examples);
}

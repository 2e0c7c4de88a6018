using System.Globalization;
using Kcore.Daemon.Catalog.Facts;

namespace Kcore.Daemon.Catalog.Groups;

/// <summary>The protocol and the port of a connection.</summary>
/// <param name="Protocol"><c>tcp</c>, <c>udp</c>, or the number of another protocol.</param>
/// <param name="Number">Has no meaning for protocols without ports.</param>
internal readonly record struct RulePort(string Protocol, int Number)
{
    public PortRange Range => PortRange.Of(
        Protocol switch
        {
            "tcp" => (int)TransportProtocol.Tcp,
            "udp" => (int)TransportProtocol.Udp,
            _ => int.Parse(Protocol, CultureInfo.InvariantCulture),
        },
        Number,
        Number);

    /// <summary>Returns the narrowest rule that covers this port for a group, a guest or an address.</summary>
    public string RuleFor(string party) => Protocol switch
    {
        "tcp" => $"{party}:{Number}",
        "udp" => $"{party}:{Number}/udp",
        _ => party,
    };

    public override string ToString() => Protocol is "tcp" or "udp" ? $"{Protocol} {Number}" : $"protocol {Protocol}";
}

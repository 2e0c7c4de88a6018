using System.Net;
using System.Net.Sockets;
using Kcore.Contracts;
using Kcore.Daemon.Catalog.Facts;

namespace Kcore.Daemon.Catalog.Validation;

/// <summary>Reads whether a new network has IPv6, and with which prefix.</summary>
internal static class Ipv6Request
{
    /// <returns>See <see cref="NetworkSpec.Prefix6"/>.</returns>
    /// <exception cref="RefusedException">InvalidArgument, naming the field.</exception>
    public static IPAddress? PrefixOf(CreateNetworkRequest request, NetworkType type)
    {
        string? text = string.IsNullOrWhiteSpace(request.Ipv6Prefix) ? null : request.Ipv6Prefix.Trim();
        if (text is null && request.Ipv6 != true)
        {
            return null;
        }

        CreateNetworkRequest without = request with { Ipv6 = null, Ipv6Prefix = null };
        if (type == NetworkType.Bridge && !request.EnableOutboundNat)
        {
            throw Invalid("a bridge network takes no ipv6: its guests get their IPv6 addresses from the LAN", without);
        }

        if (text is null)
        {
            return IPAddress.IPv6Any;
        }

        if (request.Ipv6 == false)
        {
            throw Invalid("ipv6-prefix and ipv6=false exclude each other", request with { Ipv6 = null }, text);
        }

        string[] parts = text.Split('/');
        if (parts.Length > 2 || !IPAddress.TryParse(parts[0], out IPAddress? address) || address is not { AddressFamily: AddressFamily.InterNetworkV6, ScopeId: 0 })
        {
            throw Invalid("ipv6-prefix must be an IPv6 prefix such as 2001:db8:5:1::/64", request with { Ipv6 = true, Ipv6Prefix = null }, text);
        }

        IPAddress prefix = Ipv6.FirstOf(address);
        return !Ipv6.IsPrefix(prefix) ? throw Invalid("ipv6-prefix must be a prefix of global or unique local addresses", request with { Ipv6 = true, Ipv6Prefix = null }, text)
            : parts.Length == 2 && parts[1].Trim() != "64" ? throw Invalid("ipv6-prefix must have the length 64", request with { Ipv6Prefix = $"{prefix}/{Ipv6.PrefixLength}" }, text)
            : prefix;
    }

    /// <summary>Returns the text of a prefix that the user chose. Null without IPv6, and if the prefix follows from the id of the network.</summary>
    public static string? TextOf(IPAddress? prefix) => prefix is null || prefix.Equals(IPAddress.IPv6Any) ? null : $"{prefix}/{Ipv6.PrefixLength}";

    private static RefusedException Invalid(string message, CreateNetworkRequest instead, string? prefix = null) => Errors.Invalid(
        message, KctlCommand.Of(instead), prefix is null ? [] : [$"ipv6-prefix: {(prefix.Length <= 64 ? prefix : prefix[..64] + "…")}"]);
}

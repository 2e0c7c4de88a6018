using System.Net;
using Kcore.Contracts;
using Kcore.Daemon.Catalog.Validation;
using Kcore.Daemon.Catalog.View;

namespace Kcore.Daemon.Catalog.Networks;

/// <summary>The setting with the address of the cluster in the LAN of its hosts. One node has this address at a time.</summary>
internal static class ClusterAddress
{
    public const string Setting = "address", Off = "off";

    /// <returns>Null if the cluster has no address.</returns>
    public static IPAddress? Of(CatalogView view) =>
        view.Settings.GetValueOrDefault(Setting) is { } setting && Ipv4Text.TryParse(setting.Value, out IPAddress? address) ? address : null;

    /// <summary>Reads what a user has typed. A prefix length is allowed and not needed, because the hosts know their LAN.</summary>
    /// <returns>No address for <c>off</c> and <c>none</c>.</returns>
    /// <exception cref="RefusedException">InvalidArgument.</exception>
    public static (IPAddress? Address, int? PrefixLength) Parse(string text) => text.Trim().ToLowerInvariant().Split('/') switch
    {
        [Off or "none"] => (null, null),
        [var given] when Ipv4Text.TryParse(given, out IPAddress? address) => (address, null),
        [var given, var length] when Ipv4Text.TryParse(given, out IPAddress? address) && byte.TryParse(length, out byte bits) && bits <= 32 => (address, bits),
        _ => throw Errors.Invalid(
            "address must be a free IPv4 address in the LAN of the hosts, or off",
            Remedy.ListNodes, $"address: {(text.Length <= 64 ? text : text[..64] + "…")}"),
    };
}

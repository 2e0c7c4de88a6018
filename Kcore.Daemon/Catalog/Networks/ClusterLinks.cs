using System.Globalization;
using System.Net;
using Kcore.Contracts;
using Kcore.Daemon.Catalog.Validation;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Cluster.Addressing;

namespace Kcore.Daemon.Catalog.Networks;

/// <summary>The setting with the further networks between hosts, in the order of preference.</summary>
internal static class ClusterLinks
{
    public const string Setting = "links";

    private const string Off = "off";
    private const int ShownMax = 64;

    public static ValueList<IPNetwork> Of(CatalogView view) =>
        [.. Words(view.Settings.GetValueOrDefault(Setting)?.Value ?? "").Select(SubnetOf).OfType<IPNetwork>().Take(LinkEnd.Max)];

    public static string TextOf(ValueList<IPNetwork> links) => links is [] ? Off : links.ToString();

    /// <summary>Reads what a user has typed: subnets, or addresses of a host with their prefix length, or <c>off</c>.</summary>
    /// <exception cref="RefusedException">InvalidArgument.</exception>
    public static ValueList<IPNetwork> Parse(string text)
    {
        string[] words = Words(text.ToLowerInvariant());
        if (words is [Off or "none"])
        {
            return [];
        }

        if (words.Length is 0 or > LinkEnd.Max)
        {
            throw Invalid($"give 1 to {LinkEnd.Max} links, or off");
        }

        ValueList<IPNetwork> links = [.. words.Select(word => SubnetOf(word) ?? throw NoSubnet(word)).Distinct()];
        IEnumerable<string> overlaps = from a in links from b in links where a != b && HostSubnets.Overlap(a, b) select $"{a} and {b}";
        return overlaps.FirstOrDefault() is { } both ? throw Invalid($"the links {both} overlap") : links;
    }

    /// <exception cref="RefusedException">FailedPrecondition: the cluster uses the subnet for something else.</exception>
    public static void Check(IPNetwork link, CatalogView view)
    {
        if (view.Nodes.Values.Where(n => link.Contains(n.HostAddress)).MinBy(n => n.Name, StringComparer.Ordinal) is { } node)
        {
            throw Errors.Precondition(
                $"{link} contains {node.HostAddress}, the advertised address of node {node.Name}",
                Remedy.ListNodes,
                "the advertised network is always the last link; name only further networks");
        }

        if (view.AllNetworks.FirstOrDefault(n => n.Spec.Type != Facts.NetworkType.Bridge && HostSubnets.Overlap(link, n.Spec.Subnet))
            is { } network)
        {
            throw Errors.Precondition($"{link} overlaps {network.Spec.Subnet} of network {network.Name}", Remedy.ListNetworks);
        }
    }

    private static string[] Words(string text) => text.Replace(',', ' ').Split(default(char[]), StringSplitOptions.RemoveEmptyEntries);

    private static IPNetwork? SubnetOf(string text) =>
        text.Split('/') is [var given, var length]
        && Ipv4Text.TryParse(given, out IPAddress? address) && address.GetAddressBytes()[0] is > 0 and < 224 and not 127
        && byte.TryParse(length, NumberStyles.None, CultureInfo.InvariantCulture, out byte bits) && bits is >= 8 and <= 31
            ? Ipv4.Subnet(address, bits)
            : null;

    private static RefusedException NoSubnet(string word) => Invalid(
        $"link '{(word.Length <= ShownMax ? word : word[..ShownMax] + "…")}' is no IPv4 subnet from /8 to /31, such as 10.99.0.0/24");

    private static RefusedException Invalid(string cause) => Errors.Invalid(cause, Remedy.Run("ip -4 -brief address"));
}

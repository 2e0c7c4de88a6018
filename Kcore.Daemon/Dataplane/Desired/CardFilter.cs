using System.Collections.Immutable;

namespace Kcore.Daemon.Dataplane.Desired;

/// <summary>
/// Keeps the LANs of a host apart. Guests need forwarding, but the kernel then forwards between all devices. The rules match only packets from one card to
/// another, so those of Docker, libvirt and VPNs pass.
/// </summary>
internal static class CardFilter
{
    /// <summary>The IP versions that the host forwards only because Kcore has turned forwarding on.</summary>
    public const string Unrouted = "inet unrouted";

    /// <summary>These rules follow the one that accepts a packet which leaves by the device on which it has arrived.</summary>
    public static readonly ImmutableArray<string> Drops =
    [
        "oifname != @cards accept",

        // A NIC without an address is not in the set. The kernel gives hardware no kind, so the comparison fails for it.
        "iifname != @cards iifname != \"eth*\" meta iifkind != { \"bond\", \"vlan\" } accept",
        "meta nfproto @unrouted drop",
    ];

    /// <summary>Another program, such as kube-proxy, forwards a port of one card to a machine behind another card on purpose.</summary>
    public const string AcceptTranslated = "iifname @cards oifname @cards ct status dnat accept";

    /// <summary>Empty if the host is a router.</summary>
    public const string Cards = "inet cards";

    public static ImmutableArray<NftSkeleton.SetDefinition> Sets { get; } =
        [new(NftSkeleton.Inet, "cards", "ifname"), new(NftSkeleton.Inet, "unrouted", "nf_proto")];

    public static IEnumerable<(string Set, string Element)> Elements(NodeIntent? self) =>
        from card in self?.SeparateCards ?? []
        from element in (IEnumerable<(string, string)>)[(Cards, card), ("inet within", $"{card} . {card}")]
        select element;

    /// <summary>Returns the tables with the IP versions that must not pass between cards.</summary>
    /// <param name="settings">The settings for forwarding that are off without Kcore.</param>
    public static NftTables With(NftTables tables, NodeIntent? self, ImmutableArray<string> settings)
    {
        ImmutableSortedSet<string> versions =
            self is { SeparateCards.Count: > 0 } ? [.. settings.Select(s => s == Sysctl.Forwarding ? "ipv4" : "ipv6")] : [];
        return tables.Elements[Unrouted].SetEquals(versions) ? tables : tables with { Elements = tables.Elements.SetItem(Unrouted, versions) };
    }
}

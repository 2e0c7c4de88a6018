namespace Kcore.Daemon.Catalog.Facts;

/// <summary>The devices with which one node connects a network to a physical network.</summary>
/// <param name="Uplink">The card or bridge of the host, under its present name. With a VLAN, the device that carries it.</param>
/// <param name="Bridge">The bridge of the guests. Equal to <paramref name="Uplink"/> if they are on a bridge of the host.</param>
/// <param name="Mtu">In bytes.</param>
internal sealed record LanConnection(string Uplink, string Bridge, int Mtu)
{
    /// <summary>True if guests only reach the guests of their node, because the card has no carrier.</summary>
    public bool IsDown { get; init; }
}

using System.Net;
using Kcore.Contracts;

namespace Kcore.Daemon.Dataplane.HostBridges;

/// <summary>Why the address of a card cannot move to a bridge.</summary>
internal sealed record CardObstacle(string Cause, string WayOut, Remedy Next);

/// <summary>A network card whose address is about to move to a bridge. Pure.</summary>
/// <param name="Address">Its first IPv4 address.</param>
/// <param name="IsLeased">This address has a limited lifetime.</param>
internal sealed record HostCard(string Name, CardClient Client, IPAddress? Address, bool IsLeased)
{
    private const string OwnBridge = "create a bridge in the network configuration of the host, which Kcore then uses";

    /// <summary>The device exists, has a MAC, and is neither a bridge nor a port of another device.</summary>
    public bool CanBePort { get; init; } = true;

    public bool IsWireless { get; init; }

    /// <summary>A device has the name of the new bridge.</summary>
    public bool IsNameTaken { get; init; }

    public CardObstacle? Obstacle(string bridge) => this switch
    {
        { IsNameTaken: true } => new(
            $"this host has a device {bridge} already",
            "the new bridge needs this name; a network with another name gets another bridge",
            Remedy.Run($"ip -details link show {bridge}")),
        { CanBePort: false } => new(
            $"{Name} is not a physical NIC that could become a port of {bridge}", "name another one with --uplink",
            Remedy.Run("ip -brief link")),
        { IsWireless: true } => new(
            $"{Name} is a Wi-Fi NIC, and an access point accepts no frames with the MACs of guests",
            "name a wired NIC with --uplink, or use a nat network with port forwarding",
            Remedy.Run("ip -brief link")),
        { Client: CardClient.NetworkManager, IsLeased: true } => ByNetworkManager(),
        { Client: CardClient.None, IsLeased: true } => new(
            $"the address of {Name} comes from a DHCP client that neither ifupdown nor systemd-networkd has started", OwnBridge,
            Remedy.Run("ip -brief address")),
        _ => null,
    };

    /// <summary>Also refuses what can lock an administrator out although the host itself still reaches others.</summary>
    public CardObstacle? ObstacleWithoutConfirmation(string bridge) =>
        Obstacle(bridge) ?? (Client == CardClient.NetworkManager ? ByNetworkManager() : null);

    private CardObstacle ByNetworkManager() =>
        new($"NetworkManager configures {Name}, and Kcore cannot move its connections", OwnBridge, Remedy.Run("nmcli device"));
}

using System.Net;
using Kcore.Contracts;

namespace Kcore.Daemon.Dataplane.HostBridges;

/// <summary>Why the address of a card cannot move to a bridge.</summary>
internal sealed record CardObstacle(string Cause, string WayOut, Remedy Next)
{
    /// <summary>It usually ends within seconds, without the user.</summary>
    public bool IsPassing { get; init; }
}

/// <summary>A network card whose address is about to move to a bridge. Pure.</summary>
/// <param name="Address">Its first IPv4 address.</param>
/// <param name="IsLeased">This address has a limited lifetime.</param>
internal sealed record HostCard(string Name, CardUsers Users, IPAddress? Address, bool IsLeased)
{
    /// <summary>After this time, a card moves without an address, because its DHCP server may be a guest that needs the bridge.</summary>
    public static readonly TimeSpan AddressWithin = TimeSpan.FromSeconds(45);

    public string Mac { get; init; } = "";

    /// <summary>How long the card has been without an address.</summary>
    public TimeSpan BareFor { get; init; }

    /// <summary>The card has left its bridge and is down, as after ifdown.</summary>
    public bool IsSwitchedOff { get; init; }

    /// <summary>The device exists, has a MAC, and is neither a bridge nor a port of another device.</summary>
    public bool CanBePort { get; init; } = true;

    public bool IsWireless { get; init; }

    /// <summary>A device has the name of the new bridge.</summary>
    public bool IsNameTaken { get; init; }

    private string OwnBridge => "create a bridge, which Kcore then uses: " + Users switch
    {
        { Client: CardClient.NetworkManager } =>
            $"run 'nmcli connection add type bridge ifname br0 bridge.stp no bridge.mac-address {Mac}' and "
            + $"'nmcli connection add type ethernet ifname {Name} master br0', move the settings, and delete the former connection",
        { IsNetplan: true } =>
            $"in /etc/netplan, add 'bridges: {{br0: {{interfaces: [{Name}], macaddress: \"{Mac}\"}}}}', and move the settings to br0",
        { Client: CardClient.Networkd } =>
            $"in /etc/systemd/network, write '[NetDev]', 'Name=br0', 'Kind=bridge' and 'MACAddress={Mac}' to br0.netdev, "
            + $"replace {Name} by br0, and write '[Match]', 'Name={Name}', '[Network]' and 'Bridge=br0' to port.network",
        _ => $"install bridge-utils; in /etc/network/interfaces, replace {Name} by br0 and 'allow-hotplug' by 'auto', "
            + $"and add 'bridge_ports {Name}' and 'bridge_hw {Mac}'",
    };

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
        { Users.IsBusy: true } => Passing($"ifup or ifdown is still running for {Name}", Remedy.Run("ps -f -C ifup,ifdown")),
        { IsSwitchedOff: true } => Passing($"{Name} is down", Remedy.Run($"ifup {Name}")),
        { Users.Dependant: { } dependant } => new(
            $"{dependant} uses {Name}, and needs the name of a permanent bridge", OwnBridge, Remedy.Run("ip -brief address")),
        { Users.Client: CardClient.NetworkManager, IsLeased: true } => ByNetworkManager(),
        { Users.Client: CardClient.None, IsLeased: true } => new(
            $"the address of {Name} comes from a DHCP client that neither ifupdown nor systemd-networkd has started", OwnBridge,
            Remedy.Run("ip -brief address")),
        _ => null,
    };

    /// <summary>Also refuses what can lock an administrator out although the host itself still reaches others.</summary>
    public CardObstacle? ObstacleWithoutConfirmation(string bridge) =>
        Obstacle(bridge) ?? (Users.Client == CardClient.NetworkManager ? ByNetworkManager() : WaitForAddress());

    public CardObstacle? WaitForAddress() =>
        Address is null && BareFor < AddressWithin ? Passing($"{Name} has no address yet", Remedy.Run("ip -brief address")) : null;

    private static CardObstacle Passing(string cause, Remedy next) =>
        new(cause, "the NIC joins the bridge when it is configured", next) { IsPassing = true };

    private CardObstacle ByNetworkManager() =>
        new($"NetworkManager configures {Name}, and Kcore cannot move its connections", OwnBridge, Remedy.Run("nmcli device"));
}

using System.Collections.Immutable;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Networks;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Gossip;

namespace Kcore.Daemon.Dataplane.HostNics;

/// <summary>The device that a network uses on this host now.</summary>
/// <param name="Card">The card or bridge that was named or chosen, under its present name.</param>
/// <param name="Device">How a network on all nodes uses it.</param>
internal sealed record UplinkChoice(string Card, LanDevice Device);

/// <summary>Finds the uplinks of networks among the devices of the host, also after a card has got another name. Pure.</summary>
internal static class CardRules
{
    /// <summary>True if the network names a device, or lets each node choose one.</summary>
    public static bool HasUplink(NetworkSpec spec) => spec.AllNodes || spec.Uplink is not (null or NetworkSpec.NoUplink);

    /// <param name="last">What the last call returned for this network, also before a reboot.</param>
    /// <param name="isPatient">
    /// True while a card that the host has used may only be waiting for its address: at boot, or while the address moves to a bridge and back.
    /// </param>
    /// <returns>The memory is unchanged while the device is missing.</returns>
    public static (UplinkChoice Choice, CardMemory? Memory) Choose(
        NetworkSpec spec, NodeId self, Underlay underlay, ImmutableArray<HostInterface> devices, CardMemory? last, bool isPatient)
    {
        string? named = spec.UplinkOf(self);
        CardMemory? known = last?.Named == named ? last : null;
        string? card = named is not null && known is not null ? Find(known, devices) ?? named : named;
        LanDevice device = card is null ? LanDevice.Of(spec, self, underlay, devices) : LanDevice.Named(card, underlay, devices);

        // The DHCP server of the host can be a guest of this network. The guest must start while the host has no address in the LAN.
        if (device.Use == LanDeviceUse.OtherLan && known is { IsHosts: true } && Find(known, devices) is { } before)
        {
            card = before;
            device = LanDevice.Named(card, underlay, devices);
        }

        card ??= device.Name;
        if (device.Use == LanDeviceUse.SpareCard && (named is null || (isPatient && known is { IsHosts: true })))
        {
            device = device with { Use = LanDeviceUse.HostCard };
        }

        return (new UplinkChoice(card, device), device.Use is LanDeviceUse.Unusable or LanDeviceUse.OtherLan ? last
            : new CardMemory(named, card, devices.FirstOrDefault(d => d.Name == card)?.CardMac, device.Use != LanDeviceUse.SpareCard));
    }

    /// <summary>
    /// Returns the present name of a device. The MAC decides first, because two cards can exchange their names. The ports of a bond have the same MAC, and a
    /// replaced card has a new one. Then the name decides.
    /// </summary>
    private static string? Find(CardMemory known, ImmutableArray<HostInterface> devices) =>
        devices.Where(d => known.Mac is not null && d.CardMac == known.Mac).ToArray() is [var only]
            ? only.Name
            : devices.FirstOrDefault(d => d.Name == known.Device)?.Name;
}

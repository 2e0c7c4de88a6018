using System.Net.Sockets;
using Kcore.Daemon.Dataplane.Apply;
using Kcore.Netlink.Route;

namespace Kcore.Daemon.Dataplane.HostBridges;

/// <summary>Moves the addresses, the routes and the DHCP client of a card to a bridge and back. The callers decide when.</summary>
internal sealed class HostBridgeMover(HostBridgeScript script, NetworkdPorts ports)
{
    public static LinkInfo? Find(string device)
    {
        using RouteSocket socket = RouteSocket.Open();
        return LinkName.IsValid(device) ? socket.FindLink(device) : null;
    }

    /// <summary>Returns the host's own IPv4 addresses on a device. Floating addresses, which are secondary or have a prefix of 32 bits, come last.</summary>
    public static AddressInfo[] AddressesOf(string device)
    {
        int? index = Find(device)?.Index;
        using RouteSocket socket = RouteSocket.Open();
        return
        [
            .. socket.DumpAddresses()
                .Where(a => a.LinkIndex == index && a is { Address.AddressFamily: AddressFamily.InterNetwork, Scope: 0, Protocol: not KcoreMark.Protocol })
                .Where(a => !a.IsOfCluster)
                .OrderBy(a => a.Flags.HasFlag(AddressFlags.Secondary) || a.PrefixLength == 32),
        ];
    }

    /// <summary>Returns the IAID that systemd-networkd uses on a card, if it has a lease.</summary>
    public static uint? IaidOf(string card) => Find(card) is { } link ? NetworkdFiles.IaidOf(link.Index) : null;

    public async Task<HostCard> ReadAsync(string bridge, string card, CancellationToken token)
    {
        bool canBePort = Find(card) is { Kind: not "bridge", Master: null, Mac: not null };
        AddressInfo? first = AddressesOf(card).FirstOrDefault();
        CardClient client = canBePort ? await script.ClientAsync(bridge, card, token) : CardClient.None;
        return new HostCard(card, client, first?.Address, first?.Flags.HasFlag(AddressFlags.Permanent) == false)
        {
            CanBePort = canBePort,
            IsWireless = canBePort && Directory.Exists($"/sys/class/net/{card}/phy80211"),
            IsNameTaken = Find(bridge) is not null,
        };
    }

    /// <summary>Returns the cause of a failure, or null. After a failure, the caller must call <see cref="BackAsync"/>.</summary>
    /// <param name="iaid">The IAID of an earlier move. It is used if the card has no lease now.</param>
    /// <param name="trial">After this time, the move is undone also without the daemon, unless <see cref="HostBridgeScript.KeepAsync"/> is called.</param>
    public async Task<string?> MoveAsync(string bridge, string card, uint? iaid, TimeSpan? trial, CancellationToken token)
    {
        string? networkd = Find(card) is { } link && await script.ClientAsync(bridge, card, token) == CardClient.Networkd
            ? NetworkdConfiguration.ForBridge(bridge, NetworkdFiles.Of(card, link.Index), IaidOf(card) ?? iaid)
            : null;
        script.Prepare(bridge, card, networkd);
        return await script.MoveAsync(bridge, card, trial, token);
    }

    /// <summary>Moves again if another program has configured the card again, taken it from the bridge, or deleted the bridge.</summary>
    /// <exception cref="DataplaneException">The repair failed.</exception>
    public async Task RepairAsync(string bridge, string card, uint? iaid, CancellationToken token)
    {
        if (Find(card) is not { } link)
        {
            return;
        }

        bool isPort = link.Master is { } master && master == Find(bridge)?.Index;
        if (isPort && !script.IsMoved(bridge))
        {
            // An older version has created the bridge.
            script.Prepare(bridge, card, networkd: null);
        }

        // A card that is a port of another device stays there, because an administrator has put it there.
        bool isBroken = isPort ? AddressesOf(card).Length > 0 : link.Master is null;
        if (isBroken && await MoveAsync(bridge, card, iaid, trial: null, token) is { } failure)
        {
            throw new DataplaneException(failure);
        }
    }

    /// <summary>Idempotent.</summary>
    /// <exception cref="DataplaneException">The address is still on the bridge.</exception>
    public async Task BackAsync(string bridge, string card, CancellationToken token)
    {
        if (Find(card) is { Master: { } master } && master == Find(bridge)?.Index)
        {
            script.Prepare(bridge, card, networkd: null);
        }

        // Older versions wrote a drop-in for the card.
        ports.Release(card);
        if (await script.BackAsync(bridge, card, token) is { } failure)
        {
            throw new DataplaneException(failure);
        }
    }
}

using System.Collections.Concurrent;
using System.Net.Sockets;
using Kcore.Daemon.Dataplane.Apply;
using Kcore.Netlink.Route;

namespace Kcore.Daemon.Dataplane.HostBridges;

/// <summary>Moves the addresses, the routes and the DHCP client of a card to a bridge and back. The callers decide when.</summary>
internal sealed class HostBridgeMover(HostBridgeScript script, NetworkdPorts ports, BridgeReturnCheck returns, TimeProvider time)
{
    private readonly ConcurrentDictionary<string, long> _bareSince = new(StringComparer.Ordinal);
    private readonly ConcurrentDictionary<string, DateTime[]> _followed = new(StringComparer.Ordinal);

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
        LinkInfo? link = Find(card);
        bool canBePort = link is { Kind: not "bridge", Master: null, Mac: not null };
        AddressInfo? first = AddressesOf(card).FirstOrDefault();
        CardUsers users = canBePort ? await script.InspectAsync(bridge, card, token) : new(CardClient.None);
        if (first is not null)
        {
            _bareSince.TryRemove(card, out _);
        }

        return new HostCard(card, users, first?.Address, first?.Flags.HasFlag(AddressFlags.Permanent) == false)
        {
            Mac = string.Join(':', (link?.Mac?.GetAddressBytes() ?? []).Select(b => Convert.ToHexStringLower([b]))),
            BareFor = first is null ? time.GetElapsedTime(_bareSince.GetOrAdd(card, time.GetTimestamp())) : TimeSpan.Zero,
            CanBePort = canBePort,
            IsSwitchedOff = script.IsReleased(bridge) && link is { IsUp: false },
            IsWireless = canBePort && Directory.Exists($"/sys/class/net/{card}/phy80211"),
            IsNameTaken = Find(bridge) is not null && !script.IsMoved(bridge),
        };
    }

    /// <summary>Starts a trial (<see cref="LanBridgeTrial"/>). Returns the cause of a failure, or null.</summary>
    /// <param name="iaid">The IAID of an earlier move. It is used if the card has no lease now.</param>
    public async Task<string?> MoveAsync(string bridge, string card, uint? iaid, TimeSpan trial, CancellationToken token)
    {
        string? networkd = Find(card) is { } link && await script.InspectAsync(bridge, card, token) is { Client: CardClient.Networkd }
            ? NetworkdConfiguration.ForBridge(bridge, card, NetworkdFiles.Of(card, link.Index), IaidOf(card) ?? iaid)
            : null;
        script.Prepare(bridge, card, networkd);
        _bareSince.TryRemove(card, out _);
        return await script.MoveAsync(bridge, card, trial, token);
    }

    /// <summary>
    /// Releases the card if another program has configured it again, taken it from the bridge, or deleted the bridge. The caller then
    /// moves it again.
    /// </summary>
    /// <exception cref="DataplaneException">The script failed.</exception>
    public async Task RepairAsync(string bridge, string card, CancellationToken token)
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
        DateTime[] written = [.. FilesToFollow(bridge, link.Index).Select(File.GetLastWriteTimeUtc)];
        if (isPort ? AddressesOf(card).Length > 0 : link.Master is null)
        {
            await script.ReleaseAsync(bridge, card, token);
        }
        else if (!_followed.TryGetValue(bridge, out DateTime[]? known) || !known.SequenceEqual(written))
        {
            await script.FollowAsync(bridge, card, token);
            _followed[bridge] = written;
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

        bool isOnBridge = script.IsMoved(bridge) && !script.IsReleased(bridge) && !script.IsOnTrial(bridge) && Find(bridge) is not null;
        HostNetworking? before = isOnBridge ? await script.ShowAsync(bridge, card, bridge, token) : null;

        // Older versions wrote a drop-in for the card.
        ports.Release(card);
        if (await script.BackAsync(bridge, card, token) is { } failure)
        {
            throw new DataplaneException(failure);
        }

        if (before is not null)
        {
            returns.Expect(bridge, card, before);
        }
    }

    /// <summary>The leases of the bridge, and the state of the card in systemd-networkd.</summary>
    private static string[] FilesToFollow(string bridge, int card) =>
    [
        $"/var/lib/dhcp/dhclient.{bridge}.leases", $"/var/lib/dhcp/dhclient6.{bridge}.leases",
        $"/var/lib/dhcpcd/{bridge}.lease", $"/var/lib/dhcpcd/{bridge}.lease6", $"/run/systemd/netif/links/{card}",
    ];
}

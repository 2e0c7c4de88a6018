using Kcore.Daemon.Catalog.Networks;

namespace Kcore.Daemon.Dataplane.HostBridges;

internal enum LanBridgeStep
{
    None,

    /// <summary>The first move to the bridge. It needs a turn.</summary>
    Move,

    /// <summary>The move after a reboot or a restart of the network. It needs no turn, so that guests start without the cluster.</summary>
    Restore,

    /// <summary>Compares the kernel with the record.</summary>
    Repair,

    /// <summary>Undoes a move whose check did not end.</summary>
    Abort,

    /// <summary>Moves the address back to the card for good. It needs a turn.</summary>
    Return,

    /// <summary>Removes a record that has no bridge.</summary>
    Forget,
}

/// <summary>What a network on all nodes asks of this node.</summary>
/// <param name="Uplink">The device that the network names for this node.</param>
/// <param name="Device">Null until the data plane has chosen it.</param>
internal sealed record WantedLan(string Uid, string? Uplink, LanDevice? Device);

/// <summary>The state of the host, for one network.</summary>
internal sealed record LanHost
{
    /// <inheritdoc cref="HostBridgeScript.IsMoved"/>
    public bool IsMoved { get; init; }

    /// <inheritdoc cref="HostBridgeScript.IsOnTrial"/>
    public bool IsOnTrial { get; init; }

    /// <summary>The card exists and is not a port of another device.</summary>
    public bool IsCardFree { get; init; }

    /// <inheritdoc cref="HostBridgeScript.IsReleased"/>
    public bool IsReleased { get; init; }

    /// <summary>The catalog has been compared with that of a peer since the start.</summary>
    public bool IsCatalogCurrent { get; init; }
}

/// <summary>Decides the next step for one network on all nodes. Pure.</summary>
internal static class LanBridgeRule
{
    public static LanBridgeStep Next(WantedLan? wanted, LanBridge? record, LanHost host) => record switch
    {
        null => wanted?.Device?.Use == LanDeviceUse.HostCard && host.IsCatalogCurrent ? LanBridgeStep.Move : LanBridgeStep.None,
        { Failure: not null } => host.IsCatalogCurrent && (wanted?.Uid != record.Uid || wanted.Uplink != record.Uplink)
            ? LanBridgeStep.Forget
            : LanBridgeStep.None,
        _ when !record.IsProven || host.IsOnTrial => LanBridgeStep.Abort,
        _ when !IsWanted(wanted, record) => !host.IsCatalogCurrent ? LanBridgeStep.None : host.IsMoved ? LanBridgeStep.Return : LanBridgeStep.Forget,
        _ when host is { IsMoved: true, IsReleased: false } => LanBridgeStep.Repair,
        _ => host.IsCardFree ? LanBridgeStep.Restore : host.IsMoved ? LanBridgeStep.Return : LanBridgeStep.Forget,
    };

    /// <summary>The card stays while the network names the same device. The node's own choice would change whenever the bridge has lost its lease.</summary>
    private static bool IsWanted(WantedLan? wanted, LanBridge record) =>
        wanted is not null && (wanted.Uplink == record.Uplink || wanted.Device is not { Name: var name } || name == record.Card || name == record.Bridge);
}

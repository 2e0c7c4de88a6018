using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Naming;
using Kcore.Daemon.Catalog.Networks;
using Kcore.Daemon.Catalog.Validation;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Daemon.Dataplane.Apply;
using Kcore.Daemon.Dataplane.Facts;
using Kcore.Daemon.Events;
using Kcore.Daemon.Findings;
using Kcore.Daemon.Persistence;
using Kcore.Daemon.Reconciliation;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Dataplane.HostBridges;

/// <summary>
/// Moves the address of the host from its network card to a bridge, so that guests can use the same card. Without a confirmation, the address moves back, because
/// an administrator who has lost the connection cannot undo the change. It also moves back when the network is deleted.
/// </summary>
internal sealed partial class HostBridgeLoop(
    JsonRecordFile<HostBridge> file, LocalNode self, CatalogHub catalog, NetworkService networks, DeletionGate gate, DataplaneFeed feed,
    Published<Underlay> underlay, HostBridgeMover mover, HostBridgeScript script, BridgeFirewall firewall, EventLog events,
    LanBridgeTrial trial, TimeProvider time, ILogger logger)
    : HostReconciler("the address of this host", time, logger, Recheck), IDisposable
{
    /// <summary>How long the host waits for a confirmation.</summary>
    public static readonly TimeSpan ConfirmWithin = TimeSpan.FromSeconds(60);

    private static readonly TimeSpan Recheck = TimeSpan.FromSeconds(1);

    /// <summary>How long a request waits until the bridge of a deleted network is gone.</summary>
    private static readonly TimeSpan RemovalWithin = TimeSpan.FromSeconds(5);

    private readonly SemaphoreSlim _turn = new(1, 1);
    private HostBridge? _present = file.Read();
    private volatile Finding? _failure;

    public override IEnumerable<Finding> Findings => _failure is { } failure ? [.. base.Findings, failure] : base.Findings;

    /// <summary>Moves the address, and returns the request for a network on the new bridge.</summary>
    /// <exception cref="RefusedException">The address cannot be moved. Nothing has changed.</exception>
    public async Task<CreateNetworkRequest> MoveAsync(CreateNetworkRequest request, CancellationToken token)
    {
        string name = (request.Name ?? "").Trim();
        if (!string.Equals(request.Type?.Trim(), "bridge", StringComparison.OrdinalIgnoreCase) || request.VlanId != 0 || (request.TargetNode is { Length: > 0 } target && target != self.Name))
        {
            throw Errors.Invalid(
                "--move-host-ip needs --type bridge without a VLAN, on the host whose address moves",
                Remedy.Declare("kctl create network --help"), "it moves the address of the host on which it is run");
        }

        // The network that has the address may have been deleted a moment ago.
        await InTurnAsync(LookAsync, token);
        using Turn turn = await Turn.TakeAsync(_turn, token);
        if (_present is { } other)
        {
            throw Errors.Precondition(
                $"{other.Bridge} has the address of this host already",
                KctlCommand.Of(request with { MoveHostIp = null, Uplink = other.Bridge }));
        }

        // Check the rest of the request first. The card itself is checked below.
        string bridge = DerivedNames.Bridge(name);
        _ = await networks.TryAsync([request with { MoveHostIp = null, Uplink = "none" }], updates: false, token);

        // The address must not move to the bridge of a deleted network, because the host would lose it together with this bridge.
        await feed.WhenRemovedAsync(name, RemovalWithin, token);
        string card = string.IsNullOrWhiteSpace(request.Uplink) ? await AdvertisedCardAsync(token) : request.Uplink.Trim();
        LanDevice.Named(card, underlay.Current, HostInterfaceReader.Read()).RequireLan();
        HostCard found = await mover.ReadAsync(bridge, card, token);
        if (!found.IsNameTaken && HostBridgeMover.Find(card) is { Kind: "bridge" })
        {
            throw Errors.Precondition(
                $"{card} is not a physical NIC that could become a port of {bridge}",
                KctlCommand.Of(request with { MoveHostIp = null, Uplink = card }),
                "without --move-host-ip, --uplink uses a bridge that exists");
        }

        if ((found.Obstacle(bridge) ?? await firewall.ObstacleAsync(bridge, card, token)) is { } obstacle)
        {
            throw Errors.Precondition(obstacle.Cause, obstacle.Next, obstacle.WayOut);
        }

        if (found.Address is null)
        {
            throw Errors.Precondition(
                $"{card} has no address to move", Remedy.Run("ip -brief address"), "without --move-host-ip, --uplink uses such a NIC");
        }

        // The caller may lose its connection now, which must not stop the move.
        var moved = new HostBridge(name, card, bridge, HostBoot.Id, Environment.TickCount64, IsConfirmed: false) { Iaid = HostBridgeMover.IaidOf(card) };
        Save(moved);
        if (await trial.RunAsync(TrialOf(moved), [], ConfirmWithin, CancellationToken.None) is { Cause: var failure })
        {
            await BackAsync(moved, CancellationToken.None);
            throw Errors.Precondition($"the address moved back from {bridge} to {card}, because {failure}");
        }

        Save(moved with { MovedAt = Environment.TickCount64 });
        events.Add(EventTypes.HostAddressMoved, $"the address of {card} moved to {bridge}", self.Id.ToString(), name);
        return request with { MoveHostIp = null, Uplink = bridge };
    }

    /// <exception cref="RefusedException">FailedPrecondition: no address waits for a confirmation.</exception>
    public async Task<ChangeReceipt> ConfirmAsync(CancellationToken token)
    {
        using Turn turn = await Turn.TakeAsync(_turn, token);
        if (_present is not { IsConfirmed: false } waiting)
        {
            throw Errors.Precondition("nothing waits for a confirmation on this host");
        }

        if (script.IsOnTrial(waiting.Bridge) && await script.KeepAsync(waiting.Bridge, waiting.Card, token) is not null)
        {
            throw Errors.Precondition($"the address has moved back to {waiting.Card} already");
        }

        Save(waiting with { IsConfirmed = true });
        return new ChangeReceipt("confirmed", "Network", waiting.Network, self.Name);
    }

    /// <summary>Moves the address back at once, because the network was not created.</summary>
    public Task UndoAsync() => InTurnAsync(BackAsync, CancellationToken.None);

    public void Dispose() => _turn.Dispose();

    protected override Task CheckAsync(Watch read, CancellationToken token)
    {
        read.Within(Recheck);
        return InTurnAsync(LookAsync, token);
    }

    private async Task LookAsync(HostBridge present, CancellationToken token)
    {
        CatalogSnapshot now = catalog.Current.Current;
        bool isWanted = now.View.LocalNetworks.Any(n => n.Home == self.Id && n.Name == present.Network && n.Spec.Uplink == present.Bridge);
        if (present.Boot != HostBoot.Id && !present.IsConfirmed)
        {
            // The reboot has moved the address back.
            await GiveUpAsync(present, token);
        }
        else if (!present.IsConfirmed && TimeSpan.FromMilliseconds(Environment.TickCount64 - present.MovedAt) >= ConfirmWithin)
        {
            Log.NotConfirmed(Logger, present.Card, present.Bridge);
            events.Add(
                EventTypes.HostAddressReturned,
                $"the address moved back from {present.Bridge} to {present.Card}, because nobody confirmed the change",
                self.Id.ToString(), present.Network);
            await BackAsync(present, token);
            await GiveUpAsync(present, token);
        }
        else if (!isWanted && present.IsConfirmed && gate.HeldBack(now.Gossip) is null)
        {
            await BackAsync(present, token);
        }
        else if (present.IsConfirmed && _failure is null)
        {
            await mover.RepairAsync(present.Bridge, present.Card, token);
            if (isWanted && (script.IsReleased(present.Bridge) || !script.IsMoved(present.Bridge)))
            {
                await RestoreAsync(present, token);
            }
        }
    }

    /// <summary>Moves the address again after a reboot or a restart of the network.</summary>
    private async Task RestoreAsync(HostBridge present, CancellationToken token)
    {
        HostCard card = await mover.ReadAsync(present.Bridge, present.Card, token);
        if ((card.Obstacle(present.Bridge) ?? card.WaitForAddress()) is { } obstacle)
        {
            throw new DataplaneException($"{obstacle.Cause}; {obstacle.WayOut}");
        }

        if (await trial.RunAsync(TrialOf(present), [], confirmWithin: null, token) is { IsFinal: true, Cause: var cause })
        {
            _failure = FindingKinds.NetworkNotConnected.For(
                present.Network,
                $"network {present.Network} is not connected: the address of the host moved back to {present.Card}, because {cause}",
                Remedy.Run("systemctl restart kcored"));
        }
    }

    private static LanBridge TrialOf(HostBridge own) =>
        new(own.Network, Uid: "", own.Card, own.Card, own.Bridge) { IsProven = own.IsConfirmed, Iaid = own.Iaid };

    /// <summary>If the address has just moved back, <see cref="Underlay"/> still names the bridge that is gone.</summary>
    private async Task<string> AdvertisedCardAsync(CancellationToken token) =>
        (await underlay.WhenAsync(u => HostBridgeMover.Find(u.Advertised.Interface) is not null, RemovalWithin, Time, token)).Advertised.Interface;

    private async Task GiveUpAsync(HostBridge present, CancellationToken token)
    {
        Save(null);
        try
        {
            await networks.DeleteAsync(present.Network, self.Name, token);
        }
        catch (ObstacleException)
        {
            // The network has guests, or is gone. With guests, it stays and is reported as failed.
        }
    }

    private async Task InTurnAsync(Func<HostBridge, CancellationToken, Task> step, CancellationToken token)
    {
        using Turn turn = await Turn.TakeAsync(_turn, token);
        if (_present is { } present)
        {
            await step(present, token);
        }
    }

    private async Task BackAsync(HostBridge from, CancellationToken token)
    {
        await mover.BackAsync(from.Bridge, from.Card, token);
        Save(null);
    }

    private void Save(HostBridge? bridge)
    {
        file.Write(bridge);
        _present = bridge;
        _failure = null;
    }

    private static partial class Log
    {
        [LoggerMessage(5301, LogLevel.Warning, "The address of {Card} moves back from {Bridge}, because nobody confirmed the change: kctl confirm")]
        public static partial void NotConfirmed(ILogger logger, string card, string bridge);
    }
}

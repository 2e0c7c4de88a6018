using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Naming;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Cluster.Founding;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Dataplane.Facts;
using Kcore.Daemon.Dataplane.HostNics;
using Kcore.Daemon.Events;
using Kcore.Daemon.Findings;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Dataplane.HostBridges;

/// <summary>
/// Creates the bridge of a network on all nodes if its card has the address of the host. <see cref="LanBridgeRule"/> decides the steps, and
/// <see cref="BridgeTurns"/> their time. The data plane only adds the ports of guests to such a bridge.
/// </summary>
internal sealed class LanBridgeLoop(
    LanBridgeRecords records,
    LocalNode self,
    CatalogHub catalog,
    IOwnFacts cluster,
    DeletionGate gate,
    UplinkCards cards,
    HostBridgeMover mover,
    HostBridgeScript script,
    BridgeFirewall firewall,
    LanBridgeTrial trial,
    Published<LanFailures> failures,
    EventLog events,
    TimeProvider time,
    ILogger logger) : HostReconciler("the bridge to the LAN", time, logger, TimeSpan.FromSeconds(10))
{
    private static readonly TimeSpan Recheck = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan RecheckObstacle = TimeSpan.FromSeconds(5);

    /// <summary>An obstacle that usually passes is a failure after this time.</summary>
    private static readonly TimeSpan Grace = TimeSpan.FromSeconds(15);

    private readonly BridgeTurns _turns = new(self.Id);
    private ImmutableDictionary<string, Seen> _obstacles = ImmutableDictionary<string, Seen>.Empty;
    private HostBridgeFact? _published;

    public override IEnumerable<Finding> Findings =>
    [
        .. base.Findings,
        .. Failures.Select(f => FindingKinds.NetworkNotConnected.For(
            f.Network, $"network {f.Network} is not connected: {f.Cause}", f.Next)),
    ];

    /// <summary>Each of these needs the user, so it ends <c>--wait</c>.</summary>
    private IEnumerable<(string Network, string Cause, Remedy Next)> Failures =>
    [
        .. records.All.Where(b => b.Failure is not null).Select(b =>
            (b.Network, $"the address of the host moved back from {b.Bridge} to {b.Card}, because {b.Failure}", Remedy.RetryBridge)),
        .. Volatile.Read(ref _obstacles).Where(o => o.Value.IsReported).Select(o =>
            (o.Key, $"{o.Value.Obstacle.Cause}; {o.Value.Obstacle.WayOut}", o.Value.Obstacle.Next)),
    ];

    protected override async Task CheckAsync(Watch read, CancellationToken token)
    {
        read.Within(Recheck);
        ClusterPhase phase = cluster.State.Current.Phase;
        CatalogSnapshot now = catalog.Current.Current;

        // A node that has left has no networks. A node that was removed keeps them, because its guests may be running.
        Network[] networks = phase == ClusterPhase.Left ? [] : [.. now.View.LanNetworks.Where(n => n.Spec.VlanId == 0 && LocalIntents.IsHere(n, self))];
        bool isCurrent = phase == ClusterPhase.Left || (phase == ClusterPhase.Member && gate.HeldBack(now.Gossip) is null);
        List<string> toMove = [];
        Func<Task>? inTurn = null;
        foreach (string name in networks.Select(n => n.Name).Union(records.All.Select(b => b.Network), StringComparer.Ordinal))
        {
            WantedLan? wanted = Array.Find(networks, n => n.Name == name) is { } network ? Wanted(network) : null;
            LanBridge? record = records.Of(name);
            LanBridge bridge = record ?? new LanBridge(name, wanted?.Uid ?? "", wanted?.Uplink, wanted?.Device?.Name ?? "", DerivedNames.Bridge(name));
            switch (LanBridgeRule.Next(wanted, record, HostOf(bridge, isCurrent)))
            {
                case LanBridgeStep.Move:
                    toMove.Add(name);
                    inTurn ??= await IsPossibleAsync(bridge, token) ? () => MoveAsync(bridge, token) : null;
                    break;
                case LanBridgeStep.Return:
                    inTurn ??= () => ReturnAsync(bridge, "the network no longer uses this NIC", token);
                    break;
                case LanBridgeStep.Restore:
                    toMove.Add(name);
                    if (await IsPossibleAsync(bridge, token))
                    {
                        await MoveAsync(bridge with { Uid = wanted!.Uid }, token);
                    }

                    break;
                case LanBridgeStep.Repair:
                    await mover.RepairAsync(bridge.Bridge, bridge.Card, token);
                    break;
                case LanBridgeStep.Abort when !bridge.IsProven:
                    await FailAsync(bridge, "kcored or the host stopped during the check", token);
                    break;
                case LanBridgeStep.Abort:
                    await mover.BackAsync(bridge.Bridge, bridge.Card, token);
                    break;
                case LanBridgeStep.Forget:
                    records.Remove(name);
                    break;
            }
        }

        Volatile.Write(ref _obstacles, _obstacles.RemoveRange(_obstacles.Keys.Except(toMove, StringComparer.Ordinal)));
        PublishFailures();
        await TakeTurnAsync(inTurn, phase, token);
    }

    private void PublishFailures()
    {
        ImmutableArray<(string, string)> present = [.. Failures.Select(f => (f.Network, f.Cause))];
        if (!present.SequenceEqual(failures.Current.All))
        {
            failures.Replace(new LanFailures(present));
        }
    }

    private async Task TakeTurnAsync(Func<Task>? step, ClusterPhase phase, CancellationToken token)
    {
        if (phase != ClusterPhase.Member)
        {
            await (step?.Invoke() ?? Task.CompletedTask);
            return;
        }

        if (step is not null)
        {
            await PublishAsync(new HostBridgeFact(IsMoving: false), token);
            if (!_turns.IsOwnTurn(Claims(catalog.Current.Current), Now))
            {
                return;
            }

            _turns.Withdraw();
            await PublishAsync(new HostBridgeFact(IsMoving: true), token);
            await step();
        }

        _turns.Withdraw();
        await PublishAsync(null, token);
    }

    private BridgeClaim[] Claims(CatalogSnapshot now) =>
    [
        .. from member in now.Gossip.Members.Members
           where member.Id != self.Id && member.Status != MemberStatus.Left
           let fact = FactOf(now, member.Id)
           where fact is not null
           select new BridgeClaim(member.Id, fact.IsMoving, member.Status == MemberStatus.Alive),
    ];

    private static HostBridgeFact? FactOf(CatalogSnapshot now, NodeId node) =>
        now.View.Origins.GetValueOrDefault(node)?.Others.OfType<HostBridgeFact>().FirstOrDefault();

    /// <summary>The view can lag behind the last write, and can contain a fact from before the start.</summary>
    private async Task PublishAsync(HostBridgeFact? fact, CancellationToken token)
    {
        HostBridgeFact? visible = FactOf(catalog.Current.Current, self.Id);
        if (fact != _published || fact != visible)
        {
            await cluster.PutAsync([fact is null ? FactCodec.Withdraw((visible ?? _published)!) : FactCodec.Publish(fact)], token);
            _published = fact;
        }
    }

    private WantedLan Wanted(Network network) => new(network.Uid.ToString(), network.Spec.UplinkOf(self.Id), cards.LastOf(network.Uid)?.Device);

    private LanHost HostOf(LanBridge bridge, bool isCurrent) => new()
    {
        IsMoved = script.IsMoved(bridge.Bridge),
        IsOnTrial = script.IsOnTrial(bridge.Bridge),
        IsCardFree = HostBridgeMover.Find(bridge.Card) is { Master: null }
            && (script.IsMoved(bridge.Bridge) || HostBridgeMover.Find(bridge.Bridge) is null),
        IsReleased = script.IsReleased(bridge.Bridge),
        IsCatalogCurrent = isCurrent,
    };

    private async Task<bool> IsPossibleAsync(LanBridge bridge, CancellationToken token)
    {
        if (_obstacles.TryGetValue(bridge.Network, out Seen? known) && known.IsReported && Now - known.At < RecheckObstacle)
        {
            return false;
        }

        // The firewall can be incomplete during a boot. BridgeFirewallCheck compares it afterwards.
        CardObstacle? obstacle = (await mover.ReadAsync(bridge.Bridge, bridge.Card, token)).ObstacleWithoutConfirmation(bridge.Bridge)
            ?? (bridge.IsProven ? null : await firewall.ObstacleAsync(bridge.Bridge, bridge.Card, token));
        Volatile.Write(ref _obstacles, obstacle is null
            ? _obstacles.Remove(bridge.Network)
            : _obstacles.SetItem(bridge.Network, new Seen(obstacle, known?.Since ?? Now, Now)));
        return obstacle is null;
    }

    private async Task MoveAsync(LanBridge bridge, CancellationToken token)
    {
        // The record comes first. If it is found without a result, the daemon or the host has stopped in the middle.
        bridge = bridge with { Iaid = HostBridgeMover.IaidOf(bridge.Card) ?? bridge.Iaid };
        records.Put(bridge);
        IEnumerable<Member> others = catalog.Current.Current.Gossip.Members.Members.Where(m => m.Id != self.Id && m.Status == MemberStatus.Alive);
        switch (await trial.RunAsync(bridge, others.Select(catalog.Current.Current.HostAddressOf), confirmWithin: null, token))
        {
            case null:
                records.Put(bridge with { IsProven = true });
                string message = $"the address of {bridge.Card} moved to {bridge.Bridge}";
                events.Add(EventTypes.HostAddressMoved, message, self.Id.ToString(), bridge.Network);
                break;
            case { IsFinal: true } failure:
                await FailAsync(bridge, failure.Cause, token);
                break;
            case { } failure when bridge.IsProven:
                Report(bridge, failure.Cause);
                break;
            case { } failure:
                await ReturnAsync(bridge, failure.Cause, token);
                break;
        }
    }

    private async Task FailAsync(LanBridge bridge, string cause, CancellationToken token)
    {
        await mover.BackAsync(bridge.Bridge, bridge.Card, token);
        records.Put(bridge with { Failure = cause });
        Report(bridge, cause);
    }

    private async Task ReturnAsync(LanBridge bridge, string cause, CancellationToken token)
    {
        await mover.BackAsync(bridge.Bridge, bridge.Card, token);
        records.Remove(bridge.Network);
        Report(bridge, cause);
    }

    private void Report(LanBridge bridge, string cause) => events.Add(
        EventTypes.HostAddressReturned, $"the address moved back from {bridge.Bridge} to {bridge.Card}, because {cause}",
        self.Id.ToString(), bridge.Network);

    private sealed record Seen(CardObstacle Obstacle, TimeSpan Since, TimeSpan At)
    {
        public bool IsReported => !Obstacle.IsPassing || At - Since >= Grace;
    }
}

using System.Collections.Immutable;
using Kcore.Daemon.Dataplane.Apply;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Dataplane.Observed;
using Kcore.Daemon.Dataplane.Plan;
using Kcore.Netlink;

namespace Kcore.Daemon.Dataplane;

/// <summary>Passes that read and compare only a <see cref="PartialChange"/>. They leave every surprise to a complete pass.</summary>
internal sealed partial class DataplanePass
{
    /// <summary>Returns what has changed since the kernel matched the wanted state. Null if a complete pass is needed.</summary>
    public PartialChange? ChangeUntil(DesiredState desired)
    {
        PartialChange? change = _reached is null ? null : PartialChange.Between(_reached, desired);
        return _hasVpn && change is { NewOverlays.IsEmpty: false } ? null : change;
    }

    /// <summary>True if the kernel had this state after the last pass.</summary>
    public bool HasReached(DesiredState desired) => _reached == desired;

    /// <summary>Returns the repair of some devices. Null if a complete pass is needed.</summary>
    public PartialChange? RepairOf(IEnumerable<string> devices) => _reached is { } reached ? PartialChange.Repair(reached, devices) : null;

    /// <summary>Returns true if a change needs no work at all, and notes that the kernel matches the new state too.</summary>
    public bool TrySkip(PartialChange change, DesiredState desired)
    {
        bool isDone = change.IsEmpty && (!change.NeedsOtherPackets || _foreign.BaseChains.IsEmpty);
        _reached = isDone ? desired : _reached;
        return isDone;
    }

    /// <summary>Applies a change. The caller must make sure that the kernel has reported no other one since the last pass.</summary>
    /// <param name="admits">Called before the first step with what was read and planned. False stops the pass.</param>
    /// <param name="made">Called for each step after the attempt.</param>
    /// <param name="changed">Called after the last step, before the result is read.</param>
    /// <returns>What was read afterwards. Null if the kernel does not match the wanted state. Then a complete pass is needed.</returns>
    public async Task<ObservedState?> ChangeAsync(
        PartialChange change, DesiredState desired, Func<ObservedState, DataplanePlan, bool> admits, Action<StepResult> made,
        Action changed, CancellationToken cancellationToken)
    {
        _reached = null;
        if (_nft is null || change.Elements.In(_nft) is not { } elements)
        {
            return null;
        }

        DesiredState parts = change.Wanted(desired);
        if (Read(parts, change, change.OldParts, listed: change.Devices) is not { } before
            || Planner.Plan(parts, before) is not { Refusals: [] } plan
            || !change.Covers(plan, before)
            || !admits(before, plan)
            || !await TryChangeAsync(elements, cancellationToken))
        {
            return null;
        }

        plan = plan with { Steps = [.. change.Remote, .. plan.Steps] };
        List<StepResult> results = await executor.ApplyAsync(plan, before, cancellationToken);
        results.ForEach(made);
        if (results.Exists(r => r.Error is not null))
        {
            return null;
        }

        changed();
        ObservedState? after = change.Devices.IsEmpty ? before : Read(parts, change, change.Parts, listed: []);
        _reached = Matches(parts, after) ? desired : null;
        return _reached is null ? null : after;
    }

    /// <summary>Returns the status after a change that has succeeded.</summary>
    public ReconcileStatus StatusAfter(PartialChange change, ObservedState seen, ReconcileStatus last, DateTimeOffset at, TimeSpan took)
    {
        bool hasOtherRules = change.Added.Concat(change.Removed).Any(n => n.Nic!.Filter is not null);
        return last.With(change, at, took) with
        {
            Firewall = change.NeedsOtherPackets
                ? ForeignFirewall.Review(_foreign, _nft, seen.BridgedFramesPassFirewall, _reached)
                : last.Firewall,
            Groups = hasOtherRules ? GroupTraffic.Of(_reached!.Of!, _nft, at) : last.Groups,
        };
    }

    /// <summary>Reads only some devices. Returns whether the kernel still matches the wanted state, if nothing else has changed.</summary>
    /// <param name="listed">Those devices whose forwarding entries have changed.</param>
    public bool HasDevices(IEnumerable<string> devices, IEnumerable<string> listed) =>
        RepairOf(devices) is { } repair && repair.Wanted(_reached!) is var parts
        && Matches(parts, Read(parts, repair, repair.Parts, listed));

    private static bool Matches(DesiredState parts, ObservedState? seen) =>
        seen is { Advisories: [] } && Planner.Plan(parts, seen) is { IsEmpty: true, Refusals: [] };

    private async Task<bool> TryChangeAsync(Difference<(string, string)> elements, CancellationToken cancellationToken)
    {
        try
        {
            NftTables? tables = await rulesets.ChangeAsync(elements.Gone, elements.New, cancellationToken);
            _nft = tables ?? _nft;
            return tables is not null;
        }
        catch (DataplaneException)
        {
            return false;
        }
    }

    /// <param name="present">The parts whose neighbour entries exist.</param>
    /// <returns>Null after an error, for example if a device was deleted meanwhile. The complete pass reports a lasting one.</returns>
    private ObservedState? Read(
        DesiredState parts, PartialChange change, ImmutableArray<WantedNetwork> present, IEnumerable<string> listed)
    {
        try
        {
            return reader.ReadDevices(
                parts, change.Devices, listed, [.. PartialChange.Neighbours(present)], change.Remote.Select(step => step.Device));
        }
        catch (Exception e) when (e is NetlinkException or DataplaneException or IOException)
        {
            return null;
        }
    }
}

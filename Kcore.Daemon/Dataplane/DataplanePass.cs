using System.Collections.Frozen;
using System.Collections.Immutable;
using Kcore.Daemon.Dataplane.Apply;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Dataplane.Observed;
using Kcore.Daemon.Dataplane.Plan;

namespace Kcore.Daemon.Dataplane;

/// <summary>
/// One reconciliation pass: reads the kernel, plans the steps, applies them, and repeats until nothing is left to do. The nftables tables are cached between
/// passes, because reading them may start a process.
/// </summary>
internal sealed partial class DataplanePass(KernelReader reader, StepExecutor executor, RulesetReader rulesets)
{
    /// <summary>
    /// The largest number of rounds in one pass. One is usually enough. More are needed if another program interferes, or if a device was reset when it joined
    /// its new bridge.
    /// </summary>
    private const int RoundsMax = 4;

    private readonly SettledForwarding _settled = new();
    private bool _hasLooked;
    private bool _nftKnown;
    private NftTables? _nft;
    private ForeignRuleset _foreign = ForeignRuleset.Empty;
    private Advisory? _foreignError;
    private ChangeFilter _filter = ChangeFilter.Everything;
    private ImmutableArray<StepResult> _failed = [];

    // The wanted state that the kernel matched after the last pass. Null if something was left to do.
    private DesiredState? _reached;

    // True if the host needs the rules of VpnRules. Only a complete pass adds them for a new network.
    private bool _hasVpn;

    /// <inheritdoc cref="KernelReader.HasReceived"/>
    public bool HasReceived(int port) => reader.HasReceived(port);

    /// <param name="readNft">True if the nftables tables of Kcore may have changed since the last pass.</param>
    /// <param name="readForeign">True if the tables of other programs may have changed.</param>
    /// <param name="allowedAt">Returns the earliest time for a step. Steps that are not allowed yet are left for a later pass.</param>
    /// <param name="made">Called for each step after the attempt, before the next round asks which steps are allowed.</param>
    /// <param name="looking">Called before each full read of the kernel. The argument is true if steps were applied just before.</param>
    public async Task<PassResult> RunAsync(
        DesiredState desired,
        bool readNft,
        bool readForeign,
        Func<DataplaneStep, TimeSpan> allowedAt,
        Action<StepResult> made,
        TimeSpan now,
        CancellationToken cancellationToken,
        Func<bool, Task>? looking = null)
    {
        _reached = null;
        string? nftError = await RefreshNftAsync(readNft, cancellationToken);
        if (readForeign)
        {
            await RefreshForeignAsync(cancellationToken);
        }

        List<StepResult> failures = [];
        TimeSpan? nextAllowed = null;
        for (int round = 1; ; round++)
        {
            if (looking is not null)
            {
                await looking(round > 1);
            }

            NftTables? tables = nftError is null ? _nft : desired.NftWithout(ImmutableHashSet<string>.Empty);
            ObservedState observed = _settled.Mark(desired, reader.Read(desired, tables));
            if (!readForeign && GivesForwardingBack(desired, observed))
            {
                // Another program may need forwarding by now, so read the foreign tables before it is switched off.
                readForeign = true;
                await RefreshForeignAsync(cancellationToken);
            }

            if (!_hasLooked && nftError is null)
            {
                _hasLooked = true;
                if (IsReset(observed))
                {
                    executor.ForgetHost();
                    continue;
                }
            }

            observed = Shared(observed);
            _hasVpn = !observed.EarlierRules.IsEmpty;
            DataplanePlan plan = Planner.Plan(desired, observed);
            _settled.Note(desired, observed, plan);
            ILookup<bool, DataplaneStep> steps = plan.Steps.ToLookup(s => allowedAt(s) <= now);
            foreach (DataplaneStep later in steps[false])
            {
                TimeSpan at = allowedAt(later);
                nextAllowed = nextAllowed is { } other && other < at ? other : at;
            }

            // A step that has failed keeps its error while it is postponed. Otherwise its network would count as ready meanwhile.
            StepResult[] postponed = [.. _failed.IntersectBy(steps[false], f => f.Step)];
            DataplanePlan allowed = plan with { Steps = [.. steps[true]] };
            if (allowed.IsEmpty || round > RoundsMax)
            {
                _reached = plan is { IsEmpty: true, HeldBack.IsEmpty: true, Refusals.IsEmpty: true } && nftError is null ? desired : null;
                _failed = [.. failures.Union(postponed)];
                _filter = Filter(desired, observed, plan);
                return new(plan, _failed, nftError, nextAllowed, _filter, nftError is null ? _nft : null)
                {
                    Firewall = ForeignFirewall.Review(_foreign, tables, observed.BridgedFramesPassFirewall, desired),
                    ForeignError = _foreignError,
                    Outages = UplinkCarrier.Outages(desired, observed),
                    GuestPorts = observed.GuestPorts,
                };
            }

            List<StepResult> results = await executor.ApplyAsync(
                allowed, observed, cancellationToken, nftError is null ? steps[false].OfType<DataplaneStep.ReplaceNft>().FirstOrDefault()?.Tables : tables);
            results.ForEach(made);
            failures = [.. results.Where(r => r.Error is not null)];
            _failed = [.. failures, .. postponed];
            if (results.Exists(r => r.Step is DataplaneStep.ReplaceNft))
            {
                nftError = await RefreshNftAsync(read: true, cancellationToken);
            }

            if (failures.Count == results.Count)
            {
                // Every step failed, so another round would fail the same way.
                round = RoundsMax;
            }
        }
    }

    /// <summary>Reads the counters of frames dropped and admitted at guests' ports. Does not start a process.</summary>
    /// <param name="changed">Called with the new status if the counters changed.</param>
    public ReconcileStatus Count(DataplaneIntent? intent, ReconcileStatus last, DateTimeOffset now, Action<ReconcileStatus> changed)
    {
        if (intent is null || !_nftKnown || rulesets.Count() is not { } tables)
        {
            return last;
        }

        _nft = tables;
        ImmutableArray<GuestDrop> drops = PassResult.Drops(intent, tables);
        var groups = GroupTraffic.Of(intent, tables, now);
        string heard = GuestGuard.Heard6(tables);
        var barred = BarredTraffic.Of(intent, tables);
        if (drops.SequenceEqual(last.Drops) && groups == last.Groups && heard == last.Heard6 && barred == last.Barred)
        {
            return last;
        }

        last = last with { Drops = drops, Groups = groups, Heard6 = heard, Barred = barred };
        changed(last);
        return last;
    }

    /// <summary>Reads the kernel and returns the steps that a pass would make.</summary>
    /// <exception cref="DataplaneException">The nftables tables of Kcore cannot be read.</exception>
    public async Task<DataplanePlan> PlanAsync(DesiredState desired, CancellationToken cancellationToken) =>
        await RefreshNftAsync(read: true, cancellationToken) is { } error
            ? throw new DataplaneException(error)
            : Planner.Plan(desired, Shared(reader.Read(desired, _nft)));

    /// <summary>
    /// Ignores the remembered value of forwarding while another program translates addresses (Docker, libvirt). Such a program needs forwarding and found it
    /// enabled. So Kcore restores the old value only when no such program is left. With IPv6 forwarding, the other settings for IPv6 stay as well.
    /// </summary>
    private ObservedState Shared(ObservedState observed) => _foreign.Translates && observed.RememberedSysctls.Keys.Any(IsShared)
        ? observed with { RememberedSysctls = observed.RememberedSysctls.Where(r => !IsShared(r.Key)).ToFrozenDictionary(StringComparer.Ordinal) }
        : observed;

    private bool IsShared(string setting) => setting == Sysctl.Forwarding || (_foreign.TranslatesIpv6 && setting.StartsWith("net/ipv6/", StringComparison.Ordinal));

    /// <summary>
    /// True if the host was reconfigured since Kcore changed its settings: Kcore remembers settings, but none of its devices and tables exist. This detects a
    /// reboot and also the restart of a container. The check is skipped while another program needs forwarding (<see cref="Shared"/>), because then the
    /// remembered settings may rightly be all that is left.
    /// </summary>
    private bool IsReset(ObservedState observed) =>
        observed.Owned is { Links.IsEmpty: true, Nft: null } && !_foreign.Translates && observed.RememberedSysctls.Count + observed.RememberedUplinks.Count > 0;

    private static bool GivesForwardingBack(DesiredState desired, ObservedState observed) =>
        observed.RememberedSysctls.Keys.Any(k => k is Sysctl.Forwarding or Sysctl.Forwarding6 && !desired.Sysctls.Any(s => s.Value.Path == k));

    /// <summary>Reads the nftables tables of Kcore. Returns the error if that fails. The pass then still reconciles devices and forwarding entries.</summary>
    private async Task<string?> RefreshNftAsync(bool read, CancellationToken cancellationToken)
    {
        if (_nftKnown && !read)
        {
            return null;
        }

        try
        {
            _nft = await rulesets.ReadAsync(cancellationToken);
            _nftKnown = true;
            return null;
        }
        catch (DataplaneException e)
        {
            _nftKnown = false;
            return e.Message;
        }
    }

    /// <summary>Reads the tables of other programs. If that fails, the error is reported and the last result stays in use.</summary>
    private async Task RefreshForeignAsync(CancellationToken cancellationToken)
    {
        try
        {
            _foreign = await rulesets.ReadForeignAsync(cancellationToken);
            _foreignError = rulesets.ReadLegacyTables() is { Length: > 0 } legacy
                ? LegacyRules(legacy)
                : null;
        }
        catch (DataplaneException e)
        {
            const string Key = "other people's firewall rules cannot be read";
            _foreignError = new Advisory(Key, $"{Key}: {e.Message}");
        }

        static Advisory LegacyRules(string tables)
        {
            string key = $"iptables-legacy has rules ({tables}), which kcored does not check";
            return new Advisory(key, key, "iptables-legacy -S shows them");
        }
    }

    /// <summary>Keeps what has not changed, because a new dictionary for thousands of devices would be much garbage.</summary>
    private static ImmutableDictionary<int, T> Renewed<T>(ImmutableDictionary<int, T> last, IEnumerable<KeyValuePair<int, T>> devices)
    {
        List<KeyValuePair<int, T>> all = [.. devices];
        return all.Count == last.Count && all.TrueForAll(last.Contains) ? last : ImmutableDictionary.CreateRange(all);
    }

    private ChangeFilter Filter(DesiredState desired, ObservedState observed, DataplanePlan plan) => new(
        observed.Owned.Links.Select(l => observed.Indexes[l.Name]).ToHashSet(),
        desired.Links.Select(l => l.Value.Name)
            .Concat(desired.Uplinks.Select(u => u.Value.Device))
            .Concat(desired.Links.Select(l => (l.Value as Link.Vlan)?.Parent).OfType<string>())
            .Concat(UplinkCarrier.Watched(desired, observed))
            .Concat(observed.Owned.Links.Select(l => l.Name))
            .Concat(observed.GuestPorts.Select(p => p.Device))
            .ToHashSet(StringComparer.Ordinal),
        plan.Refusals.Any(r => !r.IsGuestGone))
    {
        Nics = Renewed(_filter.Nics, ChangeFilter.IndexesOf(
            desired.Networks.SelectMany(n => n.Nics).Where(n => n.IsSeparable).Select(n => n.Nic!.Device), observed)),

        // Only a complete pass withdraws an advisory about a bridge.
        Overlays = Renewed(_filter.Overlays, ChangeFilter.DevicesOf(
            desired.Networks.Where(n => n.Of is { } of && !plan.Advisories.Any(a => a.Bridge == of.Bridge)),
            observed)),
        Subnets = [.. ChangeFilter.SubnetsOf(desired.Addresses.Select(a => a.Value))],
        Networks = AddressRoutes.Destinations(observed.Owned.Addresses).ToHashSet(),
        Bridges = [.. ChangeFilter.IndexesOf(observed.Owned.Links.Select(l => l.Master).OfType<string>(), observed).Select(b => b.Key)],
        Silent = observed.GuestPorts.Where(p => p.Heard.IsEmpty).Select(p => observed.Indexes[p.Device]).ToHashSet(),
        Learning = desired.Ports.Where(p => p.Value.Learning && observed.Indexes.ContainsKey(p.Value.Device)).Select(p => observed.Indexes[p.Value.Device]).ToHashSet(),
    };
}

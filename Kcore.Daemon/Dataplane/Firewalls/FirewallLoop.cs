using System.Collections.Immutable;
using System.Globalization;
using System.Text.Json;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Dataplane.Apply;
using Kcore.Daemon.Dataplane.HostBridges;
using Kcore.Daemon.Dataplane.Observed;
using Kcore.Daemon.Events;
using Kcore.Daemon.Findings;
using Kcore.Daemon.Hosting;
using Kcore.Daemon.Programs;
using Kcore.Daemon.Reconciliation;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Dataplane.Firewalls;

/// <summary>
/// Adds the rules that Kcore needs to the firewalls of other programs, if the administrator allows it, and removes them when they are no longer needed.
/// </summary>
internal sealed partial class FirewallLoop(
    NodeOptions options, LocalNode self, JsonRecordFile<AddedPermit[]> file, Published<ReconcileStatus> status, BridgeFirewall bridges,
    Published<FirewallOpenings> openings, NodePortReview ports, UnitCommands commands, EventLog events, TimeProvider time, ILogger logger)
    : HostReconciler("the rules for Kcore in firewalls of other programs", time, logger)
{
    private static readonly TimeSpan FirstRetry = TimeSpan.FromSeconds(2), LongestRetry = TimeSpan.FromMinutes(5);

    private readonly bool _isManaging = string.Equals(options.Firewall, "manage", StringComparison.OrdinalIgnoreCase);

    // A rule is not added again at once, because the result of the next pass shows whether it has an effect.
    private readonly FailedAttempts<FirewallPermit> _attempts = new(FirstRetry, LongestRetry);
    private ImmutableArray<AddedPermit> _added = [.. file.Read() ?? []];

    public override IEnumerable<Finding> Findings => [.. base.Findings, .. OfWildcards(status.Current.Firewall)];

    /// <summary>The suggested commands first add the exact rules, and then remove the wildcard.</summary>
    private static IEnumerable<Finding> OfWildcards(FirewallReview firewall)
    {
        string[] exact = [.. firewall.BehindWildcards.Select(b => b.Next?.Command).OfType<string>().Distinct(StringComparer.Ordinal)];
        Remedy? addition = firewall.BehindWildcards.FirstOrDefault(b => b.Next is not null)?.Next;
        foreach (FirewallPermit rule in firewall.Wildcards)
        {
            string text = $"the rule '{rule}' also matches a bridge to the LAN, whose machines then bypass the firewall of Docker";
            string advice = "Remove it, also from files that restore it at boot"
                + (exact.Length == 0 ? "" : ". Before that, add exact rules for the other bridges");
            Remedy removal = rule.Program == "iptables" ? Remedy.Run($"iptables {rule.Remove}") : Remedy.Run($"ip6tables {rule.Remove}");
            Finding finding = FindingKinds.FirewallRuleTooWide.For(rule.ToString(), text, addition ?? removal).WithAdvice(advice, '.');
            yield return exact.Length == 0 ? finding : finding.WithHint($"run: {string.Join(" && ", exact)}");
        }
    }

    protected override async Task CheckAsync(Watch read, CancellationToken token)
    {
        ReconcileStatus state = read.Read(status);
        (ImmutableArray<AddedPermit> missing, ImmutableArray<AddedPermit> unneeded) =
            _isManaging ? FirewallPermits.Compare(_added, state.Firewall.With(await ports.ReviewAsync(state, read, token))) : ([], _added);
        _attempts.RemoveExcept(missing.Select(m => m.Permit).ToHashSet().Contains);
        Publish(state, missing);
        foreach (AddedPermit rule in missing.Where(m => _attempts.IsDue(m.Permit, Now) && IsLimited(m, state)))
        {
            await AddAsync(rule, token);
        }

        // Removals come last, so that guests lose no packet when a wildcard is replaced.
        foreach (AddedPermit rule in unneeded)
        {
            if (!await bridges.DependsOnAsync(rule.Permit, token))
            {
                await RemoveAsync(rule, token);
            }
        }

        Publish(state, missing);
        if (!missing.IsEmpty)
        {
            read.Within(FirstRetry);
        }
    }

    /// <summary>The data plane limits guests before a rule is added, so that no port is open even for a moment.</summary>
    private void Publish(ReconcileStatus state, ImmutableArray<AddedPermit> missing)
    {
        FirewallOpenings now = OpeningsOf([.. _added, .. missing], state);
        if (now != openings.Current)
        {
            openings.Replace(now);
        }
    }

    /// <summary>A node that is no member yet has no guests, and its data plane makes no pass.</summary>
    private static bool IsLimited(AddedPermit rule, ReconcileStatus state) =>
        ReferenceEquals(state, ReconcileStatus.None) || state.Limited.Includes(OpeningsOf([rule], state));

    private static FirewallOpenings OpeningsOf(AddedPermit[] rules, ReconcileStatus state)
    {
        bool knowsFirewall = state.Error is null && !ReferenceEquals(state, ReconcileStatus.None);
        return knowsFirewall ? FirewallOpenings.Of(rules).In(state.Firewall.Ruleset) : FirewallOpenings.Of(rules);
    }

    private async Task AddAsync(AddedPermit rule, CancellationToken token)
    {
        bool isNew = !_added.Any(a => a.Permit == rule.Permit);
        if (!isNew && rule.Permit.Program == "nft")
        {
            // nft would add a second rule.
            await RemoveNftAsync(rule.Permit, token);
        }

        Save([.. _added.Where(a => a.Permit != rule.Permit), rule]);
        string? failure = !isNew && await IsInIptablesAsync(rule.Permit, token)
            ? null
            : await ChangeAsync(rule.Permit.Program, rule.Permit.Add, token);
        if (_attempts.Add(rule.Permit, failure ?? "", Now) && failure is not null)
        {
            Log.NotAdded(Logger, rule.Permit.ToString(), failure);
        }
        else if (failure is null && isNew)
        {
            events.Add(
                EventTypes.FirewallRuleAdded, $"{rule.Permit}, because the firewall dropped {string.Join(", ", rule.Traffic)}",
                self.Id.ToString());
        }
    }

    private async Task RemoveAsync(AddedPermit rule, CancellationToken token)
    {
        string? failure;
        do
        {
            failure = rule.Permit.Program == "nft"
                ? await RemoveNftAsync(rule.Permit, token)
                : await ChangeAsync(rule.Permit.Program, rule.Permit.Remove, token);
        }
        while (failure is null && await IsInIptablesAsync(rule.Permit, token));

        if (failure is not null)
        {
            // The firewall may be gone, or somebody has removed the rule.
            Log.NotRemoved(Logger, rule.Permit.ToString(), failure);
        }

        Save([.. _added.Where(a => a.Permit != rule.Permit)]);
        events.Add(EventTypes.FirewallRuleRemoved, $"{rule.Permit} is no longer needed", self.Id.ToString());
    }

    /// <summary>iptables adds a rule again that it has already, and removes one copy at a time.</summary>
    private async Task<bool> IsInIptablesAsync(FirewallPermit permit, CancellationToken token) =>
        permit.Program is "iptables" or "ip6tables"
        && await commands.RunAsync(permit.Program, ["--check", .. permit.Add.Split(' ')[1..]], token) is null;

    private async Task<string?> RemoveNftAsync(FirewallPermit permit, CancellationToken token)
    {
        (string listing, string? failure) = await commands.AskAsync("nft", ["-j", "list", "ruleset"], token);
        if (failure is not null)
        {
            return failure;
        }

        try
        {
            foreach (ForeignChain chain in ForeignRuleset.Read(listing).BaseChains.Where(permit.IsFor))
            {
                foreach (ForeignRule rule in chain.Rules.Where(r => r.Comment == permit.Remove))
                {
                    failure = await commands.RunAsync(
                        "nft", ["delete", "rule", chain.Family, chain.Table, chain.Name, "handle", rule.Handle.ToString(CultureInfo.InvariantCulture)], token) ?? failure;
                }
            }
        }
        catch (JsonException e)
        {
            return e.Message;
        }

        return failure;
    }

    private void Save(ImmutableArray<AddedPermit> added)
    {
        file.Write(added.IsEmpty ? null : [.. added]);
        _added = added;
    }

    /// <summary>A cancelled call leaves the program running, because it may be rewriting the stored rules of the host.</summary>
    private Task<string?> ChangeAsync(string program, string arguments, CancellationToken token) =>
        commands.RunAsync(program, FirewallPermit.Arguments(arguments), CancellationToken.None).WaitAsync(token);

    private static partial class Log
    {
        [LoggerMessage(5311, LogLevel.Warning, "A rule could not be added to the firewall ({Rule}): {Cause}")]
        public static partial void NotAdded(ILogger logger, string rule, string cause);

        [LoggerMessage(5312, LogLevel.Warning, "A rule could not be removed from the firewall ({Rule}): {Cause}")]
        public static partial void NotRemoved(ILogger logger, string rule, string cause);
    }
}

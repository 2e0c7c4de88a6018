namespace Kcore.Daemon.Dataplane.Firewalls;

/// <summary>
/// Finds the firewall rules that treat a bridge differently from the NIC whose address it gets. Each chain must apply the same rules
/// to both, in an equivalent order. Then the move opens and closes nothing, whatever these rules mean. Pure.
/// </summary>
/// <param name="added">The rules that Kcore manages. They need no counterpart, because Kcore replaces them after a move.</param>
/// <param name="isMoved">The bridge has the address. A rule that names only the bridge is deliberate then, unless it accepts all.</param>
internal sealed class Counterparts(string card, string bridge, IReadOnlyList<FirewallPermit> added, bool isMoved)
{
    /// <summary>Returns a description of each such rule.</summary>
    /// <param name="listing">See <see cref="RulesetText"/>.</param>
    public IEnumerable<string> MissingIn(string listing) => RulesetText.Chains(listing)
        .Where(c => Array.Exists(c.Rules, rule => rule.Devices.Any(match => match.Admits(card) != match.Admits(bridge))))
        .SelectMany(c => Differences(c.Rules)
            .Where(d => !added.Any(permit => permit.IsListedAs(c.Chain.Name, d.Rule)))
            .DistinctBy(d => d.Rule.Text, StringComparer.Ordinal)
            .Select(d => $"'{d.Rule.Text}' in {c.Chain.Table} {c.Chain.Name} {d.Fault}"));

    /// <summary>Whether the bridge may refuse packets that the NIC admits, once no rule accepts all packets from the bridge.</summary>
    public bool NeedsOpenBridge(string listing) => RulesetText.Chains(listing)
        .Select(c => c.Rules.Where(rule => !added.Any(permit => permit.IsListedAs(c.Chain.Name, rule))))
        .Select(rules => rules.Where(rule => !rule.AcceptsAll || rule.AppliesTo(card, "")).ToArray())
        .SelectMany(chain => Compare(Seen(chain, card, ""), Seen(chain, bridge, "")))
        .Any(d => d.Rule.AppliesTo(card, "") ? !d.Rule.Denies : d.Rule.Denies);

    private IEnumerable<(DeviceRule Rule, string Fault)> Differences(DeviceRule[] chain)
    {
        // The other device of a packet is one that the chain names, or any other, for which the empty name stands.
        string[] others =
            [.. chain.SelectMany(r => r.Devices).SelectMany(m => m.Names).Append("").Except([card, bridge], StringComparer.Ordinal)];
        return
        [
            .. others.SelectMany(other => Compare(Seen(chain, card, other), Seen(chain, bridge, other))),
            .. others.SelectMany(other => Compare(Seen(chain, other, card), Seen(chain, other, bridge))),

            // The frames of guests go from the bridge to the bridge, so further rules for them are welcome.
            .. OnlyIn(Seen(chain, card, card), Seen(chain, bridge, bridge), bridge),
        ];
    }

    private static DeviceRule[] Seen(DeviceRule[] chain, string input, string output) =>
        [.. chain.Where(rule => rule.AppliesTo(input, output)).DistinctBy(rule => rule.Rest, StringComparer.Ordinal)];

    private IEnumerable<(DeviceRule Rule, string Fault)> Compare(DeviceRule[] ofCard, DeviceRule[] ofBridge)
    {
        DeviceRule[] before = Shared(ofCard, ofBridge), after = Shared(ofBridge, ofCard);
        return
        [
            .. OnlyIn(ofCard, ofBridge, bridge),
            .. OnlyIn(ofBridge, ofCard, card).Where(d => !IsDeliberate(d.Rule)),
            .. before.Except(after).Where(rule => !Overruling(before, rule).SetEquals(Overruling(after, rule)))
                .Select(rule => (rule, $"has its counterpart for {bridge} in another place")),
        ];
    }

    private bool IsDeliberate(DeviceRule rule) => isMoved && !rule.AcceptsAll
        && rule.Devices.Any(match => !match.IsNegated && match.Names.Contains(bridge, StringComparer.Ordinal));

    private static IEnumerable<(DeviceRule Rule, string Fault)> OnlyIn(DeviceRule[] rules, DeviceRule[] others, string device) =>
        rules.Except(Shared(rules, others)).Select(rule => (rule, $"does not apply to {device}"));

    private static DeviceRule[] Shared(DeviceRule[] rules, DeviceRule[] others) =>
        [.. rules.IntersectBy(others.Select(rule => rule.Rest), rule => rule.Rest, StringComparer.Ordinal)];

    /// <summary>Returns the earlier rules with another verdict. The order of rules with the same verdict has no effect.</summary>
    private static HashSet<string> Overruling(DeviceRule[] rules, DeviceRule of) =>
        [.. rules.TakeWhile(rule => rule.Rest != of.Rest).Where(rule => rule.Verdict != of.Verdict).Select(rule => rule.Rest)];
}

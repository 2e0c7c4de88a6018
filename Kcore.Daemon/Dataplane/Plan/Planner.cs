using System.Collections.Immutable;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Dataplane.Entries;
using Kcore.Daemon.Dataplane.Observed;

namespace Kcore.Daemon.Dataplane.Plan;

/// <summary>
/// Computes the steps from the observed to the wanted state. The whole state is compared each time, which takes milliseconds for 100,000 entries.
/// Apart from the parts that <see cref="SettledForwarding"/> marks as unchanged, the comparison does not depend on earlier plans.
/// Additions come first, in the order settings, filter, devices, entries, NICs, guests. Removals come last, entries before devices. So a guest always has
/// the old or the new configuration.
/// </summary>
internal static class Planner
{
    public static DataplanePlan Plan(DesiredState desired, ObservedState observed)
    {
        desired = HostConflicts.Resolve(desired, observed);
        LinkComparison links = new(desired, observed);
        EntryComparison entries = new(desired, observed, links);
        bool hasSettings = observed.Owned.Sysctls == desired.Settings;
        Dictionary<string, string> settings =
            hasSettings ? [] : observed.Owned.Sysctls.ToDictionary(s => s.Path, s => s.Value, StringComparer.Ordinal);
        (DataplaneStep.ReplaceNft? nft, DataplaneStep.ReplaceNft? opened) = KeepClosed(Nft(desired, observed, links), links);
        DataplaneStep[] filter = nft is { Tables: not null } ? [nft] : [], hostWide = [.. Sysctls(w => w.Value.Device is null)];
        bool held = desired.DeletionsHeldBack is not null;
        List<DataplaneStep> steps =
        [
            .. RouterAdvertisements.Keep(desired, observed),

            // A gate would close its guest when the rules stop marking its frames.
            .. held ? [] : entries.Gone.Where(OpensGate),

            // The rules that keep the LANs of the host apart must exist before it forwards.
            .. nft?.Tables?.Elements[CardFilter.Unrouted] is { IsEmpty: false } ? filter.Concat(hostWide) : hostWide.Concat(filter),
            .. links.Replaced,
            .. links.Bridges,
            .. links.Cards,
            .. links.Tunnels,
            .. links.Uplinks,
            .. Sysctls(w => w is { Value.Device: not null, Origin.Nic: null }),
            .. entries.Settings.Where(s => s.Origin.Nic is null),
            .. entries.TunnelMacs,
            .. entries.Neighbours,
            .. entries.Routes,
            .. links.Nics,
            .. entries.Settings.Where(s => s.Origin.Nic is not null),
            .. entries.NicMacs,
            .. Sysctls(w => w is { Value.Device: not null, Origin.Nic: not null }),
            .. links.Guests,
        ];
        List<DataplaneStep> removals =
        [
            .. entries.Gone.Where(step => held || !OpensGate(step)),
            .. links.ReleasedUplinks,
            .. links.Gone,
            .. nft is { Tables: null } ? (DataplaneStep[])[nft] : [],
            .. opened is null ? (DataplaneStep[])[] : [opened],
            .. GoneSysctls(desired, observed),
        ];
        steps.AddRange(held ? [] : removals);
        return new DataplanePlan(
            [.. steps, .. UdpForward.Steps(desired, observed.Owned.Nft, steps)],
            held ? [.. removals] : [],
            held && removals.Count > 0 ? desired.DeletionsHeldBack : null,
            [.. desired.Refusals, .. links.Refusals, .. FilteringBridges.Refusals(desired, observed)],
            desired.Node.Self?.MissingGateway is { } missing
                ? [.. observed.Advisories, MissingGateway(missing, desired.Node.Self.EgressInterface)]
                : observed.Advisories);

        // A device that this plan creates has the default values. If an existing device lacks the file, this kernel does not have the setting.
        IEnumerable<DataplaneStep> Sysctls(Func<Wanted<Sysctl>, bool> which) =>
            from wanted in desired.Sysctls.Where(w => which(w) && (!hasSettings || IsMade(w.Value)) && links.IsWorkedOn(w.Origin))
                .DistinctBy(w => w.Value.Path, StringComparer.Ordinal)
            let isMade = IsMade(wanted.Value)
            let value = isMade ? null : settings.GetValueOrDefault(wanted.Value.Path)
            where value != wanted.Value.Value && (isMade || !observed.AbsentSysctls.Contains(wanted.Value.Path))
            select new DataplaneStep.WriteSysctl(wanted.Value, value, wanted.Origin);

        bool IsMade(Sysctl setting) => setting.Device is { } device && links.IsMade(device);
    }

    private static Advisory MissingGateway(string missing, string? used)
    {
        string key = $"gatewayInterface names {missing}, which this host does not have, so guests leave by {used}";
        return new Advisory(key, key, "correct it in /etc/kcore/kcored.yaml, and restart kcored");
    }

    private static bool OpensGate(DataplaneStep step) => step is DataplaneStep.RemoveEntry { Entry: PortGate };

    private static DataplaneStep.ReplaceNft? Nft(DesiredState desired, ObservedState observed, LinkComparison links)
    {
        NftTables? seen = observed.Owned.Nft;

        // A nat network that has lost the card of its VLAN keeps its rules. Otherwise its guests would leave untranslated by another card.
        HashSet<string> without =
            [.. links.OverlaysLeftAlone.Where(name => !desired.Networks.Any(n => n.Nft is { HasVlan: true } nft && nft.Overlay == name))];
        NftTables? wanted = desired.NftWithout(without);
        if (wanted is not null && desired.DeletionsHeldBack is not null && seen is not null)
        {
            wanted = WithElementsOf(wanted, seen);
        }

        wanted = wanted is null ? null : ForeignSenders.With(wanted, desired, observed);
        wanted = wanted is null ? null : CardFilter.With(wanted, desired.Node.Self, observed.OwnForwarding);
        return Equals(wanted, seen) ? null : new(wanted, seen, new Origin("", null, wanted is null ? "no network of this node needs them" : "networks are on this node"));
    }

    /// <summary>
    /// Splits the change if it concerns ports that this plan deletes or moves to another bridge. The rules of a port stay until it is gone, so the second step
    /// comes after the deletion.
    /// </summary>
    private static (DataplaneStep.ReplaceNft? First, DataplaneStep.ReplaceNft? Last) KeepClosed(DataplaneStep.ReplaceNft? nft, LinkComparison links)
    {
        if (nft is not { Tables: { } wanted, Observed: { } seen })
        {
            return (nft, null);
        }

        ImmutableSortedDictionary<string, ImmutableSortedSet<string>> elements = wanted.Elements;
        foreach (string set in GroupFilter.Closed.Where(seen.Elements.ContainsKey))
        {
            ImmutableSortedSet<string> closed = wanted.Elements.GetValueOrDefault(set) ?? [];
            ImmutableSortedSet<string> going = seen.Elements[set]
                .Intersect(links.Gone.Concat(links.Replaced).Select(s => s.Device).Concat(seen.Elements[set].Where(links.IsMoved))).Except(closed);
            elements = going.IsEmpty ? elements : elements.SetItem(set, closed.Union(going));
        }

        if (elements == wanted.Elements)
        {
            return (nft, null);
        }

        NftTables first = NftSkeleton.With(elements);
        return (Equals(first, seen) ? null : nft with { Tables = first }, nft with { Observed = first });
    }

    /// <summary>
    /// Keeps the present elements while deletions are held back, because an incomplete catalog must not exclude members. Elements in a form that Kcore does not
    /// write are not kept.
    /// </summary>
    private static NftTables WithElementsOf(NftTables wanted, NftTables seen) => NftSkeleton.With(NftSkeleton.Sets.ToDictionary(
        set => set.Key,
        set => Kept(set, wanted.Elements.GetValueOrDefault(set.Key) ?? [], seen.Elements.GetValueOrDefault(set.Key) ?? []),
        StringComparer.Ordinal));

    /// <summary>
    /// Merges the wanted and the present elements. If a key of a map has several targets, the wanted one is used. Ranges of ports could overlap, so of the present
    /// ones only those of other devices are kept.
    /// </summary>
    private static ImmutableSortedSet<string> Kept(NftSkeleton.SetDefinition set, ImmutableSortedSet<string> wanted, ImmutableSortedSet<string> seen)
    {
        HashSet<string> keys = [.. wanted.Select(Key)];
        return Subnets.Collapse([.. wanted, .. seen.Where(e => NftSkeleton.IsPlainElement(set.Key, e) && !keys.Contains(Key(e)))], set);

        string Key(string element) => set.HasPorts ? element.Split(" . ")[0] : set.Data is null ? element : element.Split(" : ")[0];
    }

    private static IEnumerable<DataplaneStep> GoneSysctls(DesiredState desired, ObservedState observed)
    {
        // Few settings are remembered, but thousands can be wanted.
        HashSet<string> gone = new(observed.RememberedSysctls.Keys, StringComparer.Ordinal);
        gone.ExceptWith(desired.Settings.Where(s => s.Device is null).Select(s => s.Path));
        return observed.RememberedSysctls
            .Where(r => gone.Contains(r.Key) && !RouterAdvertisements.IsKept(r.Key, desired))
            .OrderBy(r => r.Key, StringComparer.Ordinal)
            .Select(r => new DataplaneStep.RestoreSysctl(r.Key, r.Value, new Origin("", null, "no network needs it any more")));
    }
}

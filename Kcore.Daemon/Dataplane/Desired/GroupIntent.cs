using System.Collections.Immutable;
using System.Globalization;
using System.Net;
using System.Net.Sockets;
using Kcore.Contracts;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Groups;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Dataplane.Routing;
using Kcore.Gossip;

namespace Kcore.Daemon.Dataplane.Desired;

/// <summary>What the groups of the cluster mean for this node. Two objects with the same content are equal.</summary>
internal sealed record GroupIntent
{
    public static GroupIntent None { get; } = new();

    /// <summary>The containers whose name is not known yet. Any group could include them, so they accept nothing.</summary>
    private static readonly Group _unnamed = Group.Of(
        new CreateGroupRequest { Name = "unnamed", Members = [AttachNicRequest.UnnamedPrefix + "*"], Allow = [] });

    /// <summary>The groups with rules that have a member on this node.</summary>
    public ImmutableArray<Group> Filtered { get; init; } = [];

    /// <summary>The groups with a member on this node that limit what their members may connect to.</summary>
    public ImmutableArray<Group> Limited { get; init; } = [];

    /// <summary>
    /// Sets of groups, as their names joined by commas. A guest is in exactly one set: that of all its groups that a rule on this node names as source or destination. So a rule needs one
    /// element for each set, not one for each guest. The number of a set is its index plus 1.
    /// </summary>
    public ImmutableArray<string> Sources { get; init; } = [];

    /// <summary>The networks in which a rule for IPv4 addresses also applies to the IPv6 addresses of the same guests.</summary>
    public ImmutableArray<DualStack> DualStacks { get; init; } = [];

    /// <summary>The nftables elements that belong to no NIC of this node.</summary>
    public ImmutableArray<(string Set, string Element)> Shared { get; init; } = [];

    /// <summary>The addresses of the running members of each group, for the DNS.</summary>
    public ImmutableArray<(string Group, IPAddress Address)> Names { get; init; } = [];

    /// <summary>The groups whose name is a keyword of rules. <see cref="GroupRule.NamesHosts"/> needs no others.</summary>
    private ImmutableArray<Group> Keywords { get; init; } = [];

    /// <summary>
    /// True while a node forwards ports without vouching for their clients (<see cref="PortGuard"/>). They are open to all then.
    /// </summary>
    public bool OpensForwardedPorts { get; init; }

    /// <param name="here">The NICs on this node.</param>
    public static GroupIntent Of(CatalogView view, NodeId self, IPAddress vtep, IEnumerable<GroupedNic> here)
    {
        if (view.Groups.IsEmpty)
        {
            return None;
        }

        Network[] networks = [.. view.AllNetworks.Where(n => n.Home is null || n.Home == self)];
        HashSet<AttachmentId> idle = [.. view.Vms.Where(v => v.Fact.State != VmState.Running).SelectMany(v => v.Fact.Attachments)];
        (string Name, IPAddress Address, bool IsRunning)[] guests =
        [
            .. from network in networks
               let prefix = network.Prefix6
               from nic in view.NicsOf(network.Uid)
               let address = view.AddressOf(nic.Fact)
               where address is { AddressFamily: AddressFamily.InterNetwork }
               from own in Ipv6.BothOf(prefix, address)
               select (nic.Fact.Name, own, !idle.Contains(nic.Fact.AttachmentId) && (nic.Fact.UsesIpv6 || ReferenceEquals(own, address))),
        ];
        var names = view.Groups.SelectMany(g => guests.Where(n => n.IsRunning && g.Includes(n.Name)).Select(n => (g.Name, n.Address))).ToImmutableArray();
        GroupedNic[] local = [.. here];
        Group[] withRules = [.. view.Groups.Where(g => g.IsFiltered)];
        Group[] unnamed = withRules.Length > 0 && local.Any(nic => _unnamed.Includes(nic.Name)) ? [_unnamed] : [];
        ImmutableArray<Group> filtered = [.. withRules.Where(g => local.Any(g.Limits)), .. unnamed];
        ImmutableArray<DualStack> dualStacks = DualStack.On(self, view);
        ImmutableArray<(string, string)> shared = withRules.Length == 0 ? [] : [.. GroupFilter.RelayElements, .. Relayed(view, withRules, dualStacks)];
        ImmutableArray<Group> limited = [.. view.Groups.Where(g => g.IsLimited && local.Any(g.Limits))];
        if (filtered.IsEmpty && limited.IsEmpty)
        {
            return new GroupIntent { Names = names, Shared = shared };
        }

        IEnumerable<string?> named = filtered.SelectMany(g => g.Rules).Concat(limited.SelectMany(g => g.Outgoing)).Select(r => r.Name);
        Group[] sources =
            [.. named.OfType<string>().Distinct().Order(StringComparer.Ordinal).Select(name => Group.Named(name, view.Groups))
                .OfType<Group>()];
        Dictionary<IPAddress, string> members = new(guests.Length);
        foreach ((string name, IPAddress address, _) in guests)
        {
            members[address] = SetOf(name, sources, members.GetValueOrDefault(address));
        }

        // A floating address is in the groups of the guest that has it.
        foreach (FloatingAddress floating in networks.SelectMany(n => view.FloatingOf(n.Uid)))
        {
            members[floating.Address] = SetOf(floating.Holder, sources, members.GetValueOrDefault(floating.Address));
        }

        ImmutableArray<string> sets = [.. members.Values.Where(set => set.Length > 0).Distinct().Order(StringComparer.Ordinal)];
        return new GroupIntent
        {
            Filtered = filtered,
            Limited = limited,
            Sources = sets,
            Keywords = [.. view.Groups.Where(g => GroupRule.IsKeyword(g.Name))],
            DualStacks = dualStacks,
            Names = names,
            Shared =
            [
                .. shared,
                .. members.Where(m => m.Value.Length > 0).Select(m => (
                    m.Key.AddressFamily == AddressFamily.InterNetwork ? GroupFilter.Sources4 : GroupFilter.Sources6, string.Create(CultureInfo.InvariantCulture, $"{m.Key} : {sets.IndexOf(m.Value) + 1}"))),
                .. networks.Where(n => n.Spec.Type != NetworkType.Bridge && n.Spec.Gateway.AddressFamily == AddressFamily.InterNetwork).Select(n => (GroupFilter.Hosts, n.Spec.Gateway.ToString())),
                .. networks.Select(n => (n.Prefix6, n.Spec.Gateway)).Where(n => n.Prefix6 is not null).Select(n => (GroupFilter.Hosts6, Ipv6.AddressOf(n.Prefix6!.Value, n.Gateway).ToString())),
                .. networks.Any(n => n.Prefix6 is not null) ? [(GroupFilter.Hosts6, Subnets.Element(TransitIntent.Prefix6))] : Array.Empty<(string, string)>(),
                .. view.TransitRange is { } range ? [(GroupFilter.Hosts, Subnets.Element(range))] : Array.Empty<(string, string)>(),
                .. vtep.AddressFamily == AddressFamily.InterNetwork ? [(GroupFilter.Hosts, vtep.ToString())] : Array.Empty<(string, string)>(),
            ],
        };
    }

    /// <summary>
    /// Returns the elements of <see cref="GroupFilter.Relayed4"/> and <see cref="GroupFilter.Relayed6"/>. They include the guests of this node, so that a move
    /// changes nothing.
    /// </summary>
    private static IEnumerable<(string Set, string Element)> Relayed(CatalogView view, Group[] withRules, ImmutableArray<DualStack> dualStacks)
    {
        Group[] groups = [.. withRules.Where(g => g.Rules.Any(r => r.Network is not null))];
        if (groups.Length == 0)
        {
            yield break;
        }

        IEnumerable<IGrouping<IPAddress, GroupedNic>> guests =
            from network in view.AllNetworks
            where network.IsOverlay && !network.Spec.Isolated
            from nic in view.NicsOf(network.Uid)
            let address = view.AddressOf(nic.Fact)
            where address is { AddressFamily: AddressFamily.InterNetwork }
            from own in Ipv6.BothOf(network.Prefix6, address)
            group GroupedNic.Of(nic.Fact) by own;
        guests = guests.Concat(
            from network in view.Networks.Values
            where !network.Spec.Isolated
            from floating in view.FloatingOf(network.Uid)
            group GroupedNic.Named(floating.Holder, view) by floating.Address);
        Dictionary<string, ImmutableArray<Admission>> known = new(StringComparer.Ordinal);
        foreach (IGrouping<IPAddress, GroupedNic> guest in guests.Where(nics => !nics.Any(nic => _unnamed.Includes(nic.Name))))
        {
            Group[] common = [.. groups.Where(g => guest.All(g.Limits))];
            string key = string.Join(',', common.Select(g => g.Name));
            if (!known.TryGetValue(key, out ImmutableArray<Admission> admissions))
            {
                known[key] = admissions = [.. ByAddress(common.SelectMany(g => g.Rules), dualStacks)];
            }

            foreach (Admission admission in admissions.Where(a => a.Network?.BaseAddress.AddressFamily == guest.Key.AddressFamily))
            {
                foreach ((string, string) element in admission.Elements(guest.Key.ToString(), ("", GroupFilter.Relayed4, GroupFilter.Relayed6)))
                {
                    yield return element;
                }
            }
        }
    }

    /// <summary>Returns the groups of a guest in the form of <see cref="Sources"/>.</summary>
    /// <param name="shared">The set of other guests with the same address, on networks that do not reach each other. Only groups that all of them are in count.</param>
    private static string SetOf(string guest, Group[] groups, string? shared)
    {
        string set = "";
        foreach (Group group in groups)
        {
            if (group.Includes(guest) && shared?.Split(',').Contains(group.Name) != false)
            {
                set = set.Length == 0 ? group.Name : $"{set},{group.Name}";
            }
        }

        return set;
    }

    /// <summary>Returns the connections that a NIC accepts and opens. Null if no group with rules includes it.</summary>
    /// <param name="published">Forwarded ports of the NIC. See <see cref="OpensForwardedPorts"/>.</param>
    /// <param name="gateways">The addresses of the gateway of the NIC, which is also its name server.</param>
    public NicFilter? FilterOf(GroupedNic nic, IEnumerable<PortRange> published, params IPAddress[] gateways) =>
        Filtered.IsEmpty && Limited.IsEmpty ? null : FilterAmong(nic, published, gateways);

    private NicFilter? FilterAmong(GroupedNic nic, IEnumerable<PortRange> published, IPAddress[] gateways)
    {
        bool isUnnamed = Filtered.Contains(_unnamed) && _unnamed.Includes(nic.Name);
        Group[] filtered = isUnnamed ? [_unnamed] : [.. Filtered.Where(g => g.Limits(nic))];
        Group[] limited = [.. Limited.Where(g => g.Limits(nic))];
        if (filtered.Length + limited.Length == 0)
        {
            return null;
        }

        GroupRule[] outgoing = [.. limited.SelectMany(g => g.Outgoing)];
        GroupRule[] explicitOwn =
            [.. limited.Where(g => g.Includes(nic.Name)).SelectMany(g => g.Outgoing).Where(r => r.IsExplicit(Keywords))];
        return new NicFilter(
            filtered.Length == 0 ? null : Admissions([.. filtered.SelectMany(g => g.Rules)], OpensForwardedPorts ? published : []),
            limited.Length == 0 ? null : [.. Admissions([.. outgoing, .. gateways.Select(GroupRule.NamesOf)], []), .. ToHosts(outgoing)])
        {
            Exemptions = [.. ByAddress(explicitOwn, DualStacks), .. ToHosts(explicitOwn)],
        };
    }

    private IEnumerable<Admission> ToHosts(GroupRule[] rules) =>
        PortRange.Merge(rules.Where(r => r.NamesHosts(Keywords)).SelectMany(r => r.Ports))
            .Select(ports => new Admission(Admission.Hosts, null, ports));

    /// <param name="published">Ports that are open for everybody.</param>
    private ImmutableArray<Admission> Admissions(GroupRule[] rules, IEnumerable<PortRange> published) =>
    [
        .. from source in Enumerable.Range(0, Sources.Length + 1)
           from ports in PortRange.Merge(rules.Where(r => Admits(r, new Admission(source, null, default))).SelectMany(r => r.Ports).Concat(published))
           select new Admission(source, null, ports),
        .. ByAddress(rules, DualStacks),
    ];

    /// <summary>Returns what the rules for addresses admit.</summary>
    private static IEnumerable<Admission> ByAddress(IEnumerable<GroupRule> given, ImmutableArray<DualStack> dualStacks)
    {
        (IPNetwork Range, ImmutableArray<PortRange> Ports)[] rules = [.. given.SelectMany(r => r.RangesIn(dualStacks), (r, range) => (range, r.Ports))];

        // Elements of a set may not overlap. So a range inside another one has only the ports that this one does not have.
        return from network in rules.Select(r => r.Range).Distinct()
               let wider = rules.Where(r => r.Range.PrefixLength < network.PrefixLength && r.Range.Contains(network.BaseAddress))
               let outer = PortRange.Merge(wider.SelectMany(r => r.Ports))
               from ports in PortRange.Merge(rules.Where(r => r.Range == network).SelectMany(r => r.Ports))
               from part in ports.Except(outer)
               select new Admission(0, network, part);
    }

    /// <summary>True if the rule is a reason for the admission.</summary>
    public bool Admits(GroupRule rule, Admission admission) => admission switch
    {
        { Network: { } range } => rule.RangesIn(DualStacks).Contains(range),
        { Source: Admission.Hosts } => rule.NamesHosts(Keywords),
        _ => rule.IsForAnybody || (admission.Source > 0 && Sources[admission.Source - 1].Split(',').Contains(rule.Name)),
    };

    /// <summary>True if <see cref="FilterOf"/> gives the same results for both.</summary>
    public bool HasSameFilters(GroupIntent other) =>
        Filtered.SequenceEqual(other.Filtered) && Limited.SequenceEqual(other.Limited) && Sources.SequenceEqual(other.Sources)
        && DualStacks.SequenceEqual(other.DualStacks) && Keywords.SequenceEqual(other.Keywords)
        && OpensForwardedPorts == other.OpensForwardedPorts;

    public bool Equals(GroupIntent? other) =>
        ReferenceEquals(this, other) || (other is not null && HasSameFilters(other) && Shared.SequenceEqual(other.Shared) && Names.SequenceEqual(other.Names));

    public override int GetHashCode() => HashCode.Combine(Filtered.Length, Limited.Length, Sources.Length, Shared.Length, Names.Length);
}

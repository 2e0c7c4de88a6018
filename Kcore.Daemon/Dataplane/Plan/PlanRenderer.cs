using System.Collections.Immutable;
using System.Globalization;
using System.Net;
using System.Text;
using Kcore.Daemon.Catalog.Naming;
using Kcore.Daemon.Dataplane.Entries;
using Kcore.Daemon.Dataplane.Observed;

namespace Kcore.Daemon.Dataplane.Plan;

/// <summary>A step in a form for display and for tools.</summary>
/// <param name="Op">+ add, ~ change, - remove, = held back, ! refused.</param>
/// <param name="Object">The kind of object: link, port, addr, fdb, neigh, nic, nft, sysctl and others.</param>
internal sealed record PlanLine(char Op, string Object, string Device, string Detail, string Reason, bool Disruptive);

/// <summary>Formats a plan as lines of text. Equal plans give identical text.</summary>
internal static class PlanRenderer
{
    private const int ElementsShown = 12;

    public static ImmutableArray<PlanLine> Lines(DataplanePlan plan) =>
    [
        .. plan.Steps.Select(Line),
        .. plan.HeldBack.Select(s => Line(s) with { Op = '=', Reason = $"held back: {plan.HeldBackReason}" }),
        .. plan.Refusals.Select(r => new PlanLine(
            '!', r.Object, r.Device, r.Reason,
            r.Overlay + (r.Nic is null ? "" : $" {r.Nic}") + " refused", Disruptive: false)),
    ];

    public static string Text(DataplanePlan plan)
    {
        ImmutableArray<PlanLine> lines = Lines(plan);
        StringBuilder text = new();
        foreach (PlanLine line in lines)
        {
            text.Append(CultureInfo.InvariantCulture,
                $"{line.Op} {line.Object,-6} {line.Device,-15} {line.Detail,-42} ({line.Reason}{(line.Disruptive ? "; disruptive" : "")})\n");
        }

        int Count(char op) => lines.Count(l => l.Op == op);
        foreach (Advisory advisory in plan.Advisories)
        {
            text.Append(CultureInfo.InvariantCulture, $"note: {advisory}\n");
        }

        text.Append(CultureInfo.InvariantCulture,
            $"Plan: {Count('+')} to add, {Count('~')} to change, {Count('-')} to remove, {Count('!')} refused, {Count('=')} held back; {lines.Count(l => l.Disruptive)} disruptive.\n");
        return text.ToString();
    }

    public static PlanLine Line(DataplaneStep step)
    {
        (char op, string kind, string detail) = Describe(step);
        return new PlanLine(op, kind, step.Device, detail, step.Origin.Reason, step.Disruptive);
    }

    private static (char Op, string Object, string Detail) Describe(DataplaneStep step) => step switch
    {
        DataplaneStep.WriteSysctl s => ('~', "sysctl", $"{s.Sysctl.Path} {s.OldValue ?? "default"} -> {s.Sysctl.Value}"),
        DataplaneStep.RestoreSysctl s => ('~', "sysctl", $"{s.Path} -> {s.Value} as before"),
        DataplaneStep.ReplaceNft s => Nft(s),
        DataplaneStep.ForgetFlows s => ('-', "flows", $"stale UDP flows of {string.Join(", ", s.Changes.Select(c => c.External).Take(ElementsShown))}"),
        DataplaneStep.CreateLink s => ('+', "link", Describe(s.Link)),
        DataplaneStep.ChangeLink { From: null } s => ('~', "link", $"adopt {Describe(s.To)}"),
        DataplaneStep.ChangeLink s => ('~', "link", Differences(s.From, s.To)),
        DataplaneStep.DeleteLink s => ('-', "link", LinkComparison.KindOf(s.Link) + (s.Replaces ? " to be made anew" : "")),
        DataplaneStep.Enslave s => ('~', "uplink", $"master {s.Port.Bridge} up"),
        DataplaneStep.RaiseCard => ('~', "uplink", "up"),
        DataplaneStep.ReleaseUplink s => ('~', "uplink", s.Index is null ? "forget, it is gone" : $"released{(s.Lower ? ", down" : "")} as before"),
        DataplaneStep.SetEntry s => (s.Old is null ? '+' : '~', s.Entry.Object, s.Entry.Text(s.Old)),
        DataplaneStep.RemoveEntry s => ('-', s.Entry.Object, s.Entry.Text(null)),
        DataplaneStep.ConfigureGuest s => ('~', "nic", $"{s.Guest.Name} in {s.Guest.NamespacePath}: {Describe(s.Guest, s.Faults)}"),
        _ => throw new InvalidOperationException($"step {step.GetType().Name} has no text form"),
    };

    private static (char, string, string) Nft(DataplaneStep.ReplaceNft step)
    {
        if (step.Tables is null)
        {
            return ('-', "nft", "tables inet, bridge, arp");
        }

        if (step.Observed is null)
        {
            return ('+', "nft", $"tables inet, bridge, arp with {step.Tables.Elements.Sum(s => s.Value.Count)} elements");
        }

        string[] parts =
        [
            .. step.Tables.Skeleton.SequenceEqual(step.Observed.Skeleton) ? (string[])[] : ["chains and rules"],
            .. step.Tables.Except(step.Observed).Select(e => (e.Set, Text: $"+{e.Element}"))
                .Concat(step.Observed.Except(step.Tables).Select(e => (e.Set, Text: $"-{e.Element}")))
                .OrderBy(e => e.Set, StringComparer.Ordinal)
                .Select(e => e.Text),
        ];

        // Show only the first elements, because a long list does not help the reader.
        return ('~', "nft", string.Join(", ", parts.Length <= ElementsShown ? parts : [.. parts.Take(ElementsShown), $"{parts.Length - ElementsShown} more"]));
    }

    private static string Describe(Link link) => link switch
    {
        Link.Bridge b => $"bridge mtu {b.Mtu} mac {DerivedNames.MacText(b.Mac!)}",
        Link.Vxlan v => $"vxlan {v.Vni} local {Endpoint(v.Local, v.Port)} mtu {v.Mtu}{(v.Master is null ? "" : $" master {v.Master}")}",
        Link.Vlan v => $"vlan {v.Id} on {v.Parent} mtu {v.Mtu}{(v.Master is null ? "" : $" master {v.Master}")}",
        Link.Tap t => $"tap mtu {t.Mtu} master {t.Master}",
        Link.Adopted a => $"port master {a.Master}",
        Link.Veth v => $"veth mtu {v.Mtu} master {v.Master}",
        _ => link.Name,
    };

    private static string Endpoint(IPAddress? address, int port) =>
        address is null ? "none" : new IPEndPoint(address, port).ToString();

    private static string Differences(Link from, Link to)
    {
        Link.Vxlan? old = from as Link.Vxlan, wanted = to as Link.Vxlan;
        string?[] all =
        [
            from.Mtu == to.Mtu ? null : $"mtu {from.Mtu} -> {to.Mtu}",
            from.Up == to.Up ? null : $"{(from.Up ? "up" : "down")} -> {(to.Up ? "up" : "down")}",
            from.Alias == to.Alias ? null : $"alias \"{to.Alias}\"",
            from.Master == to.Master ? null : $"master {from.Master ?? "none"} -> {to.Master ?? "none"}",
            Equals(from.Mac, to.Mac) ? null : $"mac {DerivedNames.MacText(from.Mac!)} -> {DerivedNames.MacText(to.Mac!)}",
            Equals(old?.Local, wanted?.Local) ? null : $"local {old?.Local?.ToString() ?? "none"} -> {wanted?.Local?.ToString() ?? "none"}",
            (from, to) is (Link.Bridge { HasIpv6: var had }, Link.Bridge { HasIpv6: var has }) && had != has ? $"ipv6 {PortFlags.OnOff(has)}" : null,
            (from, to) is (Link.Tap { Owner: var was }, Link.Tap { Owner: var owner }) && was != owner ? $"owner {owner}" : null,
            old?.Learning == wanted?.Learning ? null : $"learning {PortFlags.OnOff(old!.Learning)} -> {PortFlags.OnOff(wanted!.Learning)}",
        ];
        return string.Join(' ', all.OfType<string>());
    }

    private static string Describe(GuestInterface guest, GuestFaults faults)
    {
        (GuestFaults Fault, string Text)[] repairs =
        [
            (GuestFaults.Mac, $"mac {DerivedNames.MacText(guest.Mac)}"),
            (GuestFaults.Mtu, $"mtu {guest.Mtu}"),
            (GuestFaults.StaleAddress, "old address off"),
            (GuestFaults.Address, string.Join(" ", guest.Addresses(hasIpv6: true).Select(a => $"{a.Local}/{a.PrefixLength}"))),
            (GuestFaults.Down, "up"),
            (GuestFaults.LoopbackDown, "lo up"),
            (GuestFaults.DefaultRoute, $"default via {guest.Gateway}"),
        ];
        return string.Join(", ", repairs.Where(r => faults.HasFlag(r.Fault)).Select(r => r.Text));
    }
}

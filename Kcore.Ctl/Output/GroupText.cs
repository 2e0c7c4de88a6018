using System.Collections.Immutable;
using System.Globalization;
using Kcore.Client;
using Kcore.Contracts;

namespace Kcore.Ctl.Output;

internal static class GroupText
{
    private static readonly ImmutableArray<Column> Groups = [new("NAME"), new("MEMBERS"), new("NICS", Right: true), new("ALLOWED")];
    private static readonly ImmutableArray<Column> Nics = [new("MEMBER"), new("NETWORK"), new("ADDRESS"), new("NODE")];
    private static readonly ImmutableArray<Column> Rules = [new("ALLOWED"), new("ADMITTED", Right: true)];
    private static readonly ImmutableArray<Column> Outgoing = [new("OUTGOING"), new("ADMITTED", Right: true)];
    private static readonly ImmutableArray<Column> Refused = [new("REFUSED"), new("AT"), new("PORT"), new("TIMES", Right: true), new("LAST"), new("TO ALLOW IT")];

    public static void WriteList(TextWriter output, ImmutableArray<GroupSummary> groups)
    {
        if (groups.IsEmpty)
        {
            output.WriteLine("There are no firewall groups. Create one: kctl create group web --member 'web-*'");
            return;
        }

        // Most clusters have no such rules.
        bool hasOutgoing = groups.Any(g => g.Spec.Outgoing is not null);
        Table.Write(output, hasOutgoing ? [.. Groups, new("OUTGOING")] : Groups, groups.Select(
            g => (ImmutableArray<string>)[g.Name, string.Join(',', g.Spec.Members ?? []), Number(g.Nics), Allowed(g.Spec), .. hasOutgoing ? (string[])[Reachable(g.Spec)] : []]));
    }

    public static void WriteDetail(TextWriter output, GroupDetail group, TimeText times)
    {
        Labels labels = new Labels()
            .Add("Name", group.Name)
            .Add("Members", string.Join(", ", group.Spec.Members ?? []))
            .Add("Allowed", Allowed(group.Spec))
            .Add("Outgoing", Reachable(group.Spec));
        if (group.Ports is [_, ..] ports)
        {
            labels.Add("Forwarded ports", string.Join(", ", ports.Select(TextOf)));
        }

        if (group.HiddenNics is int hidden)
        {
            labels.Add("Hidden NICs", Number(hidden));
        }

        labels.Write(output);
        Section(output, Nics, group.Members.OrEmpty().Select(m => ImmutableArray.Create(m.Name, m.Network, m.Address ?? "", m.Node)));
        Section(output, Rules, group.Rules.OrEmpty().Select(r => ImmutableArray.Create(r.Rule, Number(r.Admitted))));
        Section(output, Outgoing, (group.Outgoing ?? []).OrEmpty().Select(r => ImmutableArray.Create(r.Rule, Number(r.Admitted))));
        Section(output, Refused, group.Refused.OrEmpty().Select(r => ImmutableArray.Create(r.From, r.At, r.Port, Number(r.Times), times.Of(r.Last), r.Next)));
        foreach (string failure in group.Unanswered.OrEmpty())
        {
            output.WriteLine();
            output.WriteLine(Printable.Of($"Counts are missing: {failure}"));
        }
    }

    private static void Section(TextWriter output, ImmutableArray<Column> columns, IEnumerable<ImmutableArray<string>> rows)
    {
        ImmutableArray<string>[] all = [.. rows];
        if (all.Length > 0)
        {
            output.WriteLine();
            Table.Write(output, columns, all);
        }
    }

    private static string TextOf(ForwardedPort port) => port.LimitedBy is [] ? $"{port.Rule} (open to everybody)" : port.Rule;

    private static string Allowed(CreateGroupRequest spec) => spec.Allow is not { } rules ? "everybody" : rules.IsEmpty ? "nobody" : string.Join(' ', rules);

    private static string Reachable(CreateGroupRequest spec) => spec.Outgoing is not { } rules ? "everything" : rules.IsEmpty ? "nothing" : string.Join(' ', rules);

    private static string Number(long number) => number.ToString(CultureInfo.InvariantCulture);
}

using System.Collections.Immutable;
using Kcore.Client;
using Kcore.Contracts;

namespace Kcore.Ctl.Output;

internal static class KeyText
{
    public static void Write(TextWriter output, ClusterKeys keys, bool wide, TimeText times)
    {
        ImmutableArray<Column> columns =
        [
            new("KEY"), new("GENERATION", Right: true), new("STATE"), new("HELD BY", Right: true), new("USED BY", Right: true),
            new("ACTIVE"), new("RETIRES"),
        ];
        Table.Write(
            output,
            wide ? [.. columns, new Column("FINGERPRINT")] : columns,
            keys.Keys.OrEmpty().Where(k => k is not null).Select(k => Row(k, wide, times)));
        output.WriteLine();
        Table.Write(
            output,
            [new("NODE"), new("STATUS"), new("HOLDS"), new("USES")],
            keys.Members.OrEmpty().Where(m => m is not null).Select(m =>
                (ImmutableArray<string>)[m.Node ?? "", m.Status ?? "", string.Join(' ', m.Held.OrEmpty()), m.Active ?? ""]));
        foreach (string note in keys.Notes.OrEmpty())
        {
            output.WriteLine(Printable.Of($"note: {note}"));
        }
    }

    public static void WriteInvitations(TextWriter output, ImmutableArray<InvitationInfo> invitations, TimeText times) => Table.Write(
        output,
        [new("ID"), new("STATE"), new("NODE"), new("CREATED"), new("EXPIRES"), new("USES"), new("USED BY")],
        invitations.Select(one => (ImmutableArray<string>)
        [
            one.Id, one.State, one.Node, times.Of(one.CreatedAt), one.State == InvitationInfo.Open ? times.In(one.ExpiresAt) : "",
            one.UsesMax is null ? $"{one.UsedBy.OrEmpty().Length}" : $"{one.UsedBy.OrEmpty().Length} of {one.UsesMax}",
            string.Join(' ', one.UsedBy.OrEmpty()),
        ]));

    public static void WriteNeighbours(TextWriter output, ImmutableArray<LanNeighbour> neighbours, TimeText times) => Table.Write(
        output,
        [new("ID"), new("ADDRESS"), new("KEY"), new("OURS"), new("CLUSTER"), new("HEARD")],
        neighbours.Select(n => (ImmutableArray<string>)
        [
            n.Id is { Length: > 8 } id ? id[..8] : n.Id ?? "",
            string.Join(' ', n.Addresses.OrEmpty()),
            n.Fingerprint ?? "",
            n.SharesKey ? "yes" : "no",
            n.SameCluster ? "this" : n.ClusterId is { Length: > 8 } cluster ? cluster[..8] : n.ClusterId ?? "",
            times.Of(n.Heard),
        ]));

    private static ImmutableArray<string> Row(ClusterKey key, bool wide, TimeText times)
    {
        ImmutableArray<string> row =
        [
            key.Id ?? "", $"{key.Generation}", key.State ?? "", $"{key.HeldBy}", $"{key.ActiveOn}",
            times.Of(key.ActiveSince), times.In(key.RetiresAt),
        ];
        return wide ? [.. row, key.Fingerprint ?? ""] : row;
    }
}

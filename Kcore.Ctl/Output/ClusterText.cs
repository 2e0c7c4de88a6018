using System.Collections.Immutable;
using System.Globalization;
using Kcore.Client;
using Kcore.Contracts;

namespace Kcore.Ctl.Output;

internal static class ClusterText
{
    private static readonly ImmutableArray<Column> Columns =
    [
        new("NODE"), new("ROLE"), new("HEALTH"), new("STATE"),
        new("MATCH", Right: true), new("LAG", Right: true), new("HEARD", Right: true), new("DURABLE", Right: true),
    ];

    public static void Write(TextWriter output, ClusterReport report)
    {
        ImmutableArray<string> degraded = report.Degraded.OrEmpty();
        ImmutableArray<ClusterMember> voters = report.Voters.OrEmpty();
        ImmutableArray<string> observers = report.Observers.OrEmpty();
        ImmutableArray<string> older = report.OlderNodes ?? [];
        Labels labels = new Labels()
            .Add("Health", degraded.IsEmpty ? "ok" : "degraded")
            .Indent(degraded)
            .Add("Cluster", $"{report.ClusterId ?? "none"} epoch {report.Epoch}")
            .Add("Leader", $"{report.Leader ?? "unknown"}, term {report.Term}")
            .Add("Log", $"commit {report.Commit}, applied {report.Applied}, last {report.Last}{(report.StateComparedAt is { } compared ? $", state compared at {compared}" : "")}")
            .Add("Quorum", Quorum(report, voters.Length))
            .Add("Source", report.Source == "leader" ? "the leader" : $"{report.Node} alone: the leader does not answer")
            .Add("Observers", observers.IsEmpty ? "(none)" : string.Join(", ", observers))
            .Add("Defaults", report.DefaultEncryption is { } encryption ? $"encryption {encryption} for new vxlan networks" : null);
        if (report.Mesh is not null)
        {
            string state = report.Mesh.State == MeshInfo.Off ? MeshInfo.Off : $"{report.Mesh.State}, UDP port {report.Mesh.Port}";
            labels.Add("Mesh", report.Mesh.Range is null ? state : $"{state}, range {report.Mesh.Range}")
                .Indent(report.Mesh.Problem is null ? [] : [report.Mesh.Problem]);
        }

        if (report.RequiresTotp == true)
        {
            labels.Add("TOTP", "required of all users");
        }

        if (report.TransitRange is { } range)
        {
            labels.Add("Transit", range);
        }

        if (report.PathMtu is { } mtu)
        {
            labels.Add("Path MTU", $"{mtu}");
        }

        if (report.HeldBack is { } blocked)
        {
            labels.Add("Blocked", $"{blocked} addresses");
        }

        if (!older.IsEmpty)
        {
            labels.Add("Upgrade", $"{older.Length} {(older.Length == 1 ? "node runs" : "nodes run")} an older version").Indent(older);
        }

        WithHttps(WithAddress(WithLinks(labels, report), report.Address), report.Https).Write(output);
        output.WriteLine();
        Table.Write(
            output,
            Columns,
            voters.Select(v => Row(v, v.Name == report.Leader ? "leader" : "voter"))
                .Concat(report.Learners.OrEmpty().Select(l => Row(l, "learner"))));
        NextLine.Write(output, report.Next);
    }

    /// <summary>Writes where people reach the cluster.</summary>
    public static void WriteAccess(TextWriter output, ClusterReport report)
    {
        if (report is not { Https: null, Address: null, Links: null })
        {
            WithHttps(WithAddress(WithLinks(new Labels(), report), report.Address), report.Https).Write(output);
        }
    }

    private static Labels WithLinks(Labels labels, ClusterReport report) => (report.Links ?? []).Where(l => l is not null).Aggregate(
        labels,
        (all, link) => all
            .Add("Link", link.Nodes.OrEmpty() is { Length: > 0 and <= 8 } few
                ? $"{link.Subnet}: {string.Join(", ", few)}"
                : $"{link.Subnet}: {link.Nodes.OrEmpty().Length} nodes")
            .Indent(link.Problem is { } problem ? [problem] : []));

    private static Labels WithAddress(Labels labels, ClusterAddressInfo? address) => address is null ? labels : labels
        .Add("Address", address.Node is { } node ? $"{address.Address}, on node {node}" : address.Address)
        .Indent(address.Problem is { } problem ? [problem] : []);

    private static Labels WithHttps(Labels labels, HttpsInfo? https) => https is null ? labels : labels
        .Add("HTTPS", https.Address)
        .Indent(https.Problem is { } problem ? [problem] : [])
        .Add("Certificate", https.Certificate)
        .Add("Fingerprint", https.Fingerprint)
        .Indent(https.IsShared == false ? ["other nodes can have another certificate"] : [])
        .Add("Pin", https.Pin);

    private static string Quorum(ClusterReport report, int voters) =>
        !report.Quorum ? $"NO{(report.Since is { } since ? $", since {EventText.Time(since)}" : "")}"
        : $"yes, {voters} {(voters == 1 ? "voter" : "voters")}, tolerates {report.Margin} more {(report.Margin == 1 ? "failure" : "failures")}{(report.Changing ? ", changing" : "")}";

    private static ImmutableArray<string> Row(ClusterMember member, string role) =>
    [
        member.Name ?? "", role, member.Health ?? "", member.State ?? "",
        Number(member.Match), Number(member.Lag), Age(member.HeardMilliseconds), Age(member.DurableMilliseconds),
    ];

    private static string Number(ulong? value) => value?.ToString(CultureInfo.InvariantCulture) ?? "";

    private static string Age(long? milliseconds) =>
        milliseconds is null ? "" : string.Create(CultureInfo.InvariantCulture, $"{milliseconds / 1000.0:0.0} s");
}

using System.Collections.Immutable;
using Kcore.Client;
using Kcore.Contracts;

namespace Kcore.Ctl.Output;

/// <summary>Writes <c>kctl status</c>. A terminal gets a summary. Pipes and <c>-o wide</c> get the complete layout.</summary>
internal static class StatusText
{
    public static void Write(TextWriter output, StatusReport status, DateTimeOffset now, bool isWide)
    {
        bool isSummary = output is TerminalWriter { IsWide: false };
        Labels lines = new Labels()
            .Add("Health", status.Degraded.OrEmpty().IsEmpty ? "ok" : "degraded")
            .Indent(FindingLines.Of(status, isWide))
            .Add("Node", $"{status.Node}{(isSummary ? "" : $" ({status.NodeId})")}, kcored {status.Version}");
        AddMembers(lines, [.. status.Members.OrEmpty().Where(m => m is not null)]);
        if (status.Vms?.Where(v => v is not null).ToArray() is { } vms)
        {
            lines.Add("VMs", VmText.Counts(vms)).Indent(FindingLines.Fates(status));
        }

        if (status.Schedules?.Where(s => s is not null).Select(s => AgesOf(s, now)).ToArray() is [var first, .. var others])
        {
            lines.Add("Backups", first).Indent(others);
        }

        if (isSummary)
        {
            AddSummary(lines, status, now);
        }
        else
        {
            AddInternals(lines, status, isForScripts: output is not TerminalWriter);
        }

        lines.Write(output);
        NextLine.Write(output, status.Next);
    }

    private static void AddMembers(Labels lines, ImmutableArray<MemberLine> members)
    {
        int width = members.Select(m => (m.Name ?? "").Length).DefaultIfEmpty(0).Max();
        int drained = members.Count(m => m.Drained == true);
        string maintenance = drained == 0 ? "" : $", {drained} in maintenance mode";
        lines.Add("Members", $"{members.Length}, {members.Count(m => m.Status == "alive")} alive{maintenance}");
        foreach (MemberLine member in members)
        {
            lines.Row($"{(member.Name ?? "").PadRight(width)}  {member.Address,-15}  ", StateOf(member));
        }

        lines.Indent(Advice(members));
    }

    private static void AddSummary(Labels lines, StatusReport status, DateTimeOffset now)
    {
        ConsensusStatus raft = status.Consensus;
        DataplaneStatus kernel = status.Dataplane;
        string margin = raft.Margin == 0 ? ", no voter may fail" : Margin(raft);
        string quorum = raft.Quorum
            ? $"yes, leader {raft.Leader ?? "unknown"}{margin}"
            : $"NO{Missing(raft, since => $"for {TimeText.Age(now - since)}")}";
        lines
            .Add("Networks", $"{kernel.Networks}, with {Plural.Of(kernel.Nics, "NIC")} on this node{Held(kernel)}")
            .Indent(Refusals(kernel))
            .Add("Quorum", quorum);
        if (status.Phase != "member")
        {
            lines.Add("Cluster", status.Phase);
        }
    }

    /// <param name="isForScripts">Keeps the released text, in which each noun is a plural.</param>
    private static void AddInternals(Labels lines, StatusReport status, bool isForScripts)
    {
        ConsensusStatus raft = status.Consensus;
        DataplaneStatus kernel = status.Dataplane;
        string quorum = raft.Quorum ? $"yes{Margin(raft)}" : $"NO{Missing(raft, since => $"since {EventText.Time(since)}")}";
        string counts = $"{Count(kernel.Networks, "network")}, {Count(kernel.Nics, "NIC")}, {Count(kernel.Repairs, "repair")}";
        lines
            .Add("Consensus", $"{raft.Role}, leader {raft.Leader ?? "unknown"}, quorum {quorum}")
            .Indent($"term {raft.Term}, commit {raft.Commit}, applied {raft.Applied}, voters {string.Join(", ", raft.Voters.OrEmpty())}")
            .Add("Dataplane", counts + Held(kernel))
            .Indent(kernel.LastPass is { } last ? $"last pass {EventText.Time(last)}, {kernel.LastPassMilliseconds:0.0} ms" : "no pass yet")
            .Indent(Refusals(kernel))
            .Add("Cluster", status.ClusterId is null ? status.Phase : $"{status.ClusterId} epoch {status.ClusterEpoch}, {status.Phase}")
            .Add("Digest", status.Digest)
            .Indent(status.DigestDiffers.OrEmpty());

        string Count(long count, string noun) => isForScripts ? $"{count} {noun}s" : Plural.Of(count, noun);
    }

    private static string Held(DataplaneStatus kernel) => kernel.DeletionsHeld ? ", deletions held" : "";

    private static IEnumerable<string> Refusals(DataplaneStatus kernel) => kernel.Refusals.OrEmpty().Select(r => $"refused: {r}");

    private static string AgesOf(ScheduleStatus schedule, DateTimeOffset now)
    {
        string Age(string what, DateTimeOffset? time) =>
            time is { } last ? $"last {what} {TimeText.Ago(last, now)}" : $"no {what} of all VMs yet";
        return $"{schedule.Name}: {Age("backup", schedule.LastSuccess)}{(schedule.HasCopy ? $", {Age("offsite copy", schedule.LastCopy)}" : "")}";
    }

    private static string StateOf(MemberLine member)
    {
        string status = member.RebootingUntil is null ? member.Status : "rebooting";
        string witness = member.Witness == true ? ", witness" : "";
        string drained = member.Drained == true ? ", in maintenance mode" : "";
        return status + witness + drained;
    }

    /// <summary>Two servers are a valid cluster, so the advice is no warning.</summary>
    private static string[] Advice(ImmutableArray<MemberLine> members) =>
        members.Where(m => m.Status != "left").ToArray() is [_, _] both && both.All(m => m is { Status: "alive", Witness: not true })
            ?
            [
                "with a witness, VMs could be protected and either host could fail",
                "it is a small third host that only votes: kctl node install --ssh root@HOST --witness",
            ]
            : [];

    private static string Margin(ConsensusStatus raft) => $", {Plural.Of(raft.Margin, "more voter")} may fail";

    private static string Missing(ConsensusStatus raft, Func<DateTimeOffset, string> describeTime)
    {
        string time = raft.Since is null ? "" : $" {describeTime(raft.Since.Value)}";
        return raft.Missing.OrEmpty().IsEmpty ? "" : $", missing {string.Join(", ", raft.Missing)}{time}";
    }
}

using System.Collections.Immutable;
using Kcore.Client;
using Kcore.Contracts;

namespace Kcore.Ctl.Output;

internal static class StatusText
{
    public static void Write(TextWriter output, StatusReport status, DateTimeOffset now, bool isWide)
    {
        ConsensusStatus raft = status.Consensus;
        DataplaneStatus kernel = status.Dataplane;
        ImmutableArray<string> degraded = status.Degraded.OrEmpty();
        ImmutableArray<MemberLine> members = [.. status.Members.OrEmpty().Where(m => m is not null)];
        int width = members.Select(m => (m.Name ?? "").Length).DefaultIfEmpty(0).Max();
        int drained = members.Count(m => m.Drained == true);

        Labels lines = new Labels()
            .Add("Health", degraded.IsEmpty ? "ok" : "degraded")
            .Indent(FindingLines.Of(status, isWide))
            .Add("Node", $"{status.Node} ({status.NodeId}), kcored {status.Version}")
            .Add("Members", $"{members.Length}, {members.Count(m => m.Status == "alive")} alive{(drained == 0 ? "" : $", {drained} in maintenance mode")}")
            .Indent(members.Select(m => $"{(m.Name ?? "").PadRight(width)}  {m.Address,-15}  {StateOf(m)}"))
            .Indent(Advice(members));
        if (status.Vms?.Where(v => v is not null).ToArray() is { } vms)
        {
            lines.Add("VMs", string.Join(", ", vms.Select(v => $"{v.Count} {v.State?.ToLowerInvariant()}").Prepend($"{vms.Sum(v => (long)v.Count)}")));
            lines.Indent(FindingLines.Fates(status));
        }

        if (status.Schedules?.Where(s => s is not null).Select(s => AgesOf(s, now)).ToArray() is [var first, .. var others])
        {
            lines.Add("Backups", first).Indent(others);
        }

        lines
            .Add("Consensus", $"{raft.Role}, leader {raft.Leader ?? "unknown"}, quorum {(raft.Quorum ? "yes" : "NO")}{Margin(raft)}")
            .Indent($"term {raft.Term}, commit {raft.Commit}, applied {raft.Applied}, voters {string.Join(", ", raft.Voters.OrEmpty())}")
            .Add("Dataplane", $"{kernel.Networks} networks, {kernel.Nics} NICs, {kernel.Repairs} repairs{(kernel.DeletionsHeld ? ", deletions held" : "")}")
            .Indent(kernel.LastPass is { } last ? $"last pass {EventText.Time(last)}, {kernel.LastPassMilliseconds:0.0} ms" : "no pass yet")
            .Indent(kernel.Refusals.OrEmpty().Select(r => $"refused: {r}"))
            .Add("Cluster", status.ClusterId is null ? status.Phase : $"{status.ClusterId} epoch {status.ClusterEpoch}, {status.Phase}")
            .Add("Digest", status.Digest)
            .Indent(status.DigestDiffers.OrEmpty())
            .Write(output);
        NextLine.Write(output, status.Next);
    }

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

    private static string Margin(ConsensusStatus raft) =>
        raft.Quorum ? $", {raft.Margin} more {(raft.Margin == 1 ? "voter" : "voters")} may fail"
        : raft.Missing.OrEmpty() is { IsEmpty: false } missing ? $", missing {string.Join(", ", missing)}{(raft.Since is { } since ? $" since {EventText.Time(since)}" : "")}"
        : "";
}

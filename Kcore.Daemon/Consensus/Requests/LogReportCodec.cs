using System.Collections.Immutable;
using System.Diagnostics.CodeAnalysis;
using Kcore.Daemon.Consensus.Replication;
using Kcore.Daemon.Consensus.State;
using Kcore.Raft;

namespace Kcore.Daemon.Consensus.Requests;

/// <summary>The leader's report about the log and its members.</summary>
internal sealed record LogSummary(ulong Term, MemberId Leader, ulong Commit, ulong Applied, ulong Last, bool IsJoint, ImmutableArray<LogMember> Members)
{
    public static LogSummary Of(LogReport report) => new(
        report.Status.Term,
        report.Status.Leader,
        report.Status.CommitIndex,
        report.Status.AppliedIndex,
        report.Status.LastIndex,
        report.Configuration.IsJoint,
        [.. report.Peers.Select(p => new LogMember(p.Member, report.Configuration.IsVoter(p.Member), p.Match, p.Heard, p.Healthy, p.IsInstalling))]);
}

/// <summary>One member of the log's group.</summary>
/// <param name="Match">All entries up to this index are durable on the member.</param>
/// <param name="Heard">Time since the member's last answer.</param>
/// <param name="Healthy">Time since the last sign that the member's disk keeps up.</param>
internal sealed record LogMember(MemberId Member, bool Votes, ulong Match, TimeSpan Heard, TimeSpan Healthy, bool IsInstalling);

/// <summary>Binary encoding of the leader's report. Other nodes request it to show the state of the cluster.</summary>
internal static class LogReportCodec
{
    private const byte Version = 1;
    private const int MembersMax = 3 * Configuration.MembersMax;
    private const int MemberBytes = 32 + 1 + 8 + 4 + 4 + 1;

    public static byte[] Encode(LogReport report)
    {
        var writer = new FieldWriter();
        var fields = new ConsensusFields(writer);
        fields.U8(Version);
        Fields(ref fields, LogSummary.Of(report));
        return writer.ToArray();
    }

    /// <summary>Returns false if the bytes are not a report of this version.</summary>
    public static bool TryDecode(ReadOnlySpan<byte> bytes, [NotNullWhen(true)] out LogSummary? summary)
    {
        var fields = new ConsensusFields(bytes);
        LogSummary? read = fields.U8(null) == Version ? Fields(ref fields, default(LogSummary)) : null;
        summary = fields.IsAtValidEnd ? read : null;
        return summary is not null;
    }

    private static LogSummary Fields(ref ConsensusFields f, LogSummary? s) => new(
        f.U64(s?.Term),
        f.Member(s?.Leader),
        f.U64(s?.Commit),
        f.U64(s?.Applied),
        f.U64(s?.Last),
        f.Flag(s?.IsJoint),
        [.. f.List<LogMember>(s?.Members, MembersMax, MemberBytes, Fields)]);

    private static LogMember Fields(ref ConsensusFields f, LogMember? m) =>
        new(f.Member(m?.Member), f.Flag(m?.Votes), f.U64(m?.Match), Time(ref f, m?.Heard), Time(ref f, m?.Healthy), f.Flag(m?.IsInstalling));

    private static TimeSpan Time(ref ConsensusFields f, TimeSpan? span) =>
        TimeSpan.FromMilliseconds(f.U32((uint?)Math.Min(span.GetValueOrDefault().TotalMilliseconds, uint.MaxValue)));
}

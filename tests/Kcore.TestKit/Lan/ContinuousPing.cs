using System.Globalization;
using System.Text.RegularExpressions;
using Kcore.TestKit.Processes;

namespace Kcore.TestKit.Lan;

/// <summary>A ping that runs in the background of a test.</summary>
public sealed partial class ContinuousPing : IAsyncDisposable
{
    private readonly BackgroundProcess _process;

    private ContinuousPing(BackgroundProcess process) => _process = process;

    /// <summary>One echo request every 10 ms.</summary>
    public static async Task<ContinuousPing> StartAsync(string netns, string target, string logPath)
    {
        // The first exchange resolves addresses and is not part of the measurement.
        (await Netns.ExecAsync(netns, "ping", "-n", "-c", "3", "-i", "0.2", "-w", "10", target)).OrThrow();
        File.Delete(logPath);
        return new ContinuousPing(BackgroundProcess.Start(
            "ip", ["netns", "exec", netns, "ping", "-n", "-D", "-i", "0.01", target], logPath));
    }

    /// <summary>Waits until this number of requests has been answered since the start.</summary>
    public Task AnsweredAsync(int count, TimeSpan within) => Until.SeenAsync(
        within,
        $"{count} pings are answered",
        async () => Reply().Count(await File.ReadAllTextAsync(_process.LogPath)) is var answered && answered >= count ? null : $"{answered}");

    /// <summary>When the first answer after this moment arrived. Null if there is none yet.</summary>
    public async Task<DateTimeOffset?> AnsweredAfterAsync(DateTimeOffset moment)
    {
        foreach (Match reply in Reply().Matches(await File.ReadAllTextAsync(_process.LogPath)))
        {
            DateTimeOffset at = ArrivalOf(reply);
            if (at > moment)
            {
                return at;
            }
        }

        return null;
    }

    /// <summary>Waits for the next answer of a running <c>ping -n -D</c>, and reports on all requests up to the answered one.</summary>
    /// <remarks>The summary of an interrupted ping cannot replace this, because it counts a request in flight as lost.</remarks>
    /// <exception cref="NotInTimeException">No further request is answered.</exception>
    public static async Task<PingReport> ReportUntilNowAsync(string logPath)
    {
        DateTimeOffset now = TimeProvider.System.GetUtcNow();
        string text = "";
        Match? next = null;
        await Until.SeenAsync("ping gets another answer", async () =>
        {
            text = File.Exists(logPath) ? await File.ReadAllTextAsync(logPath) : "";
            next = Reply().Matches(text).FirstOrDefault(reply => ArrivalOf(reply) > now);
            return next is null ? $"its output ends with: {EndOf(text)}" : null;
        });
        int sent = SequenceOf(next!);
        return ReportOf(text, sent, lastDue: sent);
    }

    public async Task<PingReport> StopAsync()
    {
        _process.Signal(Signal.Interrupt);
        await _process.WaitForExitAsync();
        string text = await File.ReadAllTextAsync(_process.LogPath);
        Match summary = Summary().Match(text);
        if (!summary.Success)
        {
            throw new InvalidOperationException($"ping wrote no summary: {EndOf(text)}");
        }

        int sent = int.Parse(summary.Groups["sent"].ValueSpan, CultureInfo.InvariantCulture);

        // The answer to the very last request may still be on its way when ping is interrupted.
        return ReportOf(text, sent, lastDue: Math.Max(0, sent - 1));
    }

    public ValueTask DisposeAsync() => _process.DisposeAsync();

    /// <param name="lastDue">The sequence number of the last request that must have an answer.</param>
    private static PingReport ReportOf(string text, int sent, int lastDue)
    {
        HashSet<int> answered = [];
        int duplicates = 0;
        foreach (Match reply in Reply().Matches(text))
        {
            // The sequence number is 16 bits wide and wraps after eleven minutes; no test runs that long.
            if (!answered.Add(SequenceOf(reply)))
            {
                duplicates++;
            }
        }

        return new PingReport(sent, duplicates, [.. Enumerable.Range(1, lastDue).Where(s => !answered.Contains(s))]);
    }

    private static int SequenceOf(Match reply) => int.Parse(reply.Groups["seq"].ValueSpan, CultureInfo.InvariantCulture);

    private static DateTimeOffset ArrivalOf(Match reply) =>
        DateTimeOffset.UnixEpoch + TimeSpan.FromSeconds(double.Parse(reply.Groups["at"].ValueSpan, CultureInfo.InvariantCulture));

    private static string EndOf(string text) => text[Math.Max(0, text.Length - 500)..];

    [GeneratedRegex(@"(?<sent>\d+) packets transmitted", RegexOptions.ExplicitCapture, matchTimeoutMilliseconds: 5000)]
    private static partial Regex Summary();

    [GeneratedRegex(@"\[(?<at>[\d.]+)\] [^\n]*icmp_seq=(?<seq>\d+) ttl=", RegexOptions.ExplicitCapture, matchTimeoutMilliseconds: 30000)]
    private static partial Regex Reply();
}

/// <param name="Lost">Sequence numbers without an answer. Each stands for 10 ms.</param>
public sealed record PingReport(int Sent, int Duplicates, IReadOnlyList<int> Lost)
{
    public override string ToString() =>
        $"{Sent} sent, {Lost.Count} lost, {Duplicates} duplicates; lost (10 ms each): {string.Join(',', Lost.Take(50))}";
}

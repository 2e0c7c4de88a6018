using System.Collections.Concurrent;
using System.Globalization;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Hosting;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Programs;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Storage.Events;
using Kcore.Daemon.Vms.Images;

namespace Kcore.Daemon.Vms.Schedules;

/// <summary>Runs kctl on this node, because it reads and writes the files of backups, and copies VMs.</summary>
internal sealed class OwnKctl(NodeOptions options, TimeProvider time)
{
    /// <summary>A directory of a server that is gone can block a program for ever.</summary>
    private static readonly TimeSpan Longest = TimeSpan.FromDays(1);

    /// <summary>Time for a cancelled kctl to remove its unfinished disks.</summary>
    private static readonly TimeSpan CleanUpLimit = TimeSpan.FromSeconds(10);

    /// <summary>Enough for a list of 10,000 backups.</summary>
    private const int AnswerMax = 8 << 20;

    private readonly ConcurrentDictionary<int, EventActor?> _actors = new();

    /// <summary>Returns the user for whom this class runs a process. Null for other processes.</summary>
    public EventActor? ActorOf(int? process) => process is { } pid ? _actors.GetValueOrDefault(pid) : null;

    /// <param name="words">The command without options that every command has.</param>
    /// <param name="token">Kills kctl.</param>
    public Task<KctlEnd> RunAsync(string[] words, CancellationToken token) => RunAsync(words, cleansUp: false, token);

    /// <param name="cleansUp">If true, the token sends SIGTERM, and kills kctl only after <see cref="CleanUpLimit"/>.</param>
    public async Task<KctlEnd> RunAsync(string[] words, bool cleansUp, CancellationToken token)
    {
        // Both programs are in one directory unless the package has installed them.
        string beside = Path.Combine(Path.GetDirectoryName(Environment.ProcessPath) ?? "/", "kctl"), output = "";
        string[] command = [Host.Files.Exists(beside) ? beside : ProgramPath.Find("kctl") ?? "kctl", .. words, "--output", "json", "--socket", options.Socket];
        using var kill = new CancellationTokenSource(Timeout.InfiniteTimeSpan, time);
        try
        {
            ProgramEnd end = await ImageProgram.RunAsync(command, Longest, FollowAsync, time, cleansUp ? kill.Token : token);
            return end.Code != 0 && token.IsCancellationRequested ? throw new OperationCanceledException(token) : new KctlEnd(end.Code, output, end.Error);
        }
        catch (IOException e)
        {
            return new KctlEnd(-1, "", e.Message);
        }

        async Task FollowAsync(int pid, Stream stream, TimeLimit silence)
        {
            _actors[pid] = EventActors.Current;
            try
            {
                RunningProcess? process = cleansUp ? RunningProcess.Find(pid, _ => true) : null;
                await using CancellationTokenRegistration ending = token.Register(() =>
                {
                    process?.End();
                    kill.CancelAfter(CleanUpLimit);
                });
                output = await ImageProgram.TextAsync(stream, AnswerMax, silence);
            }
            finally
            {
                _actors.TryRemove(pid, out _);
            }
        }
    }
}

/// <param name="Code">The exit code. -1 if kctl did not start, or made no progress.</param>
/// <param name="Output">JSON.</param>
/// <param name="Error">The beginning of the error output.</param>
internal sealed record KctlEnd(int Code, string Output, string Error)
{
    /// <exception cref="RefusedException">The problem that kctl reports.</exception>
    public T Read<T>(JsonTypeInfo<T> type) => Code == 0 && JsonSerializer.Deserialize(Output, type) is { } result
        ? result
        : throw new RefusedException(Problem.Code, Problem.Message, Problem.Details, Problem.Next);

    /// <summary>Why kctl failed.</summary>
    public Problem Problem
    {
        get
        {
            // Programs that kctl runs can write to the same stream before it.
            string[] lines = Error.Split('\n', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries);
            try
            {
                if (lines.LastOrDefault(l => l.StartsWith('{')) is { } json && JsonSerializer.Deserialize(json, ApiJson.Default.Problem) is { } problem)
                {
                    return problem;
                }
            }
            catch (JsonException)
            {
                // The first line is the best explanation then.
            }

            return new Problem(ErrorCode.Unavailable, lines.FirstOrDefault() ?? string.Create(CultureInfo.InvariantCulture, $"kctl ended with {Code}"), [], null);
        }
    }
}

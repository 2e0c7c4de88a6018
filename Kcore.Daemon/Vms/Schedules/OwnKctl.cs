using System.Globalization;
using System.Text.Json;
using Kcore.Contracts;
using Kcore.Daemon.Hosting;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Programs;
using Kcore.Daemon.Vms.Images;

namespace Kcore.Daemon.Vms.Schedules;

/// <summary>Runs kctl on this node, because it reads and writes the files of backups.</summary>
internal sealed class OwnKctl(NodeOptions options, TimeProvider time)
{
    /// <summary>A directory of a server that is gone can block a program for ever.</summary>
    private static readonly TimeSpan Longest = TimeSpan.FromDays(1);

    /// <summary>Enough for a list of 10,000 backups.</summary>
    private const int AnswerMax = 8 << 20;

    /// <param name="words">The command without options that every command has.</param>
    /// <param name="token">Kills kctl.</param>
    public async Task<KctlEnd> RunAsync(string[] words, CancellationToken token)
    {
        // Both programs are in one directory unless the package has installed them.
        string beside = Path.Combine(Path.GetDirectoryName(Environment.ProcessPath) ?? "/", "kctl"), output = "";
        string[] command = [Host.Files.Exists(beside) ? beside : ProgramPath.Find("kctl") ?? "kctl", .. words, "--output", "json", "--socket", options.Socket];
        try
        {
            ProgramEnd end = await ImageProgram.RunAsync(command, Longest, async (stream, silence) => output = await ImageProgram.TextAsync(stream, AnswerMax, silence), time, token);
            return new KctlEnd(end.Code, output, end.Error);
        }
        catch (IOException e)
        {
            return new KctlEnd(-1, "", e.Message);
        }
    }
}

/// <param name="Code">The exit code. -1 if kctl did not start, or made no progress.</param>
/// <param name="Output">JSON.</param>
/// <param name="Error">The beginning of the error output.</param>
internal sealed record KctlEnd(int Code, string Output, string Error)
{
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

using System.Collections.Concurrent;
using System.Collections.Immutable;
using System.ComponentModel;
using System.Diagnostics;
using System.Security.Cryptography;
using System.Text.Json;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Events;
using Kcore.Daemon.Hosting;
using Kcore.Daemon.Reconciliation;
using Kcore.Transfers.Programs;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Tasks;

/// <summary>What the worker of one job may do. It is valid for as long as the job runs, also if its user logs out.</summary>
/// <param name="Actor">The user whom events name. Null for the work of a schedule.</param>
/// <param name="Vms">The only VMs that the job may use if the actor is limited.</param>
internal sealed record JobGrant(EventActor? Actor, ImmutableArray<string> Vms)
{
    public static JobGrant OfDaemon { get; } = new(null, []);

    /// <summary>The user and the group whose permissions apply to the paths in requests.</summary>
    public (uint User, uint Group) Owner { get; init; }

    /// <summary>Whether the new VM gets other networks than its original.</summary>
    public bool ChangesNetworks { get; init; }
}

/// <inheritdoc cref="ShareLogins.In"/>
internal delegate ImmutableDictionary<string, string> SharePasswordSource();

/// <summary>The program that runs a <see cref="TransferWorker"/>.</summary>
/// <param name="SilenceMax">A worker that reports nothing for this time is ended. Flushing a large file to a slow share takes minutes.</param>
internal sealed record WorkerProgram(string Path, TimeSpan SilenceMax)
{
    /// <summary>The running program itself, also after an upgrade has replaced its file.</summary>
    public static WorkerProgram Own { get; } = new($"/proc/{Environment.ProcessId}/exe", TimeSpan.FromMinutes(15));
}

/// <summary>A worker has made no progress, which is most likely because its directory does not answer.</summary>
internal sealed class StuckException(TimeSpan silence, string? activity) : RefusedException(
    ErrorCode.Unavailable, $"the job made no progress for {silence.TotalSeconds:0} s{(activity is null ? "" : $" ({activity})")}; its directory may hang");

/// <summary>Runs each job of <c>Kcore.Transfers</c> in a process of its own.</summary>
internal sealed partial class TransferWorkers(
    WorkerProgram program, NodeOptions options, SharePasswordSource passwords, IHostApplicationLifetime daemon, TimeProvider time,
    ILogger logger)
{
    /// <summary>For jobs that read no disk. It is longer than the limit of a mount, which waits for a NAS to wake.</summary>
    private static readonly TimeSpan ListingSilenceMax = TimeSpan.FromSeconds(150);

    private readonly ConcurrentDictionary<string, JobGrant> _grants = new(StringComparer.Ordinal);

    /// <returns>Null if no running job has this credential.</returns>
    public JobGrant? GrantOf(string credential) => _grants.GetValueOrDefault(credential);

    /// <summary>Runs a job, and passes its progress and its warnings to a task.</summary>
    /// <param name="task">Null drops them.</param>
    /// <returns>The line with the result.</returns>
    /// <exception cref="RefusedException">The problem of the job. A <see cref="StuckException"/> if it was silent.</exception>
    public async Task<WorkerLine> RunAsync(WorkerOrder order, JobGrant grant, DaemonTask? task, CancellationToken token)
    {
        // A backup can be due at the start, before the API listens on the socket that the worker needs.
        await Task.Delay(Timeout.InfiniteTimeSpan, time, daemon.ApplicationStarted).WaitAsync(token)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        token.ThrowIfCancellationRequested();
        string credential = $"job-{RandomNumberGenerator.GetHexString(64)}";
        using Process worker = Start();
        _grants[credential] = grant;
        try
        {
            order = order with { Socket = options.Socket, Credential = credential, SharePasswords = passwords() };
            WorkerLine result = await FollowAsync(worker, order, task, token);
            return result.Problem is { } problem ? throw new RefusedException(problem.OfJob()) : result;
        }
        finally
        {
            await EndAsync(worker);
            _grants.TryRemove(credential, out _);
        }
    }

    private Process Start()
    {
        var start = new ProcessStartInfo(program.Path, [TransferWorker.Verb])
        {
            UseShellExecute = false,
            RedirectStandardInput = true,
            RedirectStandardOutput = true,
            RedirectStandardError = true,
            WorkingDirectory = "/",
        };
        try
        {
            Process worker = ProgramPath.Start(start);
            worker.ErrorDataReceived += (_, line) =>
            {
                if (line.Data is { Length: > 0 } text)
                {
                    Log.Said(logger, text);
                }
            };
            worker.BeginErrorReadLine();
            return worker;
        }
        catch (Win32Exception e)
        {
            throw Errors.Unavailable($"the process for the transfer cannot be started: {e.Message}", Remedy.Run("journalctl -u kcored"));
        }
    }

    private async Task<WorkerLine> FollowAsync(Process worker, WorkerOrder order, DaemonTask? task, CancellationToken token)
    {
        // A forced restore reports nothing while its guest shuts down.
        TimeSpan limit = order is not { Survey: null, List: null } && ListingSilenceMax < program.SilenceMax
            ? ListingSilenceMax
            : program.SilenceMax + TimeSpan.FromSeconds(order.Restore is { Forces: true } ? StopVmRequest.LongestSeconds : 0);
        using var silence = new TimeLimit(limit, time, token);
        string? activity = null;
        try
        {
            await worker.StandardInput.WriteLineAsync(JsonSerializer.Serialize(order, WorkerJson.Default.WorkerOrder).AsMemory(), silence.Token);
            while (await worker.StandardOutput.ReadLineAsync(silence.Token) is { } text)
            {
                WorkerLine line = JsonSerializer.Deserialize(text, WorkerJson.Default.WorkerLine)!;
                if (line.Report is not { } report)
                {
                    return line;
                }

                silence.Restart();
                activity = report.Progress?.What ?? report.State ?? activity;
                if (report is { Warning: null, Note: null })
                {
                    task?.Report(report);
                }
                else
                {
                    task?.Keep(report);
                }
            }
        }
        catch (OperationCanceledException) when (!token.IsCancellationRequested)
        {
            throw new StuckException(limit, activity);
        }
        catch (Exception e) when (e is IOException or JsonException)
        {
            // The process was killed.
        }

        throw Errors.Unavailable("the process for the transfer has ended without a result", Remedy.Run("journalctl -u kcored"));
    }

    /// <summary>Does not wait after the kill, because a process on a dead share may never end.</summary>
    private async Task EndAsync(Process worker)
    {
        try
        {
            worker.StandardInput.Close();
        }
        catch (IOException)
        {
            // The process has ended before it read its order.
        }

        if (!await TimeLimit.TryAsync(worker.WaitForExitAsync, TransferWorker.CleanUpLimit, time, CancellationToken.None))
        {
            worker.Kill();
        }

        worker.StandardOutput.Close();
    }

    private static partial class Log
    {
        [LoggerMessage(1513, LogLevel.Warning, "kcored transfer: {Text}")]
        public static partial void Said(ILogger logger, string text);
    }
}

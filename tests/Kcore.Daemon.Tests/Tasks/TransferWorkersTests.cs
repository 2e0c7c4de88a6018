using System.Diagnostics;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Hosting;
using Kcore.Daemon.Tasks;
using Kcore.TestKit;
using Kcore.TestKit.Processes;
using Kcore.Transfers.Restores;
using Microsoft.Extensions.Hosting.Internal;
using Microsoft.Extensions.Logging.Abstractions;

namespace Kcore.Daemon.Tests.Tasks;

/// <summary>A script takes the place of the worker, unless a test names the real one.</summary>
public sealed class TransferWorkersTests : IDisposable
{
    private const string Activity = """echo '{"Report":{"State":"reading"}}'""";

    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("kcore-worker-");
    private readonly ApplicationLifetime _daemon = new(NullLogger<ApplicationLifetime>.Instance);
    private readonly SteppedTime _time = new();
    private readonly DaemonTask _task = new(new TaskInfo("a-000000", "backup", "nightly", "back up", "a", null, "running", default), _ => Task.CompletedTask);

    public void Dispose() => _directory.Delete(recursive: true);

    [Fact]
    public async Task A_worker_starts_only_when_the_API_listens()
    {
        string started = Path.Combine(_directory.FullName, "started");
        Task job = Script($"touch {started}", isStarted: false).RunAsync(new WorkerOrder(), JobGrant.OfDaemon, null, default);
        await Task.Delay(300);
        Assert.False(File.Exists(started));

        _daemon.NotifyStarted();

        await Assert.ThrowsAnyAsync<RefusedException>(() => job);
        Assert.True(File.Exists(started));
    }

    [Fact]
    public async Task A_worker_may_run_for_hours_while_it_reports_and_is_ended_when_it_falls_silent()
    {
        string next = Path.Combine(_directory.FullName, "next");
        Task<WorkerLine> job = Script($$$"""
            for i in $(seq 12); do
              echo '{"Report":{"State":"step '$i'"}}'
              until [ -e {{{next}}}$i ]; do sleep 0.002; done
            done
            cat > /dev/null
            """).RunAsync(new WorkerOrder(), JobGrant.OfDaemon, _task, CancellationToken.None);
        for (int step = 1; step <= 12; step++)
        {
            await Until.SeenAsync($"step {step}", () => Task.FromResult(_task.Info.Step == $"step {step}" || job.IsCompleted ? null : "not yet"));
            _time.Advance(TimeSpan.FromMinutes(10));
            await File.WriteAllTextAsync($"{next}{step}", "");
        }

        Assert.False(job.IsCompleted);
        _time.Advance(TimeSpan.FromMinutes(6));
        Assert.Contains("no progress for 900 s (step 12)", (await Assert.ThrowsAsync<StuckException>(() => job)).Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_credential_is_valid_only_while_its_job_runs()
    {
        string order = Path.Combine(_directory.FullName, "order");
        TransferWorkers workers = Script($"head -n 1 > {order}; {Activity}; cat > /dev/null");
        using var cancel = new CancellationTokenSource();
        var grant = new JobGrant(null, ["db"]);

        Task<WorkerLine> job = workers.RunAsync(new WorkerOrder(), grant, _task, cancel.Token);
        await Until.SeenAsync("the worker runs", () => Task.FromResult(_task.Info.Step is null ? "not yet" : null));
        string credential = System.Text.Json.JsonSerializer.Deserialize(await File.ReadAllTextAsync(order), WorkerJson.Default.WorkerOrder)!.Credential!;
        Assert.Same(grant, workers.GrantOf(credential));

        await cancel.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => job);
        Assert.Null(workers.GrantOf(credential));
    }

    [Fact]
    public async Task A_job_is_not_safe_to_repeat_only_because_its_last_request_is()
    {
        var last = new WorkerLine { Problem = Problem.Undelivered("node b does not answer") };
        string line = System.Text.Json.JsonSerializer.Serialize(last, WorkerJson.Default.WorkerLine);
        Task job = Script($"echo '{line}'; cat > /dev/null").RunAsync(new WorkerOrder(), JobGrant.OfDaemon, _task, CancellationToken.None);

        Problem problem = (await Assert.ThrowsAsync<RefusedException>(() => job)).Problem;
        Assert.Equal((last.Problem.Message, null, Retries.Unknown), (problem.Message, problem.Reason, problem.Retry));
    }

    [Fact]
    public async Task A_worker_that_was_killed_is_a_failure()
    {
        Task<WorkerLine> job = Script($"{Activity}; kill -9 $$").RunAsync(new WorkerOrder(), JobGrant.OfDaemon, _task, CancellationToken.None);

        Assert.Contains("ended without a result", (await Assert.ThrowsAsync<RefusedException>(() => job)).Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_real_worker_ends_with_its_input_while_it_waits_for_a_lock()
    {
        string folder = Directory.CreateDirectory(Path.Combine(_directory.FullName, "db")).FullName;
        await File.WriteAllTextAsync(Path.Combine(folder, "20270301T010000Z.qcow2"), "");
        await File.WriteAllTextAsync(Path.Combine(folder, "20270301T010000Z.yaml"), "kind: VM");
        await using FileStream held = File.Open(Path.Combine(folder, "lock"), FileMode.Create, FileAccess.ReadWrite, FileShare.None);
        var order = new WorkerOrder { Socket = "/nowhere", Check = new CheckJob(new BackupOrigin(_directory.FullName), []) };
        using Process worker = Command.Start(Path.Combine(AppContext.BaseDirectory, "kcored"), [TransferWorker.Verb]);

        await worker.StandardInput.WriteLineAsync(System.Text.Json.JsonSerializer.Serialize(order, WorkerJson.Default.WorkerOrder));
        Assert.Contains("waiting until it ends", await worker.StandardOutput.ReadLineAsync(), StringComparison.Ordinal);
        worker.StandardInput.Close();

        await Until.SeenAsync("the worker has ended", () => Task.FromResult(worker.HasExited ? null : "it runs"));
    }

    private TransferWorkers Script(string text, bool isStarted = true)
    {
        if (isStarted)
        {
            _daemon.NotifyStarted();
        }

        string path = Executable.Write(Path.Combine(_directory.FullName, "worker"), $"#!/bin/sh\n{text}\n");
        return new(WorkerProgram.Own with { Path = path }, new NodeOptions(), () => [], _daemon, _time, NullLogger.Instance);
    }
}

using Kcore.Client;
using Kcore.Contracts;
using Kcore.Ctl.ClusterTests;
using Kcore.TestKit;
using Kcore.TestKit.Processes;
using static Kcore.Ctl.Tests.FakeDaemon;
using TestResult = Kcore.Ctl.ClusterTests.TestResult;

namespace Kcore.Ctl.Tests.ClusterTests;

public sealed class BackupDirectoryFaultTests : IDisposable
{
    private const string Name = "kctest-0a1b2c";

    private readonly string _root = Directory.CreateTempSubdirectory("kctl").FullName;
    private readonly JobRecorder _report = new();

    private TestObjects Objects => new(Name) { BackupDirectory = $"{_root}/tmp/{Name}" };

    public void Dispose() => Directory.Delete(_root, recursive: true);

    [Fact]
    public async Task A_directory_that_cannot_be_deleted_is_a_problem_and_keeps_nothing_in_the_cluster()
    {
        using var daemon = new FakeDaemon(Answer);

        // Permissions do not stop root, but a mount point does.
        await MountAsync(Objects.BackupDirectory);
        Exception? thrown = Record.Exception(() => Objects.Remove(_report.Context(daemon.Path).Client, new SteppedTime()));
        await Command.OutputAsync("umount", Objects.BackupDirectory);

        Assert.Contains($"DELETE /v1/networks/{Name}", daemon.Requests);
        Problem problem = Assert.IsType<ProblemException>(thrown, exactMatch: false).Problem;
        Assert.Matches("cannot be deleted: .*busy", problem.Message);
        Assert.Equal($"ls -ld {Objects.BackupDirectory}", problem.Next);
    }

    [Fact]
    public void The_backup_is_deleted_also_if_no_daemon_answers()
    {
        Directory.CreateDirectory(Objects.BackupDirectory);

        Assert.ThrowsAny<ProblemException>(() => Objects.Remove(_report.Context().Client, new SteppedTime()));
        Assert.False(Directory.Exists(Objects.BackupDirectory));
    }

    [Fact]
    public void A_directory_that_cannot_be_created_fails_the_check()
    {
        File.WriteAllText($"{_root}/tmp", "");

        TestResult result = CheckBackup();

        Assert.Equal((TestResult.Failed, $"df -h {_root}/tmp"), (result.Result, result.Next?.Command));
        Assert.StartsWith($"the backup cannot be written to {_root}/tmp: ", result.Text, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_full_disk_fails_the_check()
    {
        await MountAsync($"{_root}/tmp");
        try
        {
            await File.WriteAllTextAsync($"{_root}/tmp/other", "takes the only page");

            TestResult result = CheckBackup();

            Assert.Equal((TestResult.Failed, $"df -h {_root}/tmp"), (result.Result, result.Next?.Command));
            Assert.Contains("No space left", result.Text, StringComparison.Ordinal);
        }
        finally
        {
            await Command.OutputAsync("umount", $"{_root}/tmp");
        }
    }

    private static async Task MountAsync(string directory)
    {
        Directory.CreateDirectory(directory);
        Assert.SkipWhen((await Command.RunAsync("mount", ["-t", "tmpfs", "-o", "size=1", "small", directory])).ExitCode != 0, "needs root");
    }

    private static byte[] Answer(string request) => request.Split('?')[0] switch
    {
        "GET /v1/status" => Reply(Samples.Status()),
        "GET /v1/vms" => Reply("[]"),
        "GET /v1/networks" => Reply(Samples.Networks.Replace("\"private\"", $"\"{Name}\"", StringComparison.Ordinal)),
        _ => Reply("{}"),
    };

    private TestResult CheckBackup()
    {
        using var daemon = new FakeDaemon(Answer);
        var checks = new VmChecks(_report.Context(daemon.Path), Objects);
        var results = new TestResults(Objects, _report);
        results.Check("backup", "node-a", () => checks.BackUp(Objects.Vm(1)).File);
        return Assert.Single(results.All);
    }
}

using Kcore.Client;
using Kcore.Contracts;

namespace Kcore.Daemon.Tests.Vms.Commands;

/// <summary>The test of a directory for backups, with the real worker.</summary>
public sealed class BackupDirectoryRouteTests
{
    [Trait("Category", "long")]
    [Fact]
    public async Task A_directory_is_created_and_accepted_only_on_request_and_then_serves_a_schedule()
    {
        await using VmBench bench = await VmBench.StartAsync();
        var client = new KcoreClient(new SocketEndpoint(bench.Socket), CancellationToken.None);
        var request = new TestBackupDirectoryRequest { To = bench.PathOf("nas/vms"), Node = client.GetStatus().Value.Node };

        Assert.Equal(BackupDirectoryStates.Missing, client.TestBackupDirectory(request).Value.State);
        Assert.False(Directory.Exists(bench.PathOf("nas")));

        // The temporary directory is on the system disk of most hosts, but not of all.
        BackupDirectoryTest created = client.TestBackupDirectory(request with { Create = true }).Value;
        Assert.Equal(Directory.GetFiles(request.To).Length == 0 ? BackupDirectoryStates.SystemDisk : BackupDirectoryStates.Ready, created.State);

        Assert.Equal(BackupDirectoryStates.Ready, client.TestBackupDirectory(request with { AllowSystemDisk = true }).Value.State);
        Assert.True(client.TestBackupDirectory(request).Value is { State: BackupDirectoryStates.Ready, Reason: null, FreeBytes: > 0 });
        Assert.Equal("kcore-backups", Path.GetFileName(Assert.Single(Directory.GetFiles(request.To))));
        await bench.RunAsync($"create schedule nightly --to {request.To}");

        string file = bench.PathOf("file");
        await File.WriteAllTextAsync(file, "");
        Assert.Contains("cannot be written", Refusal(request with { To = file }).Message, StringComparison.Ordinal);
        Assert.Equal(ErrorCode.InvalidArgument, Refusal(request with { To = "nas" }).Code);
        Assert.Equal(ErrorCode.InvalidArgument, Refusal(request with { To = "/a\0b" }).Code);
        Assert.Equal(ErrorCode.NotFound, Refusal(request with { Node = "nobody" }).Code);
        Assert.Contains("needs its password", Refusal(request with { CopyTo = bench.PathOf("far") }).Message, StringComparison.Ordinal);

        TestBackupDirectoryRequest offsite = request with { CopyTo = bench.PathOf("no/far"), CopySecret = "correct horse" };
        Assert.Contains("the directory above", Refusal(offsite).Message, StringComparison.Ordinal);

        Problem Refusal(TestBackupDirectoryRequest wrong) => Assert.ThrowsAny<ProblemException>(() => client.TestBackupDirectory(wrong)).Problem;
    }
}

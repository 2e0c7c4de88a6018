using Kcore.Daemon.Vms.Backups;
using Kcore.Daemon.Vms.Drivers;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Snapshots;

namespace Kcore.Daemon.Tests.Vms;

public sealed class SnapshotCopyTests : IDisposable
{
    private readonly string _directory = Directory.CreateTempSubdirectory("kcore-copy-").FullName;

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    [SkippableFact]
    public async Task A_copy_whose_moment_ends_is_cancelled_instead_of_failing_with_the_words_of_qemu_img()
    {
        Skip.IfNot(File.Exists("/usr/bin/qemu-img"), "needs qemu-img (./dev setup installs it)");

        // qemu-img may run as another user.
        File.SetUnixFileMode(_directory, File.GetUnixFileMode(_directory) | UnixFileMode.OtherExecute);
        using var ended = new CancellationTokenSource();
        var moment = new DiskMoment(
            VmSample.DisksAt("unread.raw"),
            async (_, use, token) =>
            {
                await use(new DiskConnection(Stream.Null, file: null, token));
                await ended.CancelAsync();
            },
            ended.Token);

        await Assert.ThrowsAsync<OperationCanceledException>(() => new SnapshotCopy(
            null!, new DiskPrograms(null!, TimeProvider.System), VmDirectories.Usual, TimeProvider.System).CopyAsync(
            moment, VmDisk.Boot, Path.Combine(_directory, "copy.raw"), Path.Combine(_directory, "copying"), _ => { }, CancellationToken.None));
    }
}

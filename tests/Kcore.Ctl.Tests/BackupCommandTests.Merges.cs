using Kcore.Ctl.Backups;

namespace Kcore.Ctl.Tests;

/// <summary>A backup is given up only for an intact successor, and never during a restore.</summary>
public sealed partial class BackupCommandTests
{
    [SkippableTheory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_merge_keeps_the_base_of_a_damaged_backup_and_a_complete_backup_follows(bool isGivenUpByUser)
    {
        string[] keep = ["--keep-daily", isGivenUpByUser ? "9" : "2"];
        string monday = BackUp(0, keep).File;
        byte[] intact = File.ReadAllBytes(monday);
        byte[][] content = Change(10);
        FlipData(BackUp(content, 1, keep).File, keepsTime: true);
        if (isGivenUpByUser)
        {
            File.Delete(BackupFolder.ManifestOf(monday));
        }

        Made wednesday = BackUp(content, 2, keep);

        Assert.Contains("does not match its checksum", wednesday.Error, StringComparison.Ordinal);
        Assert.Null(wednesday.BasedOn);
        Assert.Equal(content, Restore(Share));
        Assert.Equal(intact, File.ReadAllBytes(monday));
        Assert.Equal(!isGivenUpByUser, BackupFolder.IsBackup(monday));
    }

    [SkippableFact]
    public void A_backup_during_a_restore_leaves_the_merge_to_the_next_one()
    {
        string oldest = BackUp(0, "--keep-daily", "1").File;
        Made? during = null;
        using var restore = new Kctl
        {
            OnRun = call =>
            {
                during ??= BackUp(1, "--keep-daily", "1");
                return ProgramCall.Start(call);
            },
        };

        Assert.True(restore.Invoke(_daemon.Path, "restore", "vm", Vm, "--from", oldest) == ExitCode.Done, restore.Error);

        Assert.Equal(_content[oldest], DiskDaemon.Disks.Select(disk => File.ReadAllBytes(_daemon.RestoredOf(disk))));
        Assert.Contains("a restore reads", (string?)during!.Json["notMerged"], StringComparison.Ordinal);
        AssertLeft(BackUp(2, "--keep-daily", "1").File);
    }

    /// <param name="isOfOlderVersion">The directory has only the lock of the writer.</param>
    [SkippableTheory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_restore_waits_for_a_merge(bool isOfOlderVersion)
    {
        string folder = Path.GetDirectoryName(BackUp(0).File)!;
        if (isOfOlderVersion)
        {
            File.Delete(Path.Combine(folder, "readers"));
        }

        using FileStream merge = isOfOlderVersion ? File.Open(Path.Combine(folder, "lock"), FileMode.Open) : BackupLocks.ForMerging(folder);
        using var restore = new Kctl { OnRun = ProgramCall.Start, OnPause = merge.Dispose };

        Assert.Equal(ExitCode.Done, restore.Invoke(_daemon.Path, "restore", "vm", Vm, "--from", Share));
        Assert.Contains("waiting until it ends", restore.Error, StringComparison.Ordinal);
    }
}

using System.Text;
using Kcore.TestKit.Processes;
using Kcore.Transfers;
using Kcore.Transfers.Backups;
using Kcore.Transfers.Formats;
using Kcore.Transfers.Store;

namespace Kcore.Ctl.Tests;

/// <summary>A backup is given up only for an intact successor, and never during a restore.</summary>
public sealed partial class BackupCommandTests
{
    [Theory]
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

    [Fact]
    public void A_backup_during_a_restore_leaves_the_merge_to_the_next_one()
    {
        string oldest = BackUp(0, "--keep-daily", "1").File;
        Made? during = null;
        using var restore = new Kctl { BeforeProgram = _ => during ??= BackUp(1, "--keep-daily", "1") };

        Assert.True(restore.Invoke(_daemon.Path, "restore", "vm", Vm, "--from", oldest) == ExitCode.Done, restore.Error);

        Assert.Equal(_content[oldest], DiskDaemon.Disks.Select(disk => File.ReadAllBytes(_daemon.RestoredOf(disk))));
        Assert.Contains("a restore or an offsite copy reads", (string?)during!.Json["notMerged"], StringComparison.Ordinal);
        AssertLeft(BackUp(2, "--keep-daily", "1").File);
    }

    /// <param name="isOfOlderVersion">The directory has only the lock of the writer.</param>
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_restore_waits_for_a_merge(bool isOfOlderVersion)
    {
        string folder = Path.GetDirectoryName(BackUp(0).File)!;
        if (isOfOlderVersion)
        {
            File.Delete(Path.Combine(folder, "readers"));
        }

        using IDisposable merge = isOfOlderVersion
            ? File.Open(Path.Combine(folder, "lock"), FileMode.Open)
            : BackupLock.Take(new JobRecorder().Context(), folder, LockKind.Merge, waits: false);
        int pauses = 0;
        using var restore = new Kctl
        {
            OnPause = () =>
            {
                if (++pauses == 3)
                {
                    merge.Dispose();
                }
            },
        };

        Assert.Equal(ExitCode.Done, restore.Invoke(_daemon.Path, "restore", "vm", Vm, "--from", Share));
        Assert.Single(restore.Error.Split('\n'), line => line.EndsWith("waiting until it ends", StringComparison.Ordinal));
    }

    [Fact]
    public void The_latest_backups_are_kept_also_within_one_day()
    {
        string[] made = [.. Enumerable.Range(0, 4).Select(i => BackUp(i * 0.1, "--keep-last", "2").File)];

        AssertLeft(made[2], made[3]);
    }

    [Fact]
    public void A_merge_does_not_copy_a_block_that_fails_its_checksum()
    {
        string first = BackUp(0).File, second = BackUp(1).File;
        FlipData(second, keepsTime: true);
        TransferContext context = new JobRecorder().Context();
        using var files = BackupFiles.ForWriting(context, Path.GetDirectoryName(first)!);

        Exception error = Assert.Throws<InvalidDataException>(
            () => LayerMerge.Run(context, files, DiskLayer.Read(first), DiskLayer.Read(second), appends: false));

        Assert.Contains("does not match its checksum", error.Message, StringComparison.Ordinal);
    }

    [Trait("Category", "long")]
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void The_base_stays_below_one_and_a_half_times_its_data_over_many_merges(bool isCopied)
    {
        const int Blocks = 256;
        var random = new Random(1);
        byte[][] content = [new byte[Blocks * BlockSum.BlockBytes], new byte[BlockSum.BlockBytes]];
        List<long> sizes = [];
        for (int round = 0; round < 12; round++)
        {
            // Compressed blocks of different lengths share clusters.
            foreach (int block in Enumerable.Range(0, Blocks).Where(_ => round == 0 || random.Next(5) == 0))
            {
                Span<byte> data = content[0].AsSpan(block * BlockSum.BlockBytes, BlockSum.BlockBytes);
                data.Clear();
                random.NextBytes(data[..random.Next(24_000, 40_000)]);
            }

            sizes.Add(new FileInfo(BackUpAndMerge(content, isCopied)).Length);
        }

        // The tables of a file have an allowance of 1 MiB.
        Assert.All(sizes, size => Assert.InRange(size, 1, (sizes[0] * 3 / 2) + (1 << 20)));
        Assert.Equal(content[0], Restore(Share)[0]);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Only_a_merge_of_backups_that_are_copied_leaves_the_old_data_in_its_place(bool isCopied)
    {
        var random = new Random(1);
        byte[][] content = [new byte[4 << 20], new byte[1 << 20]];
        random.NextBytes(content[0]);
        byte[] before = File.ReadAllBytes(BackUpAndMerge(content, isCopied));
        (int At, byte[] Data)[] blocks = [.. content[0].Chunk(BlockSum.BlockBytes).Select(block => (before.AsSpan().IndexOf(block), block))];
        for (int round = 1; round < 3; round++)
        {
            random.NextBytes(content[0].AsSpan(round << 20, 100_000));

            byte[] after = File.ReadAllBytes(BackUpAndMerge(content, isCopied));

            int overwritten = blocks.Count(block => !after.AsSpan(block.At).StartsWith(block.Data));
            Assert.True(isCopied == (overwritten == 0), $"round {round}: {overwritten} blocks");
            Assert.Equal(content[0], Restore(Share)[0]);
        }
    }

    [Trait("Category", "long")]
    [Fact]
    public async Task A_long_chain_is_read_with_a_low_limit_of_open_files_and_then_begins_anew()
    {
        string first = BackUp(0).File, last = first;

        // Empty layers without checksums are much faster to make than backups.
        string[] manifest = [.. File.ReadLines(BackupFolder.ManifestOf(first))
            .Where(line => line.Trim().Split(':')[0] is not (BackupRecord.Keys.SummedDisks or BackupRecord.Keys.Sum))];
        string empty = Path.Combine(_root.FullName, "empty.qcow2");
        await Command.OutputAsync("qemu-img", "create", "-u", "-f", "qcow2", "-b", Path.GetFileName(first), "-F", "qcow2", empty, $"{DiskBytes}");
        byte[] layer = File.ReadAllBytes(empty);
        int nameOfBase = layer.AsSpan().IndexOf(Encoding.ASCII.GetBytes(Path.GetFileName(first)));
        for (int i = 1; i < VmBackup.ChainMax - 1; i++)
        {
            Encoding.ASCII.GetBytes(Path.GetFileName(last)).CopyTo(layer, nameOfBase);
            last = BackupFolder.New(Share, Vm, _start) + ".qcow2";
            Array.ForEach(DiskDaemon.Disks, disk => File.WriteAllBytes(BackupFolder.DiskOf(last, disk), layer));
            File.WriteAllLines(BackupFolder.ManifestOf(last), manifest);
        }

        Made longest = BackUp(1);
        _beforeProgram = start =>
        {
            start.ArgumentList.Insert(0, start.FileName);
            start.ArgumentList.Insert(0, "--nofile=100:");
            start.FileName = "prlimit";
        };

        Assert.Equal(last, longest.BasedOn);
        Assert.Equal(_content[longest.File], Restore(Share));
        Made complete = BackUp(2);
        Assert.Equal((null, null), (complete.BasedOn, (string?)complete.Json["damaged"]));
        Assert.Equal(complete.File, BackUp(3).BasedOn);
    }

    /// <returns>The boot disk of the only backup.</returns>
    private string BackUpAndMerge(byte[][] content, bool isCopied)
    {
        SkipWithoutQemu();
        Array.ForEach([.. DiskDaemon.Disks.Zip(content)], disk => File.WriteAllBytes(_daemon.FileOf(disk.First), disk.Second));
        var job = new BackupJob(Share, [Vm]) { IsNew = true, Keep = new Retention(0, 0, 0, Last: 1), IsCopied = isCopied };
        MadeBackup made = Assert.Single(job.Run(new JobRecorder().Context(_daemon.Path)).Made);
        Assert.Equal((null, null, 1), (made.Damaged, made.NotMerged, made.Backups));
        return made.File;
    }
}

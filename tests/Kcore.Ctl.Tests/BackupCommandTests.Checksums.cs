using System.Text;
using Kcore.TestKit.Processes;
using Kcore.Transfers;
using Kcore.Transfers.Formats;
using Kcore.Transfers.Store;

namespace Kcore.Ctl.Tests;

/// <summary>Damage, compression, and directories that are full or that people have changed.</summary>
public sealed partial class BackupCommandTests
{
    [Theory]
    [InlineData("flip")]
    [InlineData("cut")]
    [InlineData("delete")]
    public void No_restore_succeeds_with_other_data_whichever_file_is_damaged(string kind)
    {
        BackUp(0);
        string last = BackUp(1).File;
        string[] files = Directory.GetFiles(Path.Combine(Share, Vm), "2027*", SearchOption.AllDirectories);
        Assert.Equal(10, files.Length);
        int refused = 0;
        foreach (string file in files)
        {
            byte[] whole = File.ReadAllBytes(file), flipped = [.. whole];
            flipped[whole.Length / 2] ^= 1;
            File.WriteAllBytes(file, kind == "flip" ? flipped : whole[..(whole.Length / 2)]);
            if (kind == "delete")
            {
                File.Delete(file);
            }

            (ExitCode code, _, string error) = Run(1, "restore", "vm", Vm, "--from", Share);

            // Without its manifest or its first disk, the latest backup does not exist.
            string expected = error.Contains("a later backup cannot be restored", StringComparison.Ordinal) ? Left[^1] : last;
            refused += code == ExitCode.Done ? 0 : 1;
            bool IsRight(string disk, byte[] content) => File.ReadAllBytes(_daemon.RestoredOf(disk)).AsSpan().SequenceEqual(content);
            Assert.True(code != ExitCode.Done || DiskDaemon.Disks.Zip(_content[expected], IsRight).All(isRight => isRight), $"{file}: {error}");
            Assert.True(code != ExitCode.Done || file != BackupFolder.ManifestOf(last) || error.Contains("Warning", StringComparison.Ordinal), error);
            File.WriteAllBytes(file, whole);
        }

        Assert.InRange(refused, 4, 9);
    }

    [Fact]
    public void A_restore_that_finds_damaged_data_names_a_good_backup_and_the_next_backup_is_complete()
    {
        string good = BackUp(0).File, bad = BackUp(1).File;
        FlipData(bad, keepsTime: true);

        (ExitCode code, _, string error) = Run(1, "restore", "vm", Vm, "--from", Share, "--stopped");

        Assert.NotEqual(ExitCode.Done, code);
        Assert.Contains($"restore vm {Vm} --from {good} --stopped", error, StringComparison.Ordinal);
        Assert.Contains($"the latest backup without this damage is {Path.GetFileName(good)}", error, StringComparison.Ordinal);
        Made next = BackUp(2);
        Assert.Null(next.BasedOn);
        Assert.Equal(_content[next.File], Restore(Share));
    }

    [Fact]
    public void A_base_that_was_written_since_its_backup_is_read_before_it_is_used()
    {
        string first = BackUp(0).File;
        File.SetLastWriteTimeUtc(first, File.GetLastWriteTimeUtc(first).AddSeconds(1));
        Made second = BackUp(1);
        Assert.Equal(first, second.BasedOn);

        FlipData(second.File, keepsTime: false);

        Assert.Null(BackUp(2).BasedOn);
    }

    [Fact]
    public void A_check_finds_the_backups_that_need_a_damaged_block_and_forgets_repaired_damage()
    {
        string first = BackUp(0).File;
        byte[][] content = Change(10);
        string second = BackUp(content, 1).File, third = BackUp(content, 2).File, fourth = BackUp(3).File;
        FlipData(second, keepsTime: true);
        Assert.Equal([false, true, true, false], Damaged());

        FlipData(second, keepsTime: true);

        Assert.Equal([false, false, false, false], Damaged());
        Assert.Equal(fourth, BackUp(4).BasedOn);

        bool[] Damaged()
        {
            TransferContext context = new JobRecorder().Context();
            var known = new BackupDamage();
            return [.. ((string[])[first, second, third, fourth]).Select(backup => BackupContent.Check(context, backup, known) is not null)];
        }
    }

    [Fact]
    public void An_edited_manifest_is_restored_with_a_warning_and_comments_are_no_edit()
    {
        string manifest = BackupFolder.ManifestOf(BackUp(0).File), text = File.ReadAllText(manifest);
        File.WriteAllText(manifest, "# before the upgrade\r\n" + text.ReplaceLineEndings("\r\n"));
        Assert.DoesNotContain("was changed", Run(0, "restore", "vm", Vm, "--from", Share).Error, StringComparison.Ordinal);

        File.WriteAllText(manifest, text.Replace("debian-12", "debian-13", StringComparison.Ordinal));
        (ExitCode code, _, string error) = Run(0, "restore", "vm", Vm, "--from", Share);

        Assert.Equal(ExitCode.Done, code);
        Assert.Contains($"{manifest} was changed after the backup", error, StringComparison.Ordinal);
    }

    [Trait("Category", "long")]
    [Fact]
    public async Task Merged_backups_of_disks_that_change_their_size_stay_compressed_and_qemu_img_restores_them()
    {
        foreach ((int day, int bytes) in ((int[])[(4 << 20) + 512, (3 << 20) + 1024, 5 << 20, (5 << 20) + 512]).Index())
        {
            byte[] text = Encoding.ASCII.GetBytes(string.Concat(Enumerable.Range(0, bytes / 8).Select(i => $"line {(i < 200_000 ? day : 0)}{i % 10}\n")));
            text.AsSpan(day * 300_000, 200_000).Clear();
            Array.ForEach(DiskDaemon.Disks, disk => File.WriteAllBytes(_daemon.FileOf(disk), text));
            Made made = BackUp([text, text], day, "--keep-daily", "1");

            AssertLeft(made.File);
            Assert.InRange(new FileInfo(made.File).Length, 1, 1 << 20);
            await Command.OutputAsync("qemu-img", "check", made.File);
            await Command.OutputAsync("qemu-img", "compare", "-F", "raw", made.File, _daemon.FileOf(NbdClient.BootDisk));
            Assert.Contains("compression type: zstd", await Command.OutputAsync("qemu-img", "info", made.File), StringComparison.Ordinal);
        }
    }

    [Fact]
    public void An_old_chain_goes_when_its_backups_expire_and_files_of_other_programs_stop_nothing()
    {
        string first = BackUp(0, "--keep-daily", "2").File, foreign = Path.Combine(Share, Vm, "._" + Path.GetFileName(first));
        File.WriteAllText(foreign, "Mac OS X");
        string lost = BackUp(1, "--keep-daily", "2").File;
        File.Delete(BackupFolder.SumsOf(lost));
        Made complete = BackUp(2, "--keep-daily", "2");
        Assert.Null(complete.BasedOn);

        File.Delete(BackupFolder.ManifestOf(lost));
        string last = BackUp(3, "--keep-daily", "2").File;

        AssertLeft(complete.File, last);
        Assert.Equal([foreign, complete.File, last], Directory.GetFiles(Path.Combine(Share, Vm), "*.qcow2").Order(StringComparer.Ordinal));
    }

    [Fact]
    public async Task A_full_share_names_the_good_backups_and_retention_makes_room()
    {
        Assert.SkipWhen((await Command.RunAsync("mount", ["-t", "tmpfs", "-o", "size=7m", "share", Share])).ExitCode != 0, "needs root");
        try
        {
            string[] made = [.. Enumerable.Range(0, 3).Select(day => BackUp(day, "--keep-daily", "30").File)];
            Change(30);

            (ExitCode code, _, string error) = Run(3, "backup", "vm", Vm, "--to", Share, "--keep-daily", "30");

            Assert.NotEqual(ExitCode.Done, code);
            Assert.Contains("no space", error, StringComparison.OrdinalIgnoreCase);
            Assert.Contains($"3 backups are still good, from {Path.GetFileName(made[0])} to {Path.GetFileName(made[2])}", error, StringComparison.Ordinal);
            AssertLeft(made[1], made[2], BackUp(3, "--keep-daily", "3").File);
        }
        finally
        {
            await Command.RunAsync("umount", ["-l", Share]);
        }
    }

    [Theory]
    [InlineData("fast")]
    [InlineData("0")]
    public void A_limit_must_be_a_rate(string limit)
    {
        (ExitCode code, _, string error) = Kctl.Run(_daemon.Path, "backup", "vm", Vm, "--to", Share, "--limit", limit);

        Assert.Equal(ExitCode.Usage, code);
        Assert.Contains("--limit 100M", error, StringComparison.Ordinal);
    }

    /// <summary>Changes a byte in the data of a backup whose blocks cannot be compressed.</summary>
    /// <param name="keepsTime">A failing disk does not change the time of a file.</param>
    private void FlipData(string backup, bool keepsTime)
    {
        DateTime written = File.GetLastWriteTimeUtc(backup);
        byte[] bytes = File.ReadAllBytes(backup);
        bytes[bytes.AsSpan().IndexOf(_content[backup][0].AsSpan(512 * 1024, 32)) + 100] ^= 1;
        File.WriteAllBytes(backup, bytes);
        File.SetLastWriteTimeUtc(backup, keepsTime ? written : written.AddSeconds(1));
    }
}

using System.Globalization;
using System.Text.Json.Nodes;
using Kcore.TestKit.Processes;

namespace Kcore.Ctl.Tests;

/// <summary>Offsite copies after a mishap, with the real restic.</summary>
public sealed partial class BackupCommandTests
{
    private string[] Packs => Directory.GetFiles($"{Repository}/data", "*", SearchOption.AllDirectories);

    private int SnapshotCount => Directory.GetFiles($"{Repository}/snapshots").Length;

    private string[] FromRepository => ["--from", .. CopyOptions()[1..]];

    [Trait("Category", "long")]
    [Fact]
    public async Task The_lock_of_a_restic_that_has_died_stops_no_offsite_copy()
    {
        Copy(0);

        // restic holds an exclusive lock while it reads the new password, and the shell can open the pipe only then.
        const string Script =
            """mkfifo "$1"; restic --no-cache -r "$0" key passwd --new-password-file "$1" & exec 3>"$1"; kill -9 $!; wait""";
        await Command.OutputAsync("env", $"RESTIC_PASSWORD={Password}", "sh", "-c", Script, Repository, $"{_root}/pipe");
        Assert.Single(Directory.GetFiles($"{Repository}/locks"));

        // The lock of another host stays for a while.
        _beforeProgram = start => start.ArgumentList[^1] = start.ArgumentList[^1] is "unlock" ? "version" : start.ArgumentList[^1];
        Assert.Matches("^[^{]*already locked[^{]*within 30 minutes", Run(1, ["backup", "vm", Vm, "--to", Share, .. CopyOptions()]).Error);

        Assert.Equal("", Copy(2).Error);
    }

    /// <param name="pack">A copy adds a small file with its directories, and a large one with its data.</param>
    [Trait("Category", "long")]
    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    public void Damage_in_the_offsite_copy_of_one_VM_blocks_no_other_one(int pack)
    {
        string intact = Copy(0).File;
        string[] before = Packs;
        _daemon.Vms["scratch"] = "i9";
        BackUp("scratch", Change(7), 0, CopyOptions());
        Erase(Packs.Except(before, StringComparer.Ordinal).OrderBy(file => new FileInfo(file).Length).ElementAt(pack));

        Assert.Contains("VM 'scratch'", AssertRestores(intact).Error, StringComparison.Ordinal);

        // The copy of the next day is still made, and its sample finds the damage.
        (ExitCode code, _, string error) = Run(1, ["backup", "vm", "scratch", "--to", Share, .. CopyOptions()]);
        Assert.Equal((ExitCode.Partial, 3), (code, SnapshotCount));
        Assert.Contains("has failed its check", error, StringComparison.Ordinal);
    }

    [Trait("Category", "long")]
    [Fact]
    public void An_offsite_copy_from_the_future_hides_no_later_one_and_lost_backups_keep_their_copies()
    {
        string future = Copy(400).File, lost = Copy(1).File;
        Directory.Delete($"{Share}/{Vm}", recursive: true);

        Made first = Copy(2, "--copy-keep-days", "1");
        Assert.Contains($"has lost backups that were not pruned, such as {BackupName(lost)}", first.Error, StringComparison.Ordinal);
        string last = Copy(3, "--copy-keep-days", "1").File;

        Assert.Equal(4, SnapshotCount);
        Assert.Equal(
            ((string[])[future, lost, first.File, last]).Select(BackupName),
            JsonNode.Parse(Run(4, ["backup", "list", "-o", "json", .. FromRepository]).Out)!.AsArray().Select(b => (string)b!["name"]!));
        Assert.Contains("backup of 2027-03-04 12:00 UTC", AssertRestores(last).Out, StringComparison.Ordinal);
        AssertRestores(lost, "--backup", BackupName(lost));
    }

    [Trait("Category", "long")]
    [Fact]
    public void A_damaged_base_in_the_latest_offsite_copy_leads_to_an_earlier_one_and_prunes_nothing()
    {
        string intact = Copy(0).File;
        FlipData(intact, keepsTime: true);
        DateCopies(2);
        BackUp(_content[intact], 2, CopyOptions());

        string refusal = Run(3, ["backup", "vm", Vm, "--to", Share, .. CopyOptions(), "--copy-keep-days", "1"]).Error;
        Assert.Contains($"the latest backup of VM '{Vm}' is damaged", refusal, StringComparison.Ordinal);

        string next = $"Next: kctl restore vm {Vm} {string.Join(' ', FromRepository)} --backup {BackupName(intact)}";
        Assert.Contains(next, Run(3, ["restore", "vm", Vm, .. FromRepository]).Error, StringComparison.Ordinal);
        AssertRestores(intact, "--backup", BackupName(intact));
        string verdict = Run(3, ["backup", "check", .. FromRepository]).Error;
        Assert.Contains($"intact one is {BackupName(intact)}", verdict, StringComparison.Ordinal);
    }

    [Trait("Category", "long")]
    [Fact]
    public void Offsite_copies_of_pruned_backups_expire_unless_the_repository_is_damaged()
    {
        string[] keep = ["--keep-last", "1", "--copy-keep-days", "1"];
        Assert.All((int[])[0, 2, 4], day => Assert.Equal("", Copy(day, keep).Error));
        Assert.Equal(2, SnapshotCount);

        Erase(Packs.MaxBy(file => new FileInfo(file).Length)!);
        (ExitCode code, _, string error) = Run(6, ["backup", "vm", Vm, "--to", Share, .. CopyOptions(), .. keep]);

        Assert.Equal((ExitCode.Partial, 3), (code, SnapshotCount));
        Assert.Contains("has failed its check", error, StringComparison.Ordinal);
    }

    [Trait("Category", "long")]
    [Fact]
    public void The_offsite_copy_of_another_cluster_neither_takes_the_name_of_a_VM_nor_counts_as_deleted()
    {
        (string own, string cluster, string instance) = (Copy(0).File, _daemon.Cluster, _daemon.Instance);
        Directory.Delete(Share, recursive: true);
        (_daemon.Cluster, _daemon.Instance) = ("c2", "i2");
        string other = Copy(0.5).File;
        (_daemon.Cluster, _daemon.Instance) = (cluster, instance);

        string warnings = Run(1, ["restore", "vm", "--all", .. FromRepository]).Error;

        Assert.Equal(_content[own][0], File.ReadAllBytes(_daemon.RestoredOf(DiskDaemon.Disks[0])));
        Assert.DoesNotContain("deleted", warnings, StringComparison.Ordinal);
        Assert.Contains($"kctl restore vm {Vm} {string.Join(' ', FromRepository)} --as {Vm}-2", warnings, StringComparison.Ordinal);
        Assert.Contains($"'{Vm}' is the VM of cluster c2", AssertRestores(other, "--as", $"{Vm}-2").Error, StringComparison.Ordinal);
    }

    [Trait("Category", "long")]
    [Fact]
    public async Task An_offsite_copy_fails_without_its_repository_or_with_only_a_link_to_the_backups()
    {
        string share = _root.CreateSubdirectory("nas.partner").FullName;
        string[] backup = ["backup", "vm", Vm, "--to", share, "--new", .. CopyOptions()];
        EmptyRepository.Create(Repository);
        Change(0);
        Assert.Equal(ExitCode.Done, Run(0, backup).Code);

        Directory.Delete(Repository, recursive: true);
        Assert.Contains("does not exist; it had copies before", Run(1, backup).Error, StringComparison.Ordinal);
        Assert.False(Path.Exists(Repository));

        await Command.OutputAsync("env", $"RESTIC_PASSWORD={Password}", "restic", "--no-cache", "-r", Repository, "init");
        Assert.Contains("is another repository than before", Run(2, backup).Error, StringComparison.Ordinal);

        Directory.Move($"{share}/{Vm}", $"{_root}/moved");
        Directory.CreateSymbolicLink($"{share}/{Vm}", $"{_root}/moved");
        (ExitCode code, _, string error) = Run(3, backup);
        Assert.Equal((ExitCode.Partial, 1), (code, SnapshotCount));
        Assert.Contains("symbolic link", error, StringComparison.Ordinal);
    }

    private static string BackupName(string backup) => Path.GetFileNameWithoutExtension(backup);

    private static void Erase(string pack)
    {
        File.SetUnixFileMode(pack, UnixFileMode.UserRead | UnixFileMode.UserWrite);
        File.WriteAllBytes(pack, new byte[new FileInfo(pack).Length]);
    }

    private Made Copy(double day, params string[] options)
    {
        EmptyRepository.Create(Repository);
        DateCopies(day);
        return BackUp(day, [.. CopyOptions(), .. options]);
    }

    /// <summary>Gives restic the clock of the test.</summary>
    private void DateCopies(double day) => _beforeProgram = start =>
    {
        if (JobRecorder.ProgramOf(start) == "restic" && start.ArgumentList.IndexOf("backup") is > 0 and var verb)
        {
            start.Environment["TZ"] = "UTC";
            start.ArgumentList.Insert(
                verb + 1, _start.AddDays(day).ToString("'--time='yyyy-MM-dd HH:mm:ss", CultureInfo.InvariantCulture));
        }
    };

    private (string Out, string Error) AssertRestores(string backup, params string[] options)
    {
        (ExitCode code, string output, string error) = Run(9, ["restore", "vm", Vm, .. FromRepository, .. options]);
        Assert.True(code == ExitCode.Done, error);
        Assert.Equal(_content[backup], DiskDaemon.Disks.Select(disk => File.ReadAllBytes(_daemon.RestoredOf(disk))));
        return (output, error);
    }
}

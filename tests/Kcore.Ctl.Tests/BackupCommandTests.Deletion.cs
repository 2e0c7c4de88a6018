using Kcore.Transfers.Restores;
using Kcore.Transfers.Store;

namespace Kcore.Ctl.Tests;

/// <summary>The command <c>kctl backup delete</c>.</summary>
public sealed partial class BackupCommandTests
{
    [Fact]
    public void Any_backup_of_a_chain_can_be_deleted_and_the_chain_continues()
    {
        string[] made = [.. Enumerable.Range(0, 4).Select(day => BackUp(day).File)];

        AssertDeleted(made[1]);
        AssertDeleted(made[3]);
        AssertLeft(made[0], made[2]);
        Made next = BackUp(5);
        AssertDeleted(made[0]);

        Assert.Equal(made[2], next.BasedOn);
        AssertLeft(made[2], next.File);
        AssertDeleted(next.File);
        AssertDeleted(made[2]);
        Assert.Null(BackUp(6).BasedOn);
    }

    [Fact]
    public void A_backup_stays_while_it_is_read_or_all_later_ones_are_damaged()
    {
        string good = BackUp(0).File, bad = BackUp(1).File;
        using (File.OpenRead(Path.Combine(Share, Vm, "readers")))
        {
            Assert.Contains("a restore or an offsite copy reads", Delete(bad).Error, StringComparison.Ordinal);
        }

        FlipData(bad, keepsTime: true);

        Assert.Contains("no later one is intact", Delete(good).Error, StringComparison.Ordinal);
        Assert.Equal([good, bad], Left);
        AssertDeleted(bad);
        AssertLeft(good);
    }

    [Fact]
    public void The_only_intact_backup_stays_also_if_it_is_the_latest()
    {
        string bad = BackUp(0).File;
        FlipData(bad, keepsTime: false);
        string good = BackUp(1).File;

        Assert.Contains("no earlier one is intact", Delete(good).Error, StringComparison.Ordinal);
        AssertDeleted(bad);
        AssertLeft(good);
    }

    [Fact]
    public void The_VM_of_another_cluster_does_not_count_as_deleted()
    {
        string only = BackUp(0).File;
        _daemon.Cluster = "c2";
        _daemon.Vms.Clear();

        Assert.Contains("another cluster", Run(1, "backup", "delete", Vm, "--from", Share, "--all").Error, StringComparison.Ordinal);
        AssertLeft(only);
    }

    [Fact]
    public void An_unreadable_folder_hides_no_backup_of_another_VM()
    {
        BackUp(0);
        string broken = $"{Directory.CreateDirectory($"{Share}/broken").FullName}/20270301T000000Z";
        File.WriteAllText($"{broken}.qcow2", "");
        File.CreateSymbolicLink($"{broken}.yaml", $"{_root}/nowhere");

        Assert.Equal(Vm, Assert.Single(new SurveyJob(Share).Run(new JobRecorder().Context()).Vms).Vm.Name);
    }

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    public void A_repeated_deletion_completes_one_that_was_interrupted(int index)
    {
        string[] made = [BackUp(0).File, BackUp(1).File];
        File.WriteAllText(BackupFolder.ManifestOf(made[index]), "");
        File.Delete(BackupFolder.SumsOf(made[index]));

        AssertDeleted(made[index]);
        AssertLeft(made[1 - index]);
    }

    private (ExitCode Code, string Out, string Error) Delete(string backup) =>
        Run(9, "backup", "delete", Vm, "--from", Share, "--backup", Path.GetFileNameWithoutExtension(backup));

    private void AssertDeleted(string backup)
    {
        (ExitCode code, _, string error) = Delete(backup);
        Assert.True(code == ExitCode.Done, error);
        Assert.Empty(Directory.GetFiles(Share, $"{Path.GetFileNameWithoutExtension(backup)}*", SearchOption.AllDirectories));
    }
}

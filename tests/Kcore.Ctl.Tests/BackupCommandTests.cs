using System.Diagnostics;
using System.Text;
using System.Text.Json.Nodes;
using Kcore.TestKit.Processes;
using Kcore.Transfers.Formats;
using Kcore.Transfers.Store;

namespace Kcore.Ctl.Tests;

/// <summary>Runs the commands that back up, restore and export a VM, with real files.</summary>
public sealed partial class BackupCommandTests : IDisposable
{
    /// <summary>The VM in the backups of the released version.</summary>
    private const string Vm = "off-1";

    /// <summary>Not a multiple of the size of a cluster.</summary>
    private const int DiskBytes = (1 << 20) + 512;
    private const UnixFileMode Others = (UnixFileMode)0b000_111_111;

    private static readonly DateTimeOffset _start = new(2027, 3, 1, 12, 0, 0, TimeSpan.Zero);

    private readonly DirectoryInfo _root = Directory.CreateTempSubdirectory("kcore-backups-");
    private readonly DiskDaemon _daemon = new(Vm);

    /// <summary>The content of the disks in each backup that a test has made.</summary>
    private readonly Dictionary<string, byte[][]> _content = [];

    private Action<ProcessStartInfo>? _beforeProgram;

    private string Share => Directory.CreateDirectory(Path.Combine(_root.FullName, "backup")).FullName;

    private string[] Left => [.. BackupFolder.All(Share, Vm).Values];

    public void Dispose()
    {
        _daemon.Dispose();
        _root.Delete(recursive: true);
    }

    [Fact]
    public void Another_cluster_cannot_use_the_directory_for_another_VM_of_the_same_name()
    {
        string office = BackUp(0, "--keep-daily", "7").File;
        (_daemon.Cluster, _daemon.Instance) = ("c2", "i2");

        (ExitCode code, _, string error) = Run(0.1, "backup", "vm", Vm, "--to", Share, "--keep-daily", "7");

        Assert.NotEqual(ExitCode.Done, code);
        Assert.Contains($"another VM '{Vm}', of cluster c1", error, StringComparison.Ordinal);
        Assert.Equal([office], Left);
    }

    /// <summary>Another cluster has restored the VM.</summary>
    [Fact]
    public void Backups_of_another_cluster_are_continued_but_not_merged()
    {
        string first = BackUp(0, "--keep-daily", "1").File;
        _daemon.Cluster = "c2";

        Assert.Equal(first, BackUp(1, "--keep-daily", "1").BasedOn);

        AssertLeft(first, BackUp(2, "--keep-daily", "1").File);
    }

    [Theory]
    [InlineData("--series monthly --keep-monthly 12", "--series nightly --keep-daily 1")]
    [InlineData("--series long --keep-daily 30", "--series short --keep-daily 1")]
    [InlineData("--series nightly --keep-daily 7", "--keep-daily 1")]
    [InlineData("--keep-monthly 12", "--keep-daily 1")]
    public void A_series_merges_only_its_own_backups(string one, string other)
    {
        string kept = BackUp(0, one.Split(' ')).File;
        BackUp(0.1, other.Split(' '));

        AssertLeft(kept, BackUp(1, other.Split(' ')).File);
    }

    [Fact]
    public void A_backup_by_hand_stays_until_its_manifest_is_deleted()
    {
        string[] nightly = ["--series", "nightly", "--keep-daily", "2"];
        string night = BackUp(0, nightly).File, byHand = BackUp(0.1).File, next = BackUp(1, nightly).File;
        Assert.Equal([night, byHand, next], Left);

        string third = BackUp(2, nightly).File;
        Assert.Equal([byHand, next, third], Left);

        File.Delete(BackupFolder.ManifestOf(byHand));
        AssertLeft(third, BackUp(3, nightly).File);
        Assert.False(File.Exists(byHand));
    }

    [Fact]
    public void A_lower_number_applies_to_the_earlier_backups_of_a_command()
    {
        BackUp(0, "--keep-daily", "30");

        AssertLeft(BackUp(1, "--keep-daily", "2").File, BackUp(2, "--keep-daily", "2").File);
    }

    [Fact]
    public void After_a_backup_in_the_future_each_night_keeps_its_backup()
    {
        Made[] made = [.. ((int[])[365, 1, 2, 3]).Select(day => BackUp(day, "--keep-daily", "2"))];

        Assert.Contains("dated in the future", made[^1].Error, StringComparison.Ordinal);
        AssertLeft(made[0].File, made[2].File, made[3].File);
    }

    [Trait("Category", "long")]
    [Theory]
    [InlineData(NbdClient.BootDisk, 500_000)]
    [InlineData("data", 1)]
    [InlineData(NbdClient.BootDisk, int.MaxValue)]
    public void A_truncated_file_is_neither_restored_nor_used_as_a_base_nor_merged(string disk, int lost)
    {
        string whole = BackUp(0).File, cut = BackupFolder.DiskOf(BackUp(1, "--keep-daily", "2").File, disk);
        BackUp(2, "--keep-daily", "2");
        long length = Truncate(cut, lost);

        (ExitCode code, _, string error) = Run(2, "restore", "vm", Vm, "--from", Share, "--as", "copy");
        Assert.NotEqual(ExitCode.Done, code);
        Assert.Contains($"{cut} is truncated", error, StringComparison.Ordinal);
        Assert.Contains($"kctl restore vm {Vm} --from {whole} --as copy", error, StringComparison.Ordinal);
        Assert.False(File.Exists(_daemon.RestoredOf(NbdClient.BootDisk)));

        // The manifest of an interrupted merge is empty.
        File.WriteAllText(BackupFolder.ManifestOf(Left[1]), "");
        Made next = BackUp(3, "--keep-daily", "1");
        Assert.Equal((null, $"{cut} is truncated", null), (next.BasedOn, (string?)next.Json["damaged"], (string?)next.Json["notMerged"]));
        Assert.Equal(length, new FileInfo(cut).Length);
        Assert.Equal(_content[next.File], Restore(Share));
        Assert.Equal(_content[whole], Restore(whole));
    }

    [Fact]
    public void A_damaged_backup_does_not_take_the_place_of_a_whole_one()
    {
        string whole = BackUp(0, "--keep-daily", "2").File;
        Truncate(BackUp(1, "--keep-daily", "2").File, 1);

        BackUp(2, "--keep-daily", "2");

        Assert.Equal(_content[whole], Restore(whole));
    }

    [Fact]
    public void A_backup_with_a_truncated_manifest_or_without_its_base_is_not_restored_or_continued()
    {
        string first = BackUp(0).File, second = BackUp(1).File;
        File.Delete(first);
        Assert.Contains($"{first} is missing", Run(1, "restore", "vm", Vm, "--from", second).Error, StringComparison.Ordinal);

        Made third = BackUp(2);
        Assert.Null(third.BasedOn);
        Truncate(BackupFolder.ManifestOf(third.File), 30);
        Assert.Contains(".yaml is truncated", Run(2, "restore", "vm", Vm, "--from", Share).Error, StringComparison.Ordinal);
        Assert.Null(BackUp(3).BasedOn);
    }

    [Fact]
    public void The_backup_of_another_VM_is_not_restored_under_a_wrong_name()
    {
        string disk = BackUp(0).File;

        (ExitCode code, _, string error) = Run(0, "restore", "vm", "web-01", "--from", disk);

        Assert.Equal(ExitCode.Usage, code);
        Assert.Contains($"is a backup of VM '{Vm}'", error, StringComparison.Ordinal);
        Assert.Contains($"kctl restore vm {Vm} --from {disk} --as web-01", error, StringComparison.Ordinal);
    }

    [Fact]
    public void Other_users_have_no_access_to_a_backup()
    {
        BackUp(0, "--keep-daily", "1");
        Assert.DoesNotContain(Entries(), entry => (File.GetUnixFileMode(entry) & Others) != UnixFileMode.None);

        // A merge puts the new data into the file of the older backup.
        Array.ForEach(Left, file => File.SetUnixFileMode(file, File.GetUnixFileMode(file) | UnixFileMode.OtherRead));
        BackUp(1, "--keep-daily", "1");
        Assert.DoesNotContain(Entries(), entry => (File.GetUnixFileMode(entry) & Others) != UnixFileMode.None);

        IEnumerable<string> Entries() => Directory.GetFileSystemEntries(Path.Combine(Share, Vm), "*", SearchOption.AllDirectories)
            .Where(entry => Path.GetFileName(entry) != "lock")
            .Append(Path.Combine(Share, Vm));
    }

    [Theory]
    [InlineData("qcow2")]
    [InlineData("raw")]
    [InlineData("vmdk")]
    [InlineData("vdi")]
    [InlineData("vhdx")]
    public void Other_users_have_no_access_to_an_export(string format)
    {
        Change(0);

        Assert.Equal(ExitCode.Done, Run(0, "export", "vm", Vm, Path.Combine(Share, $"vm.{format}")).Code);

        Assert.Equal([UnixFileMode.None, UnixFileMode.None], Directory.GetFiles(Share).Select(file => File.GetUnixFileMode(file) & Others));
    }

    [Trait("Category", "long")]
    [Theory]
    [InlineData("d4ee113.tar.xz")]
    [InlineData("18e2f6a.tar.xz")]
    public async Task Backups_of_a_released_version_are_restored_and_continued_and_never_merged(string archive)
    {
        await Command.OutputAsync("tar", "-xJf", Path.Combine(AppContext.BaseDirectory, "Released", archive), "-C", _root.FullName, "backup");
        string[] released = Left;
        Assert.Equal(2, released.Length);
        foreach ((string backup, string[] words) in released.Zip<string, string[]>([["FIRST"], ["FIRST", "SECOND"]]))
        {
            _content[backup] = [new byte[4 << 20], new byte[4 << 20]];
            Array.ForEach(words, word => Encoding.ASCII.GetBytes(word).CopyTo(_content[backup][0], word.Length * 65536));
        }

        AssertLeft(released);

        _daemon.Instance = BackupSeries.Of(released[1]).Instance!;
        Assert.Equal(released[1], BackUp(0, "--keep-daily", "1").BasedOn);
        AssertLeft([.. released, BackUp(1, "--keep-daily", "1").File]);
        Assert.Equal(UnixFileMode.None, File.GetUnixFileMode(Path.Combine(Share, Vm)) & Others);
    }

    /// <summary>Checks which backups the directory has, and restores each of them.</summary>
    private void AssertLeft(params string[] expected)
    {
        Assert.Equal(expected, Left);
        Assert.All(expected, backup => Assert.True(_content[backup].Zip(Restore(backup)).All(disk => disk.First.AsSpan().SequenceEqual(disk.Second))));
    }

    private byte[][] Restore(string from, string vm = Vm, params string[] options)
    {
        (ExitCode code, _, string error) = Run(0, ["restore", "vm", vm, "--from", from, .. options]);
        Assert.True(code == ExitCode.Done, error);
        return [.. DiskDaemon.Disks.Select(disk => File.ReadAllBytes(_daemon.RestoredOf(disk)))];
    }

    /// <summary>Changes the disks of the VM, and backs it up.</summary>
    private Made BackUp(double day, params string[] options) => BackUp(Change((int)(day * 10)), day, options);

    private Made BackUp(byte[][] content, double day, params string[] options) => BackUp(Vm, content, day, options);

    /// <param name="content">The present content of the disks.</param>
    private Made BackUp(string vm, byte[][] content, double day, params string[] options)
    {
        (ExitCode code, string output, string error) = Run(day, ["backup", "vm", vm, "--to", Share, "--new", "-o", "json", .. options]);
        Assert.True(code == ExitCode.Done, error);
        var made = new Made(JsonNode.Parse(output)![0]!, error);
        _content[made.File] = content;
        return made;
    }

    /// <summary>Writes the disks. Their first part is always the same, so that a later backup needs its base.</summary>
    private byte[][] Change(int seed) =>
    [
        .. DiskDaemon.Disks.Select((disk, i) =>
        {
            byte[] content = new byte[DiskBytes];
            new Random(i).NextBytes(content);
            new Random(100 + seed + (i * 10_000)).NextBytes(content.AsSpan(256 * 1024, 700 * 1024));
            File.WriteAllBytes(_daemon.FileOf(disk), content);
            return content;
        }),
    ];

    private (ExitCode Code, string Out, string Error) Run(double day, params string[] words)
    {
        SkipWithoutQemu();
        using var kctl = new Kctl { OnRun = ProgramCall.Start, BeforeProgram = _beforeProgram, Time = new(_start.AddDays(day)) };
        _daemon.ListsVms = words[0] != "restore" || words.Contains("--replace");
        ExitCode code = kctl.Invoke(_daemon.Path, words);
        _daemon.ListsVms = false;
        return (code, kctl.Out, kctl.Error);
    }

    private static void SkipWithoutQemu() => Assert.SkipUnless(File.Exists("/usr/bin/qemu-nbd"), "needs qemu-nbd (./dev setup installs it)");

    /// <returns>The new length.</returns>
    private static long Truncate(string path, int lost)
    {
        using FileStream file = File.OpenWrite(path);
        file.SetLength(Math.Max(0, file.Length - lost));
        return file.Length;
    }

    private sealed record Made(JsonNode Json, string Error)
    {
        public string File => (string)Json["file"]!;

        public string? BasedOn => (string?)Json["basedOn"];
    }
}

using System.Diagnostics;
using System.Globalization;
using System.Security.Cryptography;
using Kcore.TestKit.Processes;
using Kcore.Transfers;
using Kcore.Transfers.Formats;
using Kcore.Transfers.Programs;
using Kcore.Transfers.Store;

namespace Kcore.Ctl.Tests;

/// <summary>Merges chains of real qcow2 files.</summary>
public sealed class BackupChainTests : IDisposable
{
    private const string Vm = "web-01";
    private const int BlockBytes = 64 * 1024;
    private const string Manifest = "kind: VM\ninstanceId: i1\nclusterId: c1\nseries: nightly\nconsistency: crash\n";

    private static readonly BackupSeries _series = new("c1", "i1", "nightly");

    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("kcore-chain-");
    private readonly CancellationTokenSource _interrupt = new();

    public void Dispose()
    {
        _interrupt.Dispose();
        _directory.Delete(recursive: true);
    }

    [Trait("Category", "long")]
    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    public void Remaining_backups_read_the_same_after_each_step_of_a_merge_that_is_killed_again_and_again(int seed)
    {
        Assert.SkipUnless(File.Exists("/usr/bin/qemu-io"), "needs qemu-io (./dev setup installs it)");
        var random = new Random(seed);
        DateTimeOffset first = new(2026, 12, 1, 1, 0, 0, TimeSpan.Zero);
        Dictionary<string, string> content = [];
        string? last = null;
        for (int day = 0; day < 5; day++)
        {
            last = Disk(first.AddDays(day), last, random);
            content.Add(last, HashOf(last));
        }

        var keep = new Retention(random.Next(1, 4), random.Next(2), 0);
        int left = -1, kills = 0;
        for (bool isDone = false; !isDone; kills++)
        {
            // Every attempt gets one program call further than the one before.
            int calls = kills / 2, isAfter = kills % 2;
            using var chain = new BackupChain(Context(call =>
            {
                if (calls-- == 0)
                {
                    // qemu-nbd would wait for its client for ever.
                    if (JobRecorder.ProgramOf(call) != "qemu-nbd")
                    {
                        Kill(call, isAfter == 1 ? null : TimeSpan.FromMilliseconds(random.Next(10)));
                    }

                    throw new IOException("killed");
                }
            }), _directory.FullName, Vm);
            try
            {
                chain.Merge(_series, keep);
                isDone = true;
            }
            catch (IOException e) when (e.Message == "killed")
            {
                // The next attempt continues.
            }

            left = chain.All.Count;
            Assert.All(chain.All.Values, disk => Assert.Equal(content[disk], HashOf(disk)));
        }

        Assert.Equal(keep.Kept([.. content.Keys.Select(d => BackupFolder.TimeOf(d)!.Value)], TimeZoneInfo.Utc).Count, left);
        Assert.Equal(left, Directory.GetFiles(Path.Combine(_directory.FullName, Vm), "*.qcow2").Length);
        Assert.Equal(left, Directory.GetFiles(Path.Combine(_directory.FullName, Vm), "*.yaml").Length);
    }

    [Fact]
    public void A_merge_that_is_interrupted_after_it_has_cleared_the_blocks_of_the_base_loses_nothing()
    {
        Assert.SkipUnless(File.Exists("/usr/bin/qemu-io"), "needs qemu-io (./dev setup installs it)");
        var random = new Random(4);
        DateTimeOffset first = new(2026, 12, 1, 1, 0, 0, TimeSpan.Zero);
        string last = Disk(first.AddDays(1), Disk(first, null, random), random), content = HashOf(last);
        var report = new JobRecorder
        {
            OnProgress = step =>
            {
                if (step.What.StartsWith("merge", StringComparison.Ordinal))
                {
                    _interrupt.Cancel();
                }
            },
        };
        using (var chain = new BackupChain(report.Context(token: _interrupt.Token), _directory.FullName, Vm))
        {
            Assert.Throws<OperationCanceledException>(() => chain.Merge(_series, new Retention(1, 0, 0)));
        }

        Assert.Equal(content, HashOf(last));
    }

    [Fact]
    public void A_disk_on_which_a_user_has_based_another_one_is_not_changed()
    {
        Assert.SkipUnless(File.Exists("/usr/bin/qemu-io"), "needs qemu-io (./dev setup installs it)");
        var random = new Random(1);
        string first = Disk(new DateTimeOffset(2026, 12, 1, 1, 0, 0, TimeSpan.Zero), null, random);
        Disk(new DateTimeOffset(2026, 12, 2, 1, 0, 0, TimeSpan.Zero), first, random);
        string own = Path.Combine(_directory.FullName, Vm, "my-copy.qcow2");
        Command.Output("qemu-img", "create", "-q", "-f", "qcow2", "-b", first, "-F", "qcow2", own);
        string before = HashOf(own);

        using var chain = new BackupChain(Context(), _directory.FullName, Vm);
        chain.Merge(_series, new Retention(1, 0, 0));

        Assert.Single(chain.All);
        Assert.Equal(before, HashOf(own));
    }

    [Fact]
    public void Data_disks_are_merged_with_their_backups_and_go_with_the_last_one_that_has_them()
    {
        Assert.SkipUnless(File.Exists("/usr/bin/qemu-io"), "needs qemu-io (./dev setup installs it)");
        var random = new Random(1);
        DateTimeOffset first = new(2026, 12, 1, 1, 0, 0, TimeSpan.Zero);
        string? last = null;
        Dictionary<string, string> content = [];
        foreach ((int day, string[] further) in ((int, string[])[])[(0, ["data", "old"]), (1, ["data"]), (2, []), (3, ["data"])])
        {
            last = Disk(first.AddDays(day), last, random);
            foreach (string name in further)
            {
                string path = BackupFolder.DiskOf(last, name);
                Write(path, BackupChain.Begin(path), random);
                content.Add(path, HashOf(path));
            }
        }

        // A command was killed before it gave the disk from which the VM boots its name.
        string killed = BackupFolder.New(_directory.FullName, Vm, first.AddDays(4)) + ".qcow2", unused = BackupFolder.DiskOf(killed, "data");
        Write(unused, BackupChain.Begin(unused), random);
        File.WriteAllText(BackupFolder.ManifestOf(killed), Manifest);

        using var chain = new BackupChain(Context(), _directory.FullName, Vm);
        chain.Merge(_series, new Retention(2, 0, 0));

        Assert.Equal(2, chain.All.Count);
        string own = Path.Combine(_directory.FullName, Vm);
        string left = Assert.Single(Directory.GetFiles(own, "*.qcow2", SearchOption.AllDirectories), f => Path.GetDirectoryName(f) != own);
        Assert.Equal((BackupFolder.DiskOf(last!, "data"), content[left]), (left, HashOf(left)));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_file_that_lacks_any_of_its_data_is_found(bool isCompressed)
    {
        Assert.SkipUnless(File.Exists("/usr/bin/qemu-io"), "needs qemu-io (./dev setup installs it)");
        string path = Path.Combine(_directory.FullName, "disk.qcow2");
        Command.Output("qemu-img", "create", "-q", "-f", "qcow2", path, "2G");
        string write = isCompressed ? "write -c" : "write";
        Command.Output("qemu-io", "-f", "qcow2", "-c", $"{write} 0 64k", "-c", $"{write} 1G 64k", path);
        byte[] whole = File.ReadAllBytes(path);

        Assert.Equal(2L << 30, DiskLayer.ReadWhole(path, new MemoryStream(whole)).Bytes);

        // The tables do not say how much of its last sector a compressed cluster uses.
        for (int length = whole.Length - (isCompressed ? 512 : 1); length >= 0; length -= 4093)
        {
            Assert.Throws<InvalidDataException>(() => DiskLayer.ReadWhole(path, new MemoryStream(whole, 0, length)));
        }
    }

    [Fact]
    public void A_new_backup_does_not_get_the_name_of_a_data_disk_that_a_killed_command_has_left()
    {
        DateTimeOffset now = new(2026, 12, 1, 1, 0, 0, TimeSpan.Zero);
        string killed = BackupFolder.New(_directory.FullName, Vm, now), left = BackupFolder.DiskOf(killed + ".qcow2", "data");
        BackupChain.Begin(left);
        File.WriteAllText(left, "");

        Assert.NotEqual(killed, BackupFolder.New(_directory.FullName, Vm, now));
    }

    [Fact]
    public void A_second_command_waits_until_the_first_one_ends()
    {
        var first = new BackupChain(Context(), _directory.FullName, Vm);
        int pauses = 0;
        TransferContext waiting = Context() with
        {
            Pause = _ =>
            {
                if (++pauses == 3)
                {
                    first.Dispose();
                }
            },
        };
        using var second = new BackupChain(waiting, _directory.FullName, Vm);

        Assert.Equal(3, pauses);
    }

    private TransferContext Context(Action<ProcessStartInfo>? before = null) =>
        new JobRecorder().Context(token: _interrupt.Token) with { BeforeProgram = before };

    /// <summary>Runs a program and kills it after a time. Null lets it end.</summary>
    private static void Kill(ProcessStartInfo call, TimeSpan? after)
    {
        using Process process = ProgramPath.Start(call);
        if (after is { } time)
        {
            process.WaitForExit(time);
            process.Kill();
        }

        process.WaitForExit();
    }

    /// <summary>Adds a backup with random changes. The size of the disk may differ from the one before.</summary>
    private string Disk(DateTimeOffset time, string? last, Random random)
    {
        string path = BackupFolder.New(_directory.FullName, Vm, time) + ".qcow2";
        Write(path, last, random);
        File.WriteAllText(BackupFolder.ManifestOf(path), Manifest);
        return path;
    }

    private static void Write(string path, string? last, Random random)
    {
        int blocks = random.Next(100, 200);
        string[] based = last is null ? [] : ["-b", Path.GetFileName(last), "-F", "qcow2"];
        Command.Output(
            "qemu-img", ["create", "-q", "-f", "qcow2", .. based, path, (blocks * BlockBytes).ToString(CultureInfo.InvariantCulture)]);
        List<string> writes = [];
        for (int i = 0; i < 20; i++)
        {
            int at = random.Next(blocks - 10);
            writes.AddRange(["-c", string.Create(CultureInfo.InvariantCulture, $"write {(random.Next(4) == 0 ? "-z" : $"-P {random.Next(1, 256)}")} {at * BlockBytes} {random.Next(1, 10) * BlockBytes}")]);
        }

        Command.Output("qemu-io", ["-f", "qcow2", .. writes, path]);
    }

    private string HashOf(string disk)
    {
        string raw = Path.Combine(_directory.FullName, "raw");
        Command.Output("qemu-img", "convert", "-O", "raw", disk, raw);
        using FileStream file = File.OpenRead(raw);
        return Convert.ToHexString(SHA256.HashData(file));
    }
}

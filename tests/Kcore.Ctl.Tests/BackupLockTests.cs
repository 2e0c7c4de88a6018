using Kcore.TestKit;
using Kcore.Transfers;
using Kcore.Transfers.Formats;
using Kcore.Transfers.Store;

namespace Kcore.Ctl.Tests;

/// <summary>The locks in the folder of a VM. Another host is only its entries, as on NFS 3 without a lock manager.</summary>
public sealed class BackupLockTests : IDisposable
{
    private const int NoSpace = 28, ReadOnly = 30;

    private static readonly LockEntry _other = new(LockKind.Write, "node-b", 4711, "other", "a", 1);

    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("kcore-locks-");
    private readonly JobRecorder _report = new();
    private int _polls;

    private string Folder => _folder.FullName;

    private LockEntry[] Entries => [.. _folder.GetFiles().Select(file => LockEntry.Parse(file.Name)).OfType<LockEntry>()];

    public void Dispose() => _folder.Delete(recursive: true);

    [Fact]
    public void An_entry_is_read_from_its_name_and_from_no_other()
    {
        var random = new Random(1);
        for (int i = 0; i < 1000; i++)
        {
            string Word() => random.GetString("abz-09", random.Next(12));
            var entry = new LockEntry((LockKind)random.Next(3), Word(), random.Next(), Word(), Word(), random.Next());
            string changed = entry.Name.Insert(random.Next(entry.Name.Length), random.GetString(".0a-+ ", 1));

            Assert.Equal(entry, LockEntry.Parse(entry.Name));
            Assert.Equal(changed, LockEntry.Parse(changed)?.Name ?? changed);
        }
    }

    [Fact]
    public void A_restore_names_a_dead_host_and_ends_all_its_locks()
    {
        Plant(_other);
        Plant(_other with { Kind = LockKind.Merge, Token = "b" });

        BackupFiles.ForReading(Context(), Folder)!.Dispose();

        Assert.Equal(LockWatch.SilentPollsMax, _polls);
        Assert.All(_report.Lines, line => Assert.Contains("(process 4711 on node-b): waiting", line, StringComparison.Ordinal));
        Assert.Empty(Entries);
    }

    [Fact]
    public void A_lock_that_is_renewed_does_not_end()
    {
        const int LastRenewal = 4 * LockWatch.SilentPollsMax;
        LockEntry held = Plant(_other);
        TransferContext context = Context(() => held = _polls % 20 == 0 && _polls <= LastRenewal ? Renew(held) : held);

        using var files = BackupFiles.ForWriting(context, Folder);

        Assert.Equal(LastRenewal + LockWatch.SilentPollsMax, _polls);
    }

    [Fact]
    public void A_holder_that_renews_its_lock_at_the_last_moment_keeps_it()
    {
        LockEntry held = Plant(_other);
        var operations = new FaultyFileOperations
        {
            Intercept = (operation, perform) =>
            {
                held = held == _other && operation.Path == PathOf(_other) ? Renew(held) : held;
                perform();
            },
        };

        using var files = BackupFiles.ForWriting(Context() with { FileOperations = operations }, Folder);

        Assert.Equal((2 * LockWatch.SilentPollsMax) + 1, _polls);
    }

    [Fact]
    public void The_lock_of_a_killed_process_of_this_host_ends_at_once()
    {
        // No process has this id.
        Plant(OwnEntry() with { Process = int.MaxValue });

        BackupFiles.ForWriting(Context(), Folder).Dispose();

        Assert.Equal(0, _polls);
        Assert.Empty(Entries);
    }

    /// <summary>The holder is stopped, or has version 0.3.0.</summary>
    [Theory]
    [InlineData(false, true)]
    [InlineData(false, false)]
    [InlineData(true, false)]
    public void A_kernel_lock_keeps_a_writer_waiting(bool isNfs3, bool hasEntries)
    {
        const int Released = 3 * LockWatch.SilentPollsMax;
        if (hasEntries)
        {
            Plant(_other);
        }

        using FileStream held = FileLock.Exclusive(Path.Combine(Folder, "lock"));
        void Release()
        {
            if (_polls == Released)
            {
                held.Dispose();
            }
        }

        TransferContext context = Context(Release) with { FileOperations = new FaultyFileOperations { IsNfs3 = isNfs3 } };
        using var files = BackupFiles.ForWriting(context, Folder);

        Assert.Equal(Released, _polls);
    }

    [Fact]
    public void The_kernel_lock_of_a_dead_host_ends_on_NFS_3_and_version_0_3_0_finds_the_new_one()
    {
        string path = Path.Combine(Folder, "lock");
        using FileStream kept = FileLock.Exclusive(path);
        Plant(_other);

        using var files = BackupFiles.ForWriting(Context() with { FileOperations = new FaultyFileOperations { IsNfs3 = true } }, Folder);

        Assert.Equal(LockWatch.SilentPollsMax, _polls);
        Assert.Equal(FileLock.WouldBlock, Assert.Throws<IOException>(() => FileLock.Exclusive(path)).HResult);
    }

    [Fact]
    public void A_merge_gives_way_to_a_live_reader_and_outwaits_a_dead_one()
    {
        LockEntry reader = Plant(_other with { Kind = LockKind.Read });
        using var files = BackupFiles.ForWriting(Context(() => reader = _polls == 5 ? Renew(reader) : reader), Folder);
        int merges = 0;

        IOException refusal = Assert.Throws<IOException>(() => files.WithoutReaders(() => merges++));
        files.WithoutReaders(() => merges++);

        Assert.Equal($"an attached disk, a restore or an offsite copy reads {Folder} (process 4711 on node-b)", refusal.Message);
        Assert.Equal((1, 5 + LockWatch.SilentPollsMax), (merges, _polls));
    }

    [Fact]
    public void Of_two_writers_that_begin_at_the_same_time_one_waits()
    {
        bool hasRival = false;
        var operations = new FaultyFileOperations
        {
            Intercept = (_, perform) =>
            {
                perform();
                if (!hasRival)
                {
                    hasRival = true;
                    Plant(_other);
                }
            },
        };

        TransferContext context = Context(() => Assert.All(Entries, entry => Assert.Equal(_other.Host, entry.Host)));
        using var files = BackupFiles.ForWriting(context with { FileOperations = operations }, Folder);

        Assert.Equal(LockWatch.SilentPollsMax + 1, _polls);
    }

    [Fact]
    public void A_reader_on_a_share_that_is_read_only_waits_for_a_merge_until_its_lock_expires()
    {
        Plant(_other with { Kind = LockKind.Merge });
        var operations = new FaultyFileOperations { Intercept = (_, _) => throw new IOException("read-only", ReadOnly) };

        using BackupFiles? files = BackupFiles.ForReading(Context() with { FileOperations = operations }, Folder);

        Assert.NotNull(files);
        Assert.Equal(LockWatch.SilentPollsMax, _polls);
        Assert.Throws<IOException>(() => BackupFiles.ForWriting(Context() with { FileOperations = operations }, Folder));
    }

    [Fact]
    public void Files_are_deleted_on_a_share_that_has_no_space_for_a_name_unless_another_writer_appears()
    {
        string[] disks = [Path.Combine(Folder, "20270301T000000Z.qcow2"), Path.Combine(Folder, "20270302T000000Z.qcow2")];
        Array.ForEach(disks, disk => File.WriteAllText(disk, ""));
        var operations = new FaultyFileOperations
        {
            Intercept = (operation, perform) =>
                (operation.Verb == nameof(IFileOperations.Delete) ? perform : throw new IOException("full", NoSpace))(),
        };
        using var files = BackupFiles.ForWriting(Context() with { FileOperations = operations }, Folder);

        files.WithoutReaders(() => files.Delete(disks[0]));
        Plant(_other);

        Assert.Throws<IOException>(() => files.Delete(disks[1]));
        Assert.Equal([false, true], disks.Select(File.Exists));
    }

    [Fact]
    public void Nothing_is_pruned_on_NFS_3_without_the_file_of_a_lock()
    {
        var operations = new FaultyFileOperations
        {
            IsNfs3 = true,
            Intercept = (operation, perform) =>
                (operation.Verb == nameof(IFileOperations.Delete) ? perform : throw new IOException("full", NoSpace))(),
        };
        using var files = BackupFiles.ForWriting(Context() with { FileOperations = operations }, Folder);

        IOException refusal = Assert.Throws<IOException>(() => files.WithoutReaders(() => Assert.Fail("another host may prune too")));

        Assert.Contains("no space for the empty file of a lock", refusal.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_holder_renews_its_lock_by_itself()
    {
        using var files = BackupFiles.ForWriting(Context(), Folder);

        await Until.SeenAsync(
            TimeSpan.FromMinutes(2), "a renewal", () => Task.FromResult(Entries.Any(entry => entry.Beat > 1) ? null : "none"));

        Assert.Single(Entries, entry => entry.Beat == 0);
    }

    private TransferContext Context(Action? onPoll = null) => _report.Context() with
    {
        Pause = _ =>
        {
            Assert.InRange(++_polls, 1, 1000);
            onPoll?.Invoke();
        },
    };

    private string PathOf(LockEntry entry) => Path.Combine(Folder, entry.Name);

    private LockEntry Plant(LockEntry entry)
    {
        File.WriteAllText(PathOf(entry), "");
        File.WriteAllText(PathOf(entry.Anchor), "");
        return entry;
    }

    private LockEntry Renew(LockEntry entry)
    {
        LockEntry next = entry with { Beat = entry.Beat + 1 };
        File.Move(PathOf(entry), PathOf(next));
        return next;
    }

    private LockEntry OwnEntry()
    {
        using var files = BackupFiles.ForWriting(Context(), Folder);
        return Entries.MaxBy(entry => entry.Beat)!;
    }
}

using System.Text.RegularExpressions;
using Kcore.Client;
using Kcore.Transfers;
using Kcore.Transfers.Backups;
using Kcore.Transfers.Restores;
using Kcore.Transfers.Store;

namespace Kcore.Ctl.Tests;

/// <summary>
/// A backup that prunes the oldest of two others, on a share that fails as SMB and NFS can. The VM has two disks, and the merged file
/// of the first one is rewritten.
/// </summary>
public sealed partial class BackupFaultTests : IDisposable
{
    private const string Vm = "web-01";

    /// <summary>Makes the oldest file so large that it is rewritten after the merge.</summary>
    private const int Padding = 2 << 20;

    private static readonly Retention _keep = new(0, 0, 0, Last: 2);

    private readonly DirectoryInfo _root = Directory.CreateTempSubdirectory("kcore-faults-");
    private readonly DiskDaemon _daemon = new(Vm);
    private readonly HashSet<string> _checkedStates = [];

    /// <summary>The disks of the two earlier backups, and of the new one.</summary>
    private readonly List<byte[][]> _content = [];
    private readonly List<string> _earlier = [];

    public enum Fault
    {
        /// <summary>The operation fails, and has no effect.</summary>
        Refused,

        /// <summary>The operation takes effect, but its reply is lost.</summary>
        ReplyLost,

        /// <summary>Another client opens the file before the operation, and denies all changes until the command has ended.</summary>
        HeldOpen,

        /// <summary>The process dies before the operation.</summary>
        Death,
    }

    private string Share => Path.Combine(_root.FullName, "share");

    private string Folder => Path.Combine(Share, Vm);

    private string Template => Path.Combine(_root.FullName, "template");

    [GeneratedRegex(@"\d{8}T\d{6}Z|(?<=deleted-|draft-)\w+|\..*kcore-lock", RegexOptions.None, Timeout.Infinite)]
    private static partial Regex VaryingPart { get; }

    public void Dispose()
    {
        _daemon.Dispose();
        _root.Delete(recursive: true);
    }

    [Trait("Category", "long")]
    [Theory]
    [InlineData(Fault.Refused)]
    [InlineData(Fault.ReplyLost)]
    [InlineData(Fault.HeldOpen)]
    [InlineData(Fault.Death)]
    public void No_failed_file_operation_loses_a_backup_and_the_next_command_completes_the_work(Fault fault)
    {
        Prepare();
        List<FileOperation> operations = [];
        Assert.Null(BackUp(Intercepted((operation, perform) =>
        {
            operations.AddRange(operation.IsRenewal ? [] : [operation]);
            perform();
        }))!.NotMerged);
        Assert.Contains(operations, operation => operation.Path.Contains(BackupFolder.Draft, StringComparison.Ordinal));

        // A failed renewal only keeps the next operation from beginning. All locks have the same operations, so two locks suffice.
        int lockOperations = 0;
        foreach ((int index, FileOperation operation) in operations.Index().Where(step => !step.Item.IsOfLock || lockOperations++ < 6))
        {
            Reset();
            MadeBackup? made = BackUp(Failing(fault, index));
            AssertRecoverable($"{operation}", made);
        }
    }

    /// <summary>A link to nowhere stands for a deleted file that is still open: it is listed, but cannot be opened.</summary>
    [Fact]
    public void Files_that_other_SMB_clients_read_are_pruned()
    {
        Prepare();
        List<string> pending = [];
        MadeBackup? made = BackUp(Intercepted((operation, perform) =>
        {
            perform();
            if (operation is { Verb: nameof(IFileOperations.Delete), IsOfLock: false } && Path.GetExtension(operation.Path) != ".yaml")
            {
                pending.Add(File.CreateSymbolicLink(operation.Path, "nowhere").FullName);
            }
        }));

        Assert.Equal((null, 2), (made!.NotMerged, made.Backups));
        AssertRestored("while the files are open", _earlier[1], _content[1]);
        pending.ForEach(File.Delete);
        AssertRecoverable("afterwards", made);
    }

    [Fact]
    public void The_only_backup_is_restored_by_the_name_of_its_VM_while_it_is_set_aside()
    {
        Prepare();
        File.WriteAllText(BackupFolder.ManifestOf(_earlier[0]), "");
        File.Move(_earlier[1], BackupFolder.AsideOf(_earlier[1]));

        Assert.Contains("an interrupted merge has renamed it", new BackupDamage().OfBackup(_earlier[1]), StringComparison.Ordinal);
        AssertRestored("set aside", Share, _content[1]);
    }

    [Fact]
    public void A_list_puts_a_disk_back_instead_of_calling_its_backup_damaged()
    {
        Prepare();
        File.Move(_earlier[1], BackupFolder.AsideOf(_earlier[1]));

        IEnumerable<string?> damage = new ListJob(new BackupOrigin(Share), []).Run(new JobRecorder().Context()).Select(b => b.Damage);

        Assert.Equal([null, null], damage);
    }

    [Fact]
    public void A_replaced_file_stays_if_its_replacement_is_damaged()
    {
        Prepare();
        string aside = BackupFolder.AsideOf(_earlier[1]);
        File.Copy(_earlier[1], aside);
        File.WriteAllBytes(_earlier[1], File.ReadAllBytes(aside)[..1000]);

        Assert.Null(BackUp(new JobRecorder().Context(_daemon.Path))!.BasedOn);

        Assert.True(File.Exists(aside));
    }

    /// <summary>Version 0.3.0 leaves this state if another SMB client has the successor open.</summary>
    [Fact]
    public void A_merged_file_whose_successor_is_missing_stays()
    {
        Prepare();
        BackUp(Intercepted((operation, perform) =>
        {
            if (operation.Path == _earlier[1])
            {
                File.Delete(operation.Path);
                throw new IOException("the file is open");
            }

            perform();
        }));

        Assert.Null(BackUp(new JobRecorder().Context(_daemon.Path))!.BasedOn);

        File.Move(_earlier[0], _earlier[1]);
        AssertRestored("renamed by hand", _earlier[1], _content[1]);
    }

    [Fact]
    public void A_command_whose_locks_have_ended_during_a_merge_changes_no_name()
    {
        Prepare();
        string[]? atStall = null;
        var report = new JobRecorder
        {
            OnProgress = step =>
            {
                if (atStall is null && step.What.StartsWith("merge", StringComparison.Ordinal))
                {
                    Array.ForEach(Directory.GetFiles(Folder, $"*{LockEntry.Ending}"), File.Delete);
                    atStall = Names();
                }
            },
        };

        MadeBackup? made = BackUp(report.Context(_daemon.Path));

        Assert.Contains("has lost its lock", made!.NotMerged, StringComparison.Ordinal);
        Assert.Equal(atStall, Names());
        AssertRecoverable("after the stall", made);
    }

    [Fact]
    public void The_late_writes_of_a_host_that_has_stalled_on_NFS_3_reach_no_backup()
    {
        Prepare();
        File.WriteAllText(BackupFolder.ManifestOf(_earlier[0]), "");
        File.Delete(BackupFolder.SumsOf(_earlier[0]));
        File.WriteAllText(Path.Combine(Folder, new LockEntry(LockKind.Merge, "node-b", 7, "other", "a", 3).Name), "");
        using var stalled = new FileStream(_earlier[0], FileMode.Open, FileAccess.Write, FileShare.ReadWrite);

        // Without the padding, no rewrite replaces the merged file.
        stalled.SetLength(stalled.Length - Padding);
        var nfs3 = new FaultyFileOperations { IsNfs3 = true };
        MadeBackup? made = BackUp(new JobRecorder().Context(_daemon.Path) with { FileOperations = nfs3 });
        stalled.Write(new byte[stalled.Length]);
        stalled.Flush();

        Assert.Null(made!.NotMerged);
        Assert.False(File.Exists(Path.Combine(Folder, BackupLock.ExpiredMergeFile)));
        AssertRecoverable("after the late writes", made);
    }

    /// <summary>The client reconnects when the repeated merge is about to give its result the name of the successor.</summary>
    [Fact]
    public void The_late_writes_of_an_SMB_client_that_opens_the_base_again_reach_no_backup()
    {
        Prepare();
        File.WriteAllText(BackupFolder.ManifestOf(_earlier[0]), "");
        File.Delete(BackupFolder.SumsOf(_earlier[0]));
        File.WriteAllText(Path.Combine(Folder, new LockEntry(LockKind.Merge, "node-b", 7, "other", "a", 3).Name), "");
        bool hasWritten = false;
        void Intercept(FileOperation operation, Action perform)
        {
            if (!hasWritten && operation == new FileOperation(nameof(IFileOperations.Rename), _earlier[1]))
            {
                using FileStream reopened = File.OpenWrite(_earlier[0]);
                reopened.Position = 1 << 16;
                reopened.Write(new byte[reopened.Length - reopened.Position]);
                hasWritten = true;
            }

            perform();
        }

        var smb = new FaultyFileOperations { IsSmb = true, Intercept = Intercept };
        MadeBackup? made = BackUp(new JobRecorder().Context(_daemon.Path) with { FileOperations = smb });

        Assert.Equal((true, null), (hasWritten, made!.NotMerged));
        AssertRecoverable("after the late writes", made);
    }

    /// <summary>Only Samba lists a folder under another name than the one that opens it. The layer real tests that.</summary>
    [Fact]
    public void A_copy_of_a_folder_keeps_a_name_that_looks_mangled()
    {
        Prepare();
        Copy(Folder, Path.Combine(Share, "web~1"));

        Assert.Equal([Vm, "web~1"], BackupDirectory.Folders(Share));
    }

    private static void Copy(string from, string to)
    {
        Directory.CreateDirectory(to);
        foreach (string entry in Directory.GetFileSystemEntries(from))
        {
            Action<string, string> copy = Directory.Exists(entry) ? Copy : File.Copy;
            copy(entry, Path.Combine(to, Path.GetFileName(entry)));
        }
    }

    private void Prepare()
    {
        Assert.SkipUnless(File.Exists("/usr/bin/qemu-nbd"), "needs qemu-nbd (./dev setup installs it)");
        Directory.CreateDirectory(Share);
        for (int i = 0; i < 2; i++)
        {
            ChangeDisks();
            _earlier.Add(BackUp(new JobRecorder().Context(_daemon.Path))!.File);
        }

        using (FileStream oldest = File.OpenWrite(_earlier[0]))
        {
            oldest.SetLength(oldest.Length + Padding);
        }

        BackupDamage.NoteWhole(_earlier[0], BackupFolder.SumsOf(_earlier[0]));
        Copy(Share, Template);
        ChangeDisks();
    }

    private void Reset()
    {
        Directory.Delete(Share, recursive: true);
        Copy(Template, Share);
    }

    /// <summary>Changes another block each time, so that each backup needs all earlier ones.</summary>
    private void ChangeDisks()
    {
        byte[][] disks = [.. DiskDaemon.Disks.Select((_, i) => _content.Count == 0 ? new byte[1 << 20] : _content[^1][i].ToArray())];
        foreach ((int i, byte[] disk) in disks.Index())
        {
            new Random((_content.Count * 10) + i).NextBytes(disk.AsSpan(_content.Count << 16, 4096));
            File.WriteAllBytes(_daemon.FileOf(DiskDaemon.Disks[i]), disk);
        }

        _content.Add(disks);
    }

    private TransferContext Intercepted(Action<FileOperation, Action> intercept) =>
        new JobRecorder().Context(_daemon.Path) with { FileOperations = new FaultyFileOperations { Intercept = intercept } };

    /// <param name="index">The number of operations before the one that fails, without renewals.</param>
    private TransferContext Failing(Fault fault, int index)
    {
        FileOperation? failed = null;
        bool IsDead() => fault == Fault.Death && failed is not null;
        TransferContext context = Intercepted((operation, perform) =>
        {
            bool isChosen = !operation.IsRenewal && index-- == 0;
            failed = isChosen ? operation : failed;
            bool isHeld = fault == Fault.HeldOpen && operation.Path == failed?.Path;
            bool fails = isChosen || isHeld || IsDead();
            if (!fails || fault == Fault.ReplyLost)
            {
                perform();
            }

            if (fails)
            {
                throw new IOException($"{fault} at {operation}");
            }
        });
        return context with { BeforeProgram = _ => ThrowIf(IsDead()) };

        static void ThrowIf(bool isDead)
        {
            if (isDead)
            {
                throw new IOException("the process is dead");
            }
        }
    }

    /// <returns>Null if the backup has failed.</returns>
    private MadeBackup? BackUp(TransferContext context)
    {
        try
        {
            return Assert.Single(new BackupJob(Share, [Vm]) { IsNew = true, Keep = _keep }.Run(context).Made);
        }
        catch (ProblemException)
        {
            return null;
        }
    }

    private string[] Names() =>
    [
        .. Directory.GetFiles(Folder, "*", SearchOption.AllDirectories)
            .Select(file => Path.GetRelativePath(Folder, file))
            .Order(StringComparer.Ordinal),
    ];

    /// <summary>Restores each backup, lets the next command prune, and checks that nothing else is left.</summary>
    private void AssertRecoverable(string moment, MadeBackup? made)
    {
        string[] listed = [.. BackupFolder.All(Share, Vm).Values];
        bool hasNew = !_earlier.Contains(listed[^1], StringComparer.Ordinal);
        Assert.True(listed.Contains(_earlier[1], StringComparer.Ordinal), $"{moment}: the backup that stays is lost");
        Assert.True(hasNew || listed.SequenceEqual(_earlier, StringComparer.Ordinal), $"{moment}: a backup is pruned without a new one");
        Assert.True(hasNew || made is null, $"{moment}: the new backup is lost");

        // Many failures leave the same files.
        string Neutral(string name) =>
            VaryingPart.Replace(name, part => $"{_earlier.FindIndex(b => b.Contains(part.Value, StringComparison.Ordinal))}");
        if (!_checkedStates.Add($"{listed.Length} {string.Join(' ', Names().Select(Neutral))}"))
        {
            return;
        }

        foreach (string backup in listed)
        {
            int index = _earlier.IndexOf(backup);
            AssertRestored(moment, backup, index < 0 ? _content[^1] : _content[index]);
        }

        using (var chain = new BackupChain(new JobRecorder().Context(), Share, Vm))
        {
            chain.Merge(BackupSeries.Of(_earlier[1]), _keep);
        }

        string[] kept = listed[^2..];
        Assert.Equal(kept, BackupFolder.All(Share, Vm).Values);
        AssertRestored($"{moment}, and the next command", _earlier[1], _content[1]);
        IEnumerable<string> needed = kept.SelectMany(BackupFolder.DisksOf).Select(disk => Path.GetRelativePath(Folder, disk));
        IEnumerable<string> disks = Names().Where(name => Path.GetExtension(name) is not ("" or ".yaml" or ".sums" or LockEntry.Ending));
        Assert.Equal(needed.Order(StringComparer.Ordinal), hasNew ? disks : disks.Intersect(needed, StringComparer.Ordinal));
    }

    private void AssertRestored(string moment, string from, byte[][] content)
    {
        using var kctl = new Kctl();
        Assert.True(kctl.Invoke(_daemon.Path, "restore", "vm", Vm, "--from", from) == ExitCode.Done, $"{moment}: {kctl.Error}");
        IEnumerable<byte[]> restored = DiskDaemon.Disks.Select(disk => File.ReadAllBytes(_daemon.RestoredOf(disk)));
        Assert.True(content.Zip(restored).All(disk => disk.First.AsSpan().SequenceEqual(disk.Second)), $"{moment}: {from} has other data");
    }
}

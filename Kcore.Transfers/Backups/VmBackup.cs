using System.Globalization;
using System.Text.Json.Nodes;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Transfers.Disks;
using Kcore.Transfers.Formats;
using Kcore.Transfers.Shares;
using Kcore.Transfers.Store;

namespace Kcore.Transfers.Backups;

/// <summary>Backs up one VM, and merges the backups that are no longer kept.</summary>
/// <param name="directory">The full path of <see cref="BackupJob.Directory"/>.</param>
/// <param name="cluster">The id of the cluster.</param>
internal sealed class VmBackup(TransferContext context, BackupJob job, string vm, string directory, string? cluster)
{
    /// <summary>A backup with this many bases begins a new chain. Each base is a file that a restore has to open, and that can be damaged.</summary>
    public const int ChainMax = LocalDisk.DepthMax;

    /// <summary>The clocks of two hosts may differ by this much without a warning.</summary>
    private static readonly TimeSpan ClockError = TimeSpan.FromHours(1);

    private string? _damaged;

    /// <exception cref="ProblemException">There is no new backup.</exception>
    public MadeBackup Run()
    {
        // Ask for the VM first, because a wrong name must not leave a directory.
        var description = BackupDescription.Of(context.Client, vm);
        var series = new BackupSeries(cluster, description.Instance, job.Series ?? job.Keep?.Series);
        JsonNode own = description.Manifests[^1]!;
        (own[BackupRecord.Keys.Cluster], own[BackupRecord.Keys.Series]) = (series.Cluster, series.Name);
        BackupChain? chain = null;
        try
        {
            chain = new BackupChain(context, directory, BackupDirectory.Claim(context, directory, vm, series));
            chain.Files.AdmitReaders();

            // The check comes first, so that the new backup is not based on damaged data.
            string? found = job.Verifies ? new RollingCheck(context, chain, context.PaceOf(job.Limit)).Run() : null;
            MadeBackup made = WriteAndMerge(chain, series, description);
            if (made.NotMerged is not null && chain.Damage.OfBackup(made.File) is not null)
            {
                // The merge has found damage in the data on which the new backup is based. The next one has the whole disks.
                made = WriteAndMerge(chain, series, description);
            }

            foreach (DeviceInfo device in description.Omitted)
            {
                context.Report.Warn($"the backup of VM '{vm}' lacks the data on {device.Id} ({device.Name}), because that is a device of the host");
            }

            ReadHistory.Record(chain, chain.Damage.Verified, context.Time.GetUtcNow());
            return made with { Damaged = found ?? made.Damaged, Backups = chain.All.Count, TotalBytes = chain.Bytes };
        }
        catch (ProblemException failure) when (chain is not null && failure.Kind != FailureKind.Interrupted)
        {
            throw failure.With(failure.Problem with { Details = [.. failure.Problem.Details.OrEmpty(), Earlier(chain)] });
        }
        catch (Exception e) when (IsOfFiles(e))
        {
            string[] advice = BackupFiles.IsFull(e) ? ["to free space, use lower --keep numbers, or kctl backup delete"] : [];
            throw new ProblemException(new Problem(
                ErrorCode.Unavailable,
                $"VM '{vm}' was not backed up: {e.Message}",
                [Earlier(chain), .. advice],
                BackupFiles.IsFull(e)
                    ? Remedy.Run($"df -h {directory}").UnlessOnShare(directory)
                    : Remedy.Run($"kctl backup vm {vm} --to {ShareMount.WordsOf(directory)}")));
        }
        finally
        {
            chain?.Dispose();
        }
    }

    private static bool IsOfFiles(Exception e) => e is IOException or InvalidDataException or UnauthorizedAccessException;

    private static string Meaning(string consistency) => consistency switch
    {
        DiskConsistency.FileSystem => "file systems complete",
        DiskConsistency.Stopped => "the VM was off",
        _ => "as after a power failure",
    };

    /// <summary>Says which backups are still good.</summary>
    private static string Earlier(BackupChain? chain)
    {
        try
        {
            return chain?.Summary() ?? "earlier backups are not affected";
        }
        catch (Exception e) when (IsOfFiles(e))
        {
            return $"earlier backups are not affected, but cannot be read now: {e.Message}";
        }
    }

    private MadeBackup WriteAndMerge(BackupChain chain, BackupSeries own, BackupDescription description)
    {
        MadeBackup made;
        try
        {
            made = Write(chain, description);
        }
        catch (Exception e) when (job.Keep is not null && BackupFiles.IsFull(e))
        {
            if (!MakeRoom(chain, own, job.Keep))
            {
                throw;
            }

            made = Write(chain, description);
        }

        return made with { NotMerged = job.Keep is null ? null : Merge(chain, own, job.Keep, upcoming: null) };
    }

    private MadeBackup Write(BackupChain chain, BackupDescription description)
    {
        (JsonArray manifests, string[] disks) = (description.Manifests.DeepClone().AsArray(), [.. description.Disks]);
        JsonNode own = manifests[^1]!;
        string path = NewPath(chain, own), consistency = "";
        string? last = chain.All.Values.LastOrDefault();
        string[] files = [.. disks.Select(d => BackupFolder.DiskOf(path, d))];
        string?[] bases = [last, .. files[1..].Select(BackupChain.Begin)];
        if (_damaged is null && (_damaged = chain.DamageOfBases(last, [.. bases.OfType<string>()])) is not null)
        {
            context.Report.Warn($"earlier backups of VM '{vm}' are damaged, so this one is a full backup: {_damaged}");
        }

        bool isIncremental = _damaged is null && bases.All(basis => basis is null || DiskLayer.ChainOf(basis).Count < ChainMax);
        (last, bases) = isIncremental ? (last, bases) : (null, new string?[disks.Length]);
        DiskBackup[] copies = [.. disks.Select((d, i) => new DiskBackup(context, files[i], bases[i], i == 0 ? $"disk of {vm}" : $"disk {d} of {vm}"))];
        long read = 0;
        try
        {
            Array.ForEach(copies, copy => copy.Prepare());

            // The node remembers what changes after this moment, so that the next backup reads nothing else.
            string? since = last is null ? null : BackupManifestFile.PointOf(last);
            string point = $"{since?.Split('.')[0] ?? $"{Guid.NewGuid():n}"}.{Guid.NewGuid():n}";
            SendingPace? pace = context.PaceOf(job.Limit);
            RemoteDisk.AtOnce(context, new DiskRead(vm) { Point = point, Since = since, Limit = job.Limit }, description.DataDisks, (name, request) =>
            {
                if (Array.IndexOf(disks, name) is not (>= 0 and var i))
                {
                    return;
                }

                // A base without checksums is compared completely, because nothing has ever checked it.
                string? tracked = last is not null && File.Exists(BackupFolder.SumsOf(BackupFolder.DiskOf(last, name))) ? since : null;
                DiskRead comparing = request with
                {
                    Sums = tracked is null ? SumStream.Always : SumStream.Untracked,
                    SumKey = copies[i].Key.ToString("x32", CultureInfo.InvariantCulture),
                };
                RemoteDisk.Open(context, bases[i] is null ? request : comparing, stream =>
                {
                    if (i == 0)
                    {
                        BackupDescription.AddFirmware(context.Client, vm, own);
                    }

                    RemoteDisk.Use(context, stream, Store, tracked, name, copies[i].Compare);
                });

                void Store(NbdClient disk)
                {
                    copies[i].Write(disk, pace);
                    (consistency, read) = (disk.Description ?? DiskConsistency.Crash, read + disk.BytesRead);
                }
            });
            (own[BackupRecord.Keys.Point], own[BackupRecord.Keys.SummedDisks]) = (point, string.Join(',', disks));
            BackupManifestFile.Write(chain.Files, path, manifests, consistency);

            // The disk from which the VM boots is last, because it makes the backup complete.
            Array.ForEach([.. copies.AsEnumerable().Reverse()], copy => copy.Complete(chain.Files));

            // The new names must survive a power cut.
            foreach (string folder in files.Select(f => Path.GetDirectoryName(f)!).Append(directory).Distinct(StringComparer.Ordinal))
            {
                DirectorySync.Flush(folder);
            }

            ShareMount.Verify(directory);
        }
        catch (Exception e) when (IsOfFiles(e) && !BackupFiles.IsFull(e)
            && new DriveInfo(directory).AvailableFreeSpace < NbdClient.PieceMax)
        {
            // The programs of QEMU report no cause in their exit code.
            throw new IOException($"no space is left on the disk ({e.Message})", NbdClient.NoSpace);
        }
        finally
        {
            Array.ForEach(copies, copy => copy.Dispose());
            chain.DeleteTemporaryFiles();
        }

        long size = files.Sum(f => new FileInfo(f).Length);
        string further = disks.Length == 1 ? "" : $" in {disks.Length} disks", based = last is null ? "" : $", based on {Path.GetFileName(last)}";
        var made = new MadeBackup(vm, path, size, read, consistency, last, _damaged)
        {
            InstanceId = description.Instance,
            OmittedDisks = description.OmittedDisks.IsEmpty ? null : description.OmittedDisks,
        };
        context.Report.Note(
            $"backed up VM '{vm}' to {ShareAddress.UrlOf(path)} ({ByteSize.Text(size)}{further}{based}, {Meaning(consistency)})"
            + Omissions.Clause(made.OmittedDisks));
        return made;
    }

    /// <summary>Merges now what the new backup would make superfluous.</summary>
    /// <returns>Whether a file has gone.</returns>
    private bool MakeRoom(BackupChain chain, BackupSeries own, Retention kept)
    {
        int before = chain.FileCount;
        _ = Merge(chain, own, kept, context.Time.GetUtcNow());
        if (chain.FileCount < before)
        {
            context.Report.Warn($"{directory} is full, so older backups of VM '{vm}' were pruned before the new one");
        }

        return chain.FileCount < before;
    }

    /// <returns>Why older backups were not merged.</returns>
    private string? Merge(BackupChain chain, BackupSeries own, Retention kept, DateTimeOffset? upcoming)
    {
        try
        {
            chain.Merge(own, kept, upcoming, appends: job.IsCopied && upcoming is null);
            return null;
        }
        catch (Exception e) when (IsOfFiles(e))
        {
            context.Report.Warn($"older backups of VM '{vm}' are not pruned yet: {e.Message}; {Earlier(chain)}");
            return e.Message;
        }
    }

    /// <summary>Returns the file of a new backup. If its name is not the present time, adds this time to the manifest.</summary>
    private string NewPath(BackupChain chain, JsonNode manifest)
    {
        DateTimeOffset now = context.Time.GetUtcNow();
        string path = BackupFolder.New(directory, Path.GetFileName(chain.Folder), now) + ".qcow2";
        if (BackupFolder.TimeOf(path) > now)
        {
            manifest[BackupRecord.Keys.Clock] = BackupFolder.NameOf(now);
        }

        if (BackupFolder.TimeOf(path) > now + ClockError)
        {
            context.Report.Warn(
                $"an earlier backup of VM '{vm}' is dated in the future, so a clock is or was wrong; the name of this one is in the future too");
        }

        return path;
    }
}

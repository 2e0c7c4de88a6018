using System.Globalization;
using System.Text.Json.Nodes;
using Kcore.Contracts;
using Kcore.Ctl.Client;
using Kcore.Ctl.Commands;
using Kcore.Ctl.Output;

namespace Kcore.Ctl.Backups;

/// <summary>Backs up one VM, and merges the backups that are no longer kept.</summary>
/// <param name="series">The series of the new backup, without the identity of the VM.</param>
/// <param name="limit">Bytes per second. Null is no limit.</param>
internal sealed class VmBackup(Session session, string vm, string directory, BackupSeries series, Retention? keep, long? limit)
{
    private const int QuotaExceeded = 122; // EDQUOT

    /// <summary>The clocks of two hosts may differ by this much without a warning.</summary>
    private static readonly TimeSpan ClockError = TimeSpan.FromHours(1);

    private string? _damaged;

    /// <returns>The new backup, and what the directory has of the VM.</returns>
    /// <exception cref="CommandFailure">There is no new backup.</exception>
    public JsonObject Run()
    {
        // Ask for the VM first, because a wrong name must not leave a directory.
        JsonArray manifests = BackupDescription.Of(session.Client, vm);
        JsonNode own = manifests[^1]!;
        BackupSeries ownSeries = series with { Instance = (string?)own[BackupFolder.Instance] };
        (own[BackupFolder.Cluster], own[BackupFolder.Series]) = (series.Cluster, series.Name);
        string[] disks = [NbdClient.BootDisk, .. (own["spec"]?["disks"]?.AsArray() ?? []).Select(d => (string?)d!["name"]).OfType<string>()];
        BackupChain? chain = null;
        try
        {
            chain = new BackupChain(session, directory, vm);
            RefuseUnrelated(ownSeries, chain.All.Values.LastOrDefault());
            BackupLocks.AdmitReaders(Path.Combine(directory, vm));
            JsonObject made = WriteAndMerge(chain, ownSeries, disks, manifests);
            if (made["notMerged"] is not null && chain.Damage.OfBackup((string)made["file"]!) is not null)
            {
                // The merge has found damage in the data on which the new backup is based. The next one has the whole disks.
                made = WriteAndMerge(chain, ownSeries, disks, manifests);
            }

            (made["backups"], made["totalBytes"]) = (chain.All.Count, chain.Bytes);
            return made;
        }
        catch (CommandFailure failure) when (chain is not null && failure.ExitCode != ExitCode.Interrupted)
        {
            throw new CommandFailure(failure.Problem with { Details = [.. failure.Problem.Details.OrEmpty(), Earlier(chain)] }, failure.ExitCode);
        }
        catch (Exception e) when (IsOfFiles(e))
        {
            string[] advice = IsFull(e) ? ["to make room, use lower --keep numbers, or give up backups by deleting their .yaml files"] : [];
            throw new CommandFailure(new Problem(
                ErrorCode.Unavailable,
                $"VM '{vm}' was not backed up: {e.Message}",
                [Earlier(chain), .. advice],
                IsFull(e) ? $"df -h {directory}" : $"kctl backup vm {vm} --to {directory}"));
        }
        finally
        {
            chain?.Dispose();
        }
    }

    private static bool IsOfFiles(Exception e) => e is IOException or InvalidDataException or UnauthorizedAccessException;

    private static bool IsFull(Exception? e) => e is not null && (e.HResult is NbdClient.NoSpace or QuotaExceeded || IsFull(e.InnerException));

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

    private JsonObject WriteAndMerge(BackupChain chain, BackupSeries own, string[] disks, JsonArray manifests)
    {
        JsonObject made;
        try
        {
            made = Write(chain, disks, manifests.DeepClone().AsArray());
        }
        catch (Exception e) when (keep is not null && IsFull(e))
        {
            if (!MakeRoom(chain, own, keep))
            {
                throw;
            }

            made = Write(chain, disks, manifests.DeepClone().AsArray());
        }

        made["notMerged"] = keep is null ? null : Merge(chain, own, keep, upcoming: null);
        return made;
    }

    private JsonObject Write(BackupChain chain, string[] disks, JsonArray manifests)
    {
        JsonNode own = manifests[^1]!;
        string path = NewPath(own), consistency = "";
        string? last = chain.All.Values.LastOrDefault();
        string[] files = [.. disks.Select(d => BackupFolder.DiskOf(path, d))];
        string?[] bases = [last, .. files[1..].Select(BackupChain.Begin)];
        if (_damaged is null && (_damaged = chain.DamageOfBases(last, [.. bases.OfType<string>()])) is not null)
        {
            Warn($"earlier backups of VM '{vm}' are damaged, so this one has the whole disks: {_damaged}");
        }

        (last, bases) = _damaged is null ? (last, bases) : (null, new string?[disks.Length]);
        DiskBackup[] copies = [.. disks.Select((d, i) => new DiskBackup(session, files[i], bases[i], i == 0 ? $"disk of {vm}" : $"disk {d} of {vm}"))];
        long read = 0;
        try
        {
            Array.ForEach(copies, copy => copy.Prepare());

            // The node remembers what changes after this moment, so that the next backup reads nothing else.
            string? since = last is null ? null : BackupManifestFile.PointOf(last);
            string point = $"{since?.Split('.')[0] ?? $"{Guid.NewGuid():n}"}.{Guid.NewGuid():n}";
            string source = Paths.With(Paths.With(Paths.Vm(vm) + Routes.Disk, "point", point), "since", since);
            SendingPace? pace = limit is { } rate ? new SendingPace(rate, session.Surroundings.Time) : null;
            BackupDescription.AddFirmware(session.Client, vm, own);
            RemoteDisk.AtOnce(session, Paths.With(source, "limit", limit?.ToString(CultureInfo.InvariantCulture)), disks[1..], (name, route) =>
            {
                // A base without checksums is compared completely, because nothing has ever checked it.
                int i = Array.IndexOf(disks, name);
                string? tracked = last is not null && File.Exists(BackupFolder.SumsOf(BackupFolder.DiskOf(last, name))) ? since : null;
                string comparing = Paths.With(route, "sums", tracked is null ? SumStream.Always : SumStream.Untracked);
                RemoteDisk.Use(
                    session,
                    bases[i] is null ? route : Paths.With(comparing, "sumKey", copies[i].Key.ToString("x32", CultureInfo.InvariantCulture)),
                    disk =>
                    {
                        copies[i].Write(disk, pace);
                        (consistency, read) = (disk.Description ?? DiskConsistency.Crash, read + disk.BytesRead);
                    },
                    tracked,
                    name,
                    copies[i].Compare);
            });
            (own[BackupFolder.Point], own[BackupFolder.Checksums]) = (point, string.Join(',', disks));
            BackupManifestFile.Write(path, manifests, consistency);

            // The disk from which the VM boots is last, because it makes the backup complete.
            Array.ForEach([.. copies.AsEnumerable().Reverse()], copy => copy.Complete());

            // The new names must survive a power cut. .NET cannot open a directory to flush it.
            LocalDisk.Run(session, "sync", [.. files.Select(f => Path.GetDirectoryName(f)!), directory]);
        }
        catch (Exception e) when (IsOfFiles(e) && !IsFull(e) && new DriveInfo(directory).AvailableFreeSpace < NbdClient.PieceMax)
        {
            // The programs of QEMU report no cause in their exit code.
            throw new IOException($"no space is left on the disk ({e.Message})", NbdClient.NoSpace);
        }
        finally
        {
            BackupChain.DeleteIncomplete(path);
            Array.ForEach(copies, copy => copy.Dispose());
        }

        long size = files.Sum(f => new FileInfo(f).Length);
        if (session.IsText)
        {
            string further = disks.Length == 1 ? "" : $" in {disks.Length} disks", based = last is null ? "" : $", based on {Path.GetFileName(last)}";
            session.Out.WriteLine(Printable.Of($"backed up VM '{vm}' to {path} ({ByteSize.Text(size)}{further}{based}, {Meaning(consistency)})"));
            session.Out.Flush();
        }

        return new JsonObject
        {
            ["vm"] = vm,
            ["file"] = path,
            ["bytes"] = size,
            ["readBytes"] = read,
            ["consistency"] = consistency,
            ["basedOn"] = last,
            ["damaged"] = _damaged,
        };
    }

    /// <summary>Merges now what the new backup would make superfluous.</summary>
    /// <returns>Whether a file has gone.</returns>
    private bool MakeRoom(BackupChain chain, BackupSeries own, Retention kept)
    {
        int before = chain.FileCount;
        _ = Merge(chain, own, kept, session.Surroundings.Time.GetUtcNow());
        if (chain.FileCount < before)
        {
            Warn($"{directory} is full, so older backups of VM '{vm}' were merged before the new one");
        }

        return chain.FileCount < before;
    }

    /// <returns>Why older backups were not merged.</returns>
    private string? Merge(BackupChain chain, BackupSeries own, Retention kept, DateTimeOffset? upcoming)
    {
        try
        {
            chain.Merge(own, kept, upcoming);
            return null;
        }
        catch (Exception e) when (IsOfFiles(e))
        {
            Warn($"older backups of VM '{vm}' are not merged yet: {e.Message}; {Earlier(chain)}");
            return e.Message;
        }
    }

    /// <summary>A restore takes the latest backup of a directory, so two clusters must not use the directory for different VMs.</summary>
    private void RefuseUnrelated(BackupSeries own, string? last)
    {
        if (last is not null && BackupSeries.Of(last) is var other && own.IsUnrelatedTo(other))
        {
            throw new CommandFailure(new Problem(
                ErrorCode.FailedPrecondition,
                $"{Path.GetDirectoryName(last)} has the backups of another VM '{vm}', of cluster {other.Cluster}",
                ["give each cluster a directory of its own", "if that cluster no longer exists, rename the directory of its VM"],
                $"mkdir {directory}/cluster-{series.Cluster}"));
        }
    }

    /// <summary>Returns the file of a new backup. If its name is not the present time, adds this time to the manifest.</summary>
    private string NewPath(JsonNode manifest)
    {
        DateTimeOffset now = session.Surroundings.Time.GetUtcNow();
        string path = BackupFolder.New(directory, vm, now) + ".qcow2";
        if (BackupFolder.TimeOf(path) > now)
        {
            manifest[BackupFolder.Clock] = BackupFolder.NameOf(now);
        }

        if (BackupFolder.TimeOf(path) > now + ClockError)
        {
            Warn($"an earlier backup of VM '{vm}' is dated in the future, so a clock is or was wrong; the name of this one is in the future too");
        }

        return path;
    }

    private void Warn(string text) => session.Surroundings.Error.WriteLine(Printable.Of($"Warning: {text}"));
}

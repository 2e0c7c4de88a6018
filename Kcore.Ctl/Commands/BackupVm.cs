using System.CommandLine;
using System.Globalization;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using Kcore.Contracts;
using Kcore.Ctl.Backups;
using Kcore.Ctl.Client;
using Kcore.Ctl.Output;

namespace Kcore.Ctl.Commands;

/// <summary>The command <c>kctl backup vm</c>. It writes the files itself, so that the permissions of the user apply.</summary>
internal static class BackupVm
{
    /// <summary>The clocks of two hosts may differ by this much without a warning.</summary>
    private static readonly TimeSpan ClockError = TimeSpan.FromHours(1);

    public static Command Build(Func<ParseResult, Session> open)
    {
        Argument<string[]> names = new("NAME") { Arity = ArgumentArity.ZeroOrMore, Description = "the VMs" };
        var all = new Option<bool>("--all") { Description = "all VMs of the cluster" };
        var to = new Option<string?>("--to") { Description = "directory on this host, or a share that is mounted there (required)", HelpName = "DIRECTORY" };
        var schedule = new Option<string?>("--schedule")
        {
            Description = "instead of --to: back up now to the directory of this schedule (kctl get backups); nothing is merged",
            HelpName = "BACKUP",
        };
        var isNew = new Option<bool>("--new") { Description = "allow a directory that is on the system disk and has no backups yet" };
        var series = new Option<string?>("--series")
        {
            Description = "a name for these backups; the --keep options merge only backups with the same name",
            HelpName = "NAME",
        };
        var command = new CommandWithExamples(
            "vm",
            "Back up VMs while they run. The first backup contains the whole disks, later ones only the changes.",
            "kctl backup vm web-01 --to /mnt/backup",
            "kctl backup vm --all --to /mnt/backup --keep-daily 7 --keep-weekly 4") { names, all, to, schedule, isNew, series };
        var keep = new KeepOptions(command);
        return command.Does(open, (parsed, session) =>
        {
            if (parsed.GetValue(schedule)?.Trim() is { Length: > 0 } nightly)
            {
                return ScheduleCommands.Run(session, nightly, parsed.GetValue(names) is { Length: > 0 } chosen ? [.. chosen] : null);
            }

            string[] known = [.. Replies.ReadList(session.Client.Get(Routes.Vms), Replies.Json.ImmutableArrayVmSummary).Select(v => v.Name)];
            Retention? kept = keep.Read(parsed);
            string? named = parsed.GetValue(series);
            if (named is not null && (named.Length == 0 || !named.All(c => char.IsAsciiLetterOrDigit(c) || c is '-' or '_')))
            {
                throw CommandFailure.Invalid($"the name of a series consists of letters, digits, '-' and '_': '{named}'", "kctl help backup vm");
            }

            var own = new BackupSeries(Replies.Read(session.Client.Get(Routes.Status), Replies.Json.StatusReport).ClusterId, null, named ?? kept?.Series);
            string directory = BackupFolder.Open(parsed.Required(to), parsed.GetValue(isNew));
            string[] wanted = parsed.GetValue(all) ? known
                : parsed.GetValue(names) is { Length: > 0 } given ? given
                : throw CommandFailure.Invalid("no VM was given", $"kctl backup vm --all --to {directory}");
            List<(string Vm, Problem Problem)> failed = [];
            JsonArray made = [];
            foreach (string vm in wanted)
            {
                try
                {
                    made.Add((JsonNode)BackUp(session, vm, directory, own, kept));
                }
                catch (CommandFailure failure) when (wanted.Length > 1 && failure.ExitCode != ExitCode.NotReachable)
                {
                    failed.Add((vm, failure.Problem));
                }
            }

            if (!session.IsText)
            {
                session.PrintDocument(made);
            }

            return failed.Count == 0 ? ExitCode.Done : throw new CommandFailure(
                new Problem(
                    ErrorCode.FailedPrecondition,
                    $"{failed.Count} of {wanted.Length} VMs have no new backup",
                    [.. failed.Select(f => $"VM '{f.Vm}': {f.Problem.Message}")],
                    $"kctl backup vm {string.Join(' ', failed.Select(f => f.Vm))} --to {directory}"),
                ExitCode.Partial);
        });
    }

    /// <param name="series">The series of the new backup, without the identity of the VM.</param>
    /// <returns>The new backup, and what the directory has of the VM.</returns>
    private static JsonObject BackUp(Session session, string vm, string directory, BackupSeries series, Retention? keep)
    {
        // Ask for the VM first, because a wrong name must not leave a directory.
        JsonArray manifests = BackupDescription.Of(session.Client, vm);
        JsonNode own = manifests[^1]!;
        series = series with { Instance = (string?)own[BackupFolder.Instance] };
        (own[BackupFolder.Cluster], own[BackupFolder.Series]) = (series.Cluster, series.Name);
        try
        {
            using var chain = new BackupChain(session, directory, vm);
            string? last = chain.All.Values.LastOrDefault();
            RefuseUnrelated(vm, directory, series, last);
            string path = NewPath(session, vm, directory, own), consistency = "";
            string[] disks = [NbdClient.BootDisk, .. (own["spec"]?["disks"]?.AsArray() ?? []).Select(d => (string?)d!["name"]).OfType<string>()];
            string[] files = [.. disks.Select(d => BackupFolder.DiskOf(path, d))], unfinished = [.. files.Select(f => Path.ChangeExtension(f, BackupFolder.Unfinished))];
            string?[] bases = [last, .. files[1..].Select(BackupChain.Begin)];
            string? damaged = (last is null ? null : chain.Damage.OfBackup(last)) ?? chain.Damage.OfDisks(bases.OfType<string>());
            if (damaged is not null)
            {
                Warn(session, $"earlier backups of VM '{vm}' are damaged, so this one has the whole disks: {damaged}");
                (last, bases) = (null, new string?[disks.Length]);
            }

            long read = 0;
            try
            {
                // The node remembers what changes after this moment, so that the next backup reads nothing else.
                string? since = last is null ? null : BackupFolder.Member(last, BackupFolder.Point);
                string point = $"{since?.Split('.')[0] ?? $"{Guid.NewGuid():n}"}.{Guid.NewGuid():n}";
                RemoteDisk.UseAll(
                    session,
                    Paths.With(Paths.With(Paths.Vm(vm) + Routes.Disk, "point", point), "since", since),
                    disks[1..],
                    (name, disk) =>
                    {
                        int i = Array.IndexOf(disks, name);
                        CopyDisk(session, i == 0 ? $"disk of {vm}" : $"disk {name} of {vm}", disk, unfinished[i], bases[i]);
                        (consistency, read) = (disk.Description ?? DiskConsistency.Crash, read + disk.BytesRead);
                    },
                    name => last is not null && File.Exists(BackupFolder.DiskOf(last, name)) ? since : null);
                (own[BackupFolder.Point], own[BackupFolder.Consistency]) = (point, consistency);
                WriteManifest(BackupFolder.ManifestOf(path), manifests);

                // The disk from which the VM boots is last, because it makes the backup complete.
                for (int i = disks.Length - 1; i >= 0; i--)
                {
                    LocalDisk.Flush(unfinished[i]);
                    File.Move(unfinished[i], files[i]);
                }

                // The new names must survive a power cut. .NET cannot open a directory to flush it.
                LocalDisk.Run(session, "sync", [.. files.Select(f => Path.GetDirectoryName(f)!), directory]);
            }
            finally
            {
                Array.ForEach(unfinished, Delete);
            }

            long size = files.Sum(f => new FileInfo(f).Length);
            if (session.IsText)
            {
                string further = disks.Length == 1 ? "" : $" in {disks.Length} disks", based = last is null ? "" : $", based on {Path.GetFileName(last)}";
                session.Out.WriteLine(Printable.Of($"backed up VM '{vm}' to {path} ({ByteSize.Text(size)}{further}{based}, {Meaning(consistency)})"));
                session.Out.Flush();
            }

            string? notMerged = keep is null ? null : Merge(session, chain, vm, series, keep);
            return new JsonObject
            {
                ["vm"] = vm,
                ["file"] = path,
                ["bytes"] = size,
                ["readBytes"] = read,
                ["consistency"] = consistency,
                ["basedOn"] = last,
                ["backups"] = chain.All.Count,
                ["totalBytes"] = chain.Bytes,
                ["notMerged"] = notMerged,
                ["damaged"] = damaged,
            };
        }
        catch (Exception e) when (e is IOException or InvalidDataException or UnauthorizedAccessException)
        {
            throw new CommandFailure(new Problem(ErrorCode.Unavailable, $"VM '{vm}' was not backed up: {e.Message}", ["earlier backups are not affected"], $"kctl backup vm {vm} --to {directory}"));
        }
    }

    /// <summary>A restore takes the latest backup of a directory, so two clusters must not use the directory for different VMs.</summary>
    private static void RefuseUnrelated(string vm, string directory, BackupSeries series, string? last)
    {
        if (last is not null && BackupSeries.Of(last) is var other && series.IsUnrelatedTo(other))
        {
            throw new CommandFailure(new Problem(
                ErrorCode.FailedPrecondition,
                $"{Path.GetDirectoryName(last)} has the backups of another VM '{vm}', of cluster {other.Cluster}",
                ["give each cluster a directory of its own", "if that cluster no longer exists, rename the directory of its VM"],
                $"mkdir {directory}/cluster-{series.Cluster}"));
        }
    }

    /// <summary>Returns the file of a new backup. If its name is not the present time, adds this time to the manifest.</summary>
    private static string NewPath(Session session, string vm, string directory, JsonNode manifest)
    {
        DateTimeOffset now = session.Surroundings.Time.GetUtcNow();
        string path = BackupFolder.New(directory, vm, now) + ".qcow2";
        if (BackupFolder.TimeOf(path) > now)
        {
            manifest[BackupFolder.Clock] = BackupFolder.NameOf(now);
        }

        if (BackupFolder.TimeOf(path) > now + ClockError)
        {
            Warn(session, $"an earlier backup of VM '{vm}' is dated in the future, so a clock is or was wrong; the name of this one is in the future too");
        }

        return path;
    }

    private static void WriteManifest(string path, JsonArray manifests)
    {
        // A command that was killed may have left a manifest without a disk.
        File.Delete(path);
        using JsonDocument document = JsonDocument.Parse(manifests.ToJsonString());
        using FileStream file = PrivateFiles.Create(path);
        file.Write(Encoding.UTF8.GetBytes(YamlText.Of(document.RootElement)));
        FileSync.Flush(file);
    }

    private static void Warn(Session session, string text) => session.Surroundings.Error.WriteLine(Printable.Of($"Warning: {text}"));

    private static void Delete(string file)
    {
        // The directory of a data disk may not exist yet.
        if (File.Exists(file))
        {
            File.Delete(file);
        }
    }

    private static string Meaning(string consistency) => consistency switch
    {
        DiskConsistency.FileSystem => "file systems complete",
        DiskConsistency.Stopped => "the VM was off",
        _ => "as after a power failure",
    };

    /// <returns>Why older backups were not merged. The new one is complete nevertheless.</returns>
    private static string? Merge(Session session, BackupChain chain, string vm, BackupSeries series, Retention keep)
    {
        try
        {
            chain.Merge(series, keep);
            return null;
        }
        catch (Exception e) when (e is IOException or InvalidDataException or UnauthorizedAccessException)
        {
            Warn(session, $"older backups of VM '{vm}' are not merged yet: {e.Message}");
            return e.Message;
        }
    }

    /// <param name="what">The disk, for the progress.</param>
    /// <param name="last">The file on which the new one is based. Null for a complete one.</param>
    private static void CopyDisk(Session session, string what, NbdClient disk, string path, string? last)
    {
        string[] based = last is null ? [] : ["-b", Path.GetFileName(last), "-F", "qcow2"];
        PrivateFiles.Create(path).Dispose();
        LocalDisk.Run(session, "qemu-img", ["create", "-q", "-f", "qcow2", .. based, path, disk.Size.ToString(CultureInfo.InvariantCulture)]);
        using var copy = new LocalDisk(session, path, isWritable: true);
        DiskDifference.Copy(session, what, disk, copy.Nbd);
    }
}

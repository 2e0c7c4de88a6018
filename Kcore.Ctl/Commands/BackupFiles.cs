using System.Collections.Immutable;
using System.CommandLine;
using System.Text.Json;
using Kcore.Contracts;
using Kcore.Ctl.Backups;
using Kcore.Ctl.Client;
using Kcore.Ctl.Output;
using Kcore.Ctl.Restores;

namespace Kcore.Ctl.Commands;

/// <summary>The commands <c>kctl backup list</c> and <c>kctl backup check</c>. Only <c>--boot</c> needs a daemon.</summary>
internal static class BackupFiles
{
    public static Command BuildList(Func<ParseResult, Session> open)
    {
        Argument<string[]> names = Names();
        Option<string?> from = BackupPlace.Option();
        var command = new CommandWithExamples(
            "list",
            "List the single backups of a directory.",
            "kctl backup list --from /mnt/backup",
            "kctl backup list web-01 --from /mnt/backup") { names, from };
        return command.Does(open, (parsed, session) =>
        {
            (BackupPlace place, string[] vms) = Read(parsed, names, from);
            var damage = new BackupDamage();
            Print(session, [.. from vm in vms from backup in place.Of(vm) select Describe(vm, backup, () => damage.OfBackup(backup))]);
        });
    }

    public static Command BuildCheck(Func<ParseResult, Session> open)
    {
        Argument<string[]> names = Names();
        Option<string?> from = BackupPlace.Option();
        var boot = new Option<bool>("--boot") { Description = "also start the latest backup of each VM as a temporary copy, which can reach only this host" };
        var timeout = new Option<string?>("--timeout")
        {
            Description = $"how long --boot waits for a sign of life (default {AnswerWait.DefaultTimeout})",
            HelpName = "DURATION",
        };
        var command = new CommandWithExamples(
            "check",
            "Read all backups of a directory, and name those that cannot be restored.",
            "kctl backup check --from /mnt/backup",
            "kctl backup check web-01 --from /mnt/backup --boot") { names, from, boot, timeout };
        return command.Does(open, (parsed, session) =>
        {
            (BackupPlace place, string[] vms) = Read(parsed, names, from);
            TimeSpan limit = Durations.Parse(parsed.GetValue(timeout) ?? AnswerWait.DefaultTimeout);
            BootCheck? start = parsed.GetValue(boot) ? new BootCheck(session, limit) : null;
            List<string> faults = [];
            ImmutableArray<SingleBackup> all = [.. vms.SelectMany(vm => Check(session, place, vm, start, faults))];
            Print(session, all);
            session.Out.Flush();
            if (faults.Count > 0)
            {
                throw new CommandFailure(new Problem(ErrorCode.FailedPrecondition, faults[0], [.. faults.Skip(1)], RemedyOf(place, all)));
            }
        });
    }

    private static string RemedyOf(BackupPlace place, ImmutableArray<SingleBackup> all)
    {
        if (all.FirstOrDefault(b => b.Damage is not null) is { } damaged)
        {
            return $"kctl backup vm {damaged.Vm} --to {Path.GetDirectoryName(Path.GetDirectoryName(damaged.File))}";
        }

        SingleBackup? dead = all.GroupBy(b => b.Vm, StringComparer.Ordinal).Select(vm => vm.Last()).FirstOrDefault(b => b.SignOfLife is null);
        return dead is null ? $"kctl backup list --from {place.Path}" : $"kctl restore vm {dead.Vm} --from {dead.File} --as {dead.Vm}-test --stopped";
    }

    private static Argument<string[]> Names() => new("VM") { Arity = ArgumentArity.ZeroOrMore, Description = "only the backups of these VMs" };

    /// <summary>People also type the directory without <c>--from</c>. The name of a VM has no slash and no dot.</summary>
    private static (BackupPlace Place, string[] Vms) Read(ParseResult parsed, Argument<string[]> names, Option<string?> from)
    {
        string[] words = [.. (parsed.GetValue(names) ?? []).Select(word => word.Trim())];
        string? path = parsed.GetValue(from) is null ? Array.Find(words, word => word.AsSpan().ContainsAny('/', '.')) : null;
        var place = new BackupPlace(path ?? parsed.Required(from));
        return (place, words.Where(word => word != path).Distinct(StringComparer.Ordinal).ToArray() is { Length: > 0 } given ? given : place.Vms());
    }

    /// <param name="faults">Receives a sentence for each problem.</param>
    private static SingleBackup[] Check(Session session, BackupPlace place, string vm, BootCheck? start, List<string> faults)
    {
        using BackupChain? chain = Lock(session, Path.GetDirectoryName(place.Of(vm)[0])!);
        var known = new BackupDamage();
        SingleBackup[] backups = [.. place.Of(vm).Select(backup => Describe(vm, backup, () => BackupContent.Check(session, backup, known)))];
        if (backups.Where(b => b.Damage is not null).ToArray() is [var first, ..] damaged)
        {
            string good = backups.LastOrDefault(b => b.Damage is null) is { } whole ? $"the latest whole one is {whole.Name}" : "none is whole";
            faults.Add($"{damaged.Length} of {backups.Length} backups of VM '{vm}' are damaged, and {good}: {first.Damage}");
        }

        if (start is not null && backups[^1] is { Damage: null } latest)
        {
            try
            {
                backups[^1] = latest with { SignOfLife = start.Run(StoredVm.Read(latest.File)) };
            }
            catch (CommandFailure failure) when (failure.ExitCode is not (ExitCode.NotReachable or ExitCode.Interrupted))
            {
                faults.Add($"backup {latest.Name} of VM '{vm}' did not boot: {failure.Problem.Message}");
            }
        }

        return backups;
    }

    /// <summary>Keeps a merge away, which would look like damage.</summary>
    /// <returns>Null if the directory is read-only.</returns>
    private static BackupChain? Lock(Session session, string folder)
    {
        try
        {
            return new BackupChain(session, Path.GetDirectoryName(folder)!, Path.GetFileName(folder));
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return null;
        }
    }

    private static SingleBackup Describe(string vm, string backup, Func<string?> check)
    {
        DateTimeOffset time = BackupFolder.TimeOf(backup) ?? new DateTimeOffset(File.GetLastWriteTimeUtc(backup));
        var found = new SingleBackup(vm, Path.GetFileNameWithoutExtension(backup), time, 0, [], backup);
        try
        {
            found = found with { Damage = check() };
            var stored = StoredVm.Read(backup);
            FileInfo[] files = [.. stored.Disks.Select(disk => new FileInfo(BackupFolder.DiskOf(backup, disk)))];
            return found with
            {
                Time = BackupFolder.TimeOf(stored.Member(BackupFolder.Clock) ?? "") ?? time,
                Bytes = files.Where(f => f.Exists).Sum(f => f.Length),
                Disks = stored.Disks,
                Consistency = stored.Member(BackupFolder.Consistency),
                Series = stored.Member(BackupFolder.Series),
                Damage = found.Damage ?? (Array.Find(files, f => !f.Exists) is { } missing ? $"{missing.FullName} is missing" : null),
            };
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or CommandFailure { ExitCode: ExitCode.Usage })
        {
            return found with { Damage = found.Damage ?? e.Message };
        }
    }

    private static void Print(Session session, ImmutableArray<SingleBackup> backups) => session.PrintList(
        JsonSerializer.SerializeToUtf8Bytes(backups, Replies.Json.ImmutableArraySingleBackup),
        Replies.Json.ImmutableArraySingleBackup,
        (output, list) => BackupText.WriteSingle(output, list, session.IsWide),
        backup => backup.File);
}

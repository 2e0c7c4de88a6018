using System.Collections.Immutable;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Transfers.Store;

namespace Kcore.Transfers.Restores;

/// <summary>Reads all data of backups. Only <see cref="BootTimeout"/> needs a daemon.</summary>
/// <param name="Vms">Empty means all.</param>
public sealed record CheckJob(BackupOrigin Origin, ImmutableArray<VmIdentity> Vms)
{
    /// <summary>If set, the latest backup of each VM is also started as a temporary VM, which has this time for a sign of life.</summary>
    public TimeSpan? BootTimeout { get; init; }

    /// <exception cref="ProblemException">The place cannot be read, or a VM has no backups.</exception>
    public CheckOutcome Run(TransferContext context)
    {
        using var place = new BackupPlace(context, Origin);
        List<string> faults = [];
        ImmutableArray<SingleBackup> all = [.. ListJob.Chosen(place, Vms).SelectMany(vm => Check(context, place, vm.Name, vm.Folder, faults))];
        Problem? problem = faults.Count == 0 ? null : new Problem(ErrorCode.FailedPrecondition, faults[0], [.. faults.Skip(1)], RemedyOf(place, all));
        return new CheckOutcome(all, problem);
    }

    private static Remedy RemedyOf(BackupPlace place, ImmutableArray<SingleBackup> all)
    {
        if (all.FirstOrDefault(b => b.Damage is not null) is { } damaged)
        {
            return place.IsRemote
                ? Remedy.ListSchedules
                : Remedy.Run($"kctl backup vm {damaged.Vm} --to {Path.GetDirectoryName(Path.GetDirectoryName(damaged.File))}");
        }

        SingleBackup? dead = all.GroupBy(b => b.Vm, StringComparer.Ordinal).Select(vm => vm.Last()).FirstOrDefault(b => b.SignOfLife is null);
        return dead is null
            ? Remedy.Run($"kctl backup list --from {place.From}")
            : Remedy.Run($"kctl restore vm {dead.Vm} --from {place.FromOf(dead.File)} --as {dead.Vm}-test --stopped");
    }

    /// <summary>Keeps new backups away too, because they heed the notes that the check writes.</summary>
    /// <returns>Null if the directory is read-only.</returns>
    private static BackupChain? Lock(TransferContext context, string folder)
    {
        try
        {
            return new BackupChain(context, Path.GetDirectoryName(folder)!, Path.GetFileName(folder));
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return null;
        }
    }

    /// <param name="faults">Receives a sentence for each problem.</param>
    private SingleBackup[] Check(TransferContext context, BackupPlace place, string vm, string folder, List<string> faults)
    {
        using IDisposable? held = (place.IsRemote ? null : Lock(context, place.DirectoryOf(folder))) ?? place.Hold(folder);
        var known = new BackupDamage();
        SingleBackup[] backups = [.. place.Of(folder).Select(file => ListJob.Describe(context, vm, file, () => BackupContent.Check(context, file, known)))];
        DateTimeOffset now = context.Time.GetUtcNow();
        backups = [.. backups.Select(backup => backup with { ReadAt = backup.Damage is null ? now : null })];
        if (held is BackupChain chain)
        {
            ReadHistory.Record(chain, known.Verified, now);
        }

        if (backups.Where(b => b.Damage is not null).ToArray() is [var first, ..] damaged)
        {
            string? whole = backups.LastOrDefault(b => b.Damage is null)?.File
                ?? place.Readable(() => place.MirrorOf(folder)?.LatestIntact());
            string good = whole is null ? "none is intact" : $"the latest intact one is {Path.GetFileNameWithoutExtension(whole)}";
            faults.Add($"{damaged.Length} of {backups.Length} backups of VM '{vm}' are damaged, and {good}: {first.Damage}");
        }

        if (BootTimeout is { } timeout && backups is [.., { Damage: null } latest])
        {
            try
            {
                backups[^1] = latest with { SignOfLife = new BootCheck(context, timeout).Run(StoredVm.Read(latest.File)) };
            }
            catch (ProblemException failure) when (failure.Kind == FailureKind.Request)
            {
                faults.Add($"backup {latest.Name} of VM '{vm}' did not boot: {failure.Problem.Message}");
            }
        }

        return backups;
    }
}

/// <param name="Problem">Null if all backups can be restored.</param>
public sealed record CheckOutcome(ImmutableArray<SingleBackup> Backups, Problem? Problem);

using Kcore.Client;
using Kcore.Contracts;
using Kcore.Transfers.Store;

namespace Kcore.Transfers.Restores;

/// <summary>Deletes one backup, or all backups of a deleted VM. Offsite copies stay.</summary>
/// <param name="Backup">As <see cref="SingleBackup.Name"/>. Null means all, which needs a daemon.</param>
public sealed record DeleteJob(BackupOrigin Origin, VmIdentity Vm, string? Backup)
{
    /// <inheritdoc cref="Backups.BackupJob.IsCopied"/>
    public bool IsCopied { get; init; }

    /// <exception cref="ProblemException">Some or all backups are still there. All that stay are as intact as before.</exception>
    public DeletedBackups Run(TransferContext context)
    {
        using var place = new BackupPlace(context, Origin);
        if (place.IsRemote || !Directory.Exists(place.Path))
        {
            throw ProblemException.Invalid($"{place.Name} is no directory of backups", Remedy.Run("kctl help backup delete"));
        }

        string folder = place.DirectoryOf(place.Find(Vm));
        var list = Remedy.Run($"kctl backup list {Vm.Name} {place.Source}");
        try
        {
            using var chain = new BackupChain(context, Path.GetDirectoryName(folder)!, Path.GetFileName(folder));
            return Backup is null ? DeleteAll(context, chain, list) : DeleteOne(chain, Backup, list);
        }
        catch (InvalidDataException e)
        {
            throw new ProblemException(new Problem(
                ErrorCode.FailedPrecondition,
                $"backup {Backup} of VM '{Vm.Name}' stays, because {e.Message}",
                ["make a new backup first, or delete the damaged ones, beginning with the latest"],
                list));
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            string message = $"the backups of VM '{Vm.Name}' cannot be deleted now: {e.Message}";
            throw new ProblemException(new Problem(ErrorCode.Unavailable, message, ["the command can be repeated"], list));
        }
    }

    private DeletedBackups DeleteOne(BackupChain chain, string name, Remedy list)
    {
        string backup = chain.Find(name)
            ?? throw new ProblemException(new Problem(ErrorCode.NotFound, $"VM '{Vm.Name}' has no backup {name}", [], list));
        long before = chain.Bytes;
        string? obstacle = chain.Delete(backup, IsCopied);
        return new DeletedBackups(Vm.Name, [name], Math.Max(0, before - chain.Bytes))
        {
            Latest = chain.All.IsEmpty ? null : BackupFolder.MadeAt(chain.All.Values.Last()),
            Warnings = obstacle is null ? [] : [$"the space of the backup is not free yet, so repeat the command later: {obstacle}"],
        };
    }

    private DeletedBackups DeleteAll(TransferContext context, BackupChain chain, Remedy list)
    {
        // The folder of a renamed VM has the old name until its next backup.
        BackupRecord? owner = BackupDirectory.OwnerOf(chain.Folder, "");
        VmSummary? present = VmRestore.Occupant(context.Client.ListVms().Value, new VmIdentity(Vm.Name, owner?.Instance));
        string? obstacle = present is not null ? $"VM '{present.Name}' exists"
            : owner?.Cluster is { } cluster && cluster != context.Client.GetStatus().Value.ClusterId
                ? $"VM '{Vm.Name}' belongs to another cluster ({cluster}) and may exist there"
            : null;
        if (obstacle is not null)
        {
            throw new ProblemException(new Problem(
                ErrorCode.FailedPrecondition, $"{obstacle}, so its backups can only be deleted singly", [], list));
        }

        var deleted = new DeletedBackups(Vm.Name, [.. chain.All.Keys.Select(BackupFolder.NameOf)], chain.Bytes);
        chain.DeleteAll();
        return deleted;
    }
}

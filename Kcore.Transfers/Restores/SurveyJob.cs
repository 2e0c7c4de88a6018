using System.Collections.Immutable;
using Kcore.Client;
using Kcore.Transfers.Store;

namespace Kcore.Transfers.Restores;

/// <summary>Says which VMs have backups in a directory. It reads no disk.</summary>
public sealed record SurveyJob(string Directory)
{
    /// <summary>Whether a directory that a backup would accept gets its mark and its id.</summary>
    public bool Marks { get; init; }

    /// <exception cref="ProblemException">The directory does not exist, or cannot be read.</exception>
    public Survey Run(TransferContext context)
    {
        using var place = new BackupPlace(context, new BackupOrigin(Directory));

        // A merge may remove a file during the first attempt. The survey takes no lock, because that would put merges off.
        SurveyedVm? Read(string folder) => TryVmOf(context, place.Path, folder) ?? TryVmOf(context, place.Path, folder);
        return place.Readable(() => new Survey(IdOf(place.Path), [.. BackupDirectory.Names(place.Path).Select(Read).OfType<SurveyedVm>()])
        {
            FreeBytes = new DriveInfo(place.Path).AvailableFreeSpace,
        });
    }

    private static SurveyedVm? TryVmOf(TransferContext context, string directory, string folder)
    {
        try
        {
            return VmOf(context, directory, folder);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // Only the backups of this VM are unreachable.
            return null;
        }
    }

    private static SurveyedVm? VmOf(TransferContext context, string directory, string folder)
    {
        context.Report.Activity($"reading the backups of VM '{folder}'");
        return BackupFolder.All(directory, folder).Values.ToArray() is not [.., var last] backups ? null : new SurveyedVm(
            new VmIdentity(folder, BackupDirectory.OwnerOf(directory, folder)?.Instance),
            BackupFolder.MadeAt(last),
            backups.Length,
            BackupFolder.DisksOf(last).Where(File.Exists).Sum(disk => new FileInfo(disk).Length),
            new DirectoryInfo(Path.Combine(directory, folder)).EnumerateFiles("*.qcow2", SearchOption.AllDirectories).Sum(d => d.Length));
    }

    private string? IdOf(string directory)
    {
        try
        {
            return Marks ? DirectoryId.Give(BackupDirectory.Open(directory, isNew: false)) : DirectoryId.Of(directory);
        }
        catch (Exception e) when (e is ProblemException or IOException or UnauthorizedAccessException)
        {
            // The backups in a directory that takes no new ones can still be restored.
            return null;
        }
    }
}

/// <param name="Directory">The id of the directory. Null if it has none.</param>
public sealed record Survey(string? Directory, ImmutableArray<SurveyedVm> Vms)
{
    /// <summary>Null if the directory could not be read.</summary>
    public long? FreeBytes { get; init; }
}

/// <param name="Vm">Has the name of the folder.</param>
/// <param name="Bytes">Size of the latest backup.</param>
public sealed record SurveyedVm(VmIdentity Vm, DateTimeOffset Latest, int Backups, long Bytes, long TotalBytes);

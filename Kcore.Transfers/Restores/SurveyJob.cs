using System.Collections.Immutable;
using Kcore.Client;
using Kcore.Transfers.Store;

namespace Kcore.Transfers.Restores;

/// <summary>Says which VMs have backups in a directory. It reads no disk.</summary>
public sealed record SurveyJob(string Directory)
{
    /// <exception cref="ProblemException">The directory does not exist, or cannot be read.</exception>
    public ImmutableArray<SurveyedVm> Run(TransferContext context)
    {
        using var place = new BackupPlace(context, new BackupOrigin(Directory));
        return place.Readable(() => BackupDirectory.Folders(place.Path).Select(folder =>
        {
            ImmutableArray<string> backups = place.Of(folder);
            context.Report.Activity($"reading the backups of VM '{folder}'");
            return new SurveyedVm(
                new VmIdentity(folder, BackupDirectory.OwnerOf(place.Path, folder)?.Instance),
                BackupFolder.MadeAt(backups[^1]),
                backups.Length,
                BackupFolder.DisksOf(backups[^1]).Where(File.Exists).Sum(disk => new FileInfo(disk).Length),
                new DirectoryInfo(place.DirectoryOf(folder)).EnumerateFiles("*.qcow2", SearchOption.AllDirectories).Sum(disk => disk.Length));
        }).ToImmutableArray());
    }
}

/// <param name="Vm">Has the name of the folder.</param>
/// <param name="Bytes">Size of the latest backup.</param>
public sealed record SurveyedVm(VmIdentity Vm, DateTimeOffset Latest, int Backups, long Bytes, long TotalBytes);

using Kcore.Client;
using Kcore.Contracts;
using Kcore.Transfers.Offsite;
using Kcore.Transfers.Shares;
using Kcore.Transfers.Store;

namespace Kcore.Transfers.Backups;

/// <summary>Tests whether this host can write backups to a directory. A directory that passes gets the mark of <see cref="BackupDirectory.Open"/>.</summary>
public sealed record DirectoryTestJob(string To)
{
    /// <inheritdoc cref="TestBackupDirectoryRequest.Create"/>
    public bool Creates { get; init; }

    /// <inheritdoc cref="TestBackupDirectoryRequest.AllowSystemDisk"/>
    public bool AllowsSystemDisk { get; init; }

    /// <inheritdoc cref="TestBackupDirectoryRequest.SharePassword"/>
    public string? SharePassword { get; init; }

    /// <summary>Is opened or created if the directory is ready.</summary>
    public ResticRepository? Repository { get; init; }

    /// <exception cref="ProblemException">The directory cannot be written, or the repository cannot be used.</exception>
    public BackupDirectoryTest Run(TransferContext context)
    {
        context = context.WithPassword(To, SharePassword);
        if (SharePassword is not null)
        {
            ShareMount.TestPassword(context, ShareAddress.Parse(To)!);
        }

        BackupDirectoryTest result = Test(ShareMount.PathOf(context, To));
        if (result.State == BackupDirectoryStates.Ready)
        {
            Repository?.Prepare(context);
        }

        return result;
    }

    private BackupDirectoryTest Test(string directory)
    {
        try
        {
            (string Reason, bool IsStrong, string? Unmounted)? doubt = BackupDirectory.DoubtAbout(directory);
            string? reason = doubt is null ? null : $"{directory} {doubt.Value.Reason}";

            // A mark below the mount point would let later backups fill the system disk whenever the share is missing.
            if (doubt?.Unmounted is { } share)
            {
                return new BackupDirectoryTest(BackupDirectoryStates.NotMounted)
                { Reason = reason, Next = Remedy.Run($"mount {ShellWord.Of(share)}").Command };
            }

            if (!Creates && !Path.Exists(directory))
            {
                return new BackupDirectoryTest(BackupDirectoryStates.Missing) { Reason = $"{directory} does not exist" };
            }

            Directory.CreateDirectory(directory);
            if (doubt?.IsStrong == true && !AllowsSystemDisk)
            {
                return new BackupDirectoryTest(BackupDirectoryStates.SystemDisk) { Reason = reason };
            }

            // A directory that has its mark already may be read-only now.
            BackupDirectory.Open(directory, AllowsSystemDisk);
            File.Create(Path.Combine(directory, $".test-{Path.GetRandomFileName()}"), 1, FileOptions.DeleteOnClose).Dispose();
            return new BackupDirectoryTest(BackupDirectoryStates.Ready) { Reason = reason, FreeBytes = new DriveInfo(directory).AvailableFreeSpace };
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw BackupDirectory.Unwritable(directory, e);
        }
    }
}

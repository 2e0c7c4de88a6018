using System.Collections.Immutable;

namespace Kcore.Daemon.Platform;

/// <summary>A block device at one moment.</summary>
/// <param name="Name">As in the messages of the kernel, such as <c>sda1</c>.</param>
/// <param name="Progress">Increases only if the device completes requests.</param>
internal sealed record DriveReading(string Name, long Progress);

/// <summary>The drives below the directories of a host. No call blocks its thread, even if a drive hangs.</summary>
internal interface IDrives
{
    /// <summary>Writes and flushes one block of a <see cref="ProbeFile"/>. The task does not end while the drive hangs.</summary>
    /// <returns>The error of the drive. Null if it works or is only full, and if the directory does not exist.</returns>
    Task<string?> ProbeAsync(string directory);

    /// <returns>The device that the last probe has used. Null without a single one, as with ZFS, btrfs and NFS.</returns>
    DriveReading? Read(string directory);

    /// <summary>Runs work on the files of a directory. The task does not end while the drive hangs.</summary>
    Task RunAsync(string directory, Action work);

    /// <summary>Returns the name and the address of the server of a network file system. Empty for other file systems.</summary>
    /// <param name="fileSystem">As from <see cref="IFileSystem.FileSystemOf"/>.</param>
    ImmutableArray<string> ServerOf(ulong fileSystem);
}

using System.Collections.Immutable;

namespace Kcore.Contracts;

/// <summary>A file in a backup. Its name comes from the guest, and may have any character except the slash.</summary>
/// <param name="Name">As in a path: <c>\xfc</c> stands for a byte that is no part of UTF-8, and <c>\x5c</c> for a backslash.</param>
/// <param name="Kind"><c>file</c>, <c>directory</c>, <c>link</c> or <c>other</c>.</param>
/// <param name="ChangedAt">Null if the guest has stored an impossible time.</param>
public sealed record GuestFile(string Name, string Kind, long Bytes, DateTimeOffset? ChangedAt = null)
{
    public const string Regular = "file", Directory = "directory", Link = "link", Other = "other";
}

/// <summary>What a backup has at a path of its guest.</summary>
/// <param name="Path">Absolute, and with slashes also for Windows.</param>
/// <param name="Entry">The file or the directory itself. A link is followed.</param>
/// <param name="Files">The content of a directory, sorted by name.</param>
/// <param name="OmittedFiles">The number of further files in a directory that is too large for the list.</param>
/// <param name="FileSystems">All file systems in the backup.</param>
public sealed record GuestFileList(
    string Path, GuestFile Entry, ImmutableArray<GuestFile> Files, int OmittedFiles, ImmutableArray<GuestFileSystem> FileSystems)
{
    /// <summary>The directories below the path whose files a download lacks. Null from a node of 0.4.0.</summary>
    public ImmutableArray<UnmountedDirectory>? Unmounted { get; init; }
}

/// <summary>A directory at which the guest mounts something that the backup lacks or cannot mount, such as a share.</summary>
/// <param name="Source">As in the guest's <c>/etc/fstab</c>.</param>
public sealed record UnmountedDirectory(string Path, string Source);

/// <param name="Device">Its name for <c>--filesystem</c>, such as <c>/dev/sdb1</c>. The boot disk is <c>/dev/sda</c>.</param>
/// <param name="Type">Such as <c>ext4</c>.</param>
public sealed record GuestFileSystem(string Device, string Type);

using Kcore.Contracts;
using Kcore.Ctl.Commands;

namespace Kcore.Ctl.Backups;

/// <summary>The content of a disk, which can be written to an empty disk of a node.</summary>
internal interface IDiskContent
{
    /// <summary>The size of the disk in bytes.</summary>
    long Size { get; }

    /// <summary>Returns how many bytes are not holes.</summary>
    long DataBytes();

    /// <summary>Writes and flushes the content.</summary>
    /// <param name="what">The disk, for the progress.</param>
    /// <param name="pace">Null is no limit.</param>
    /// <exception cref="InvalidDataException">The content is damaged, or the node reports an error.</exception>
    void CopyTo(Session session, string what, NbdClient empty, SendingPace? pace = null);
}

/// <summary>A disk that an NBD server has.</summary>
internal sealed class ServedContent(NbdClient disk) : IDiskContent
{
    public long Size => disk.Size;

    public long DataBytes() => disk.Parts(0, disk.Size).Where(p => !p.IsZero).Sum(p => p.Length);

    public void CopyTo(Session session, string what, NbdClient empty, SendingPace? pace = null) => DiskDifference.Copy(session, what, disk, empty);
}

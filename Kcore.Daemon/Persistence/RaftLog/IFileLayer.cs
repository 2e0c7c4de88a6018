namespace Kcore.Daemon.Persistence.RaftLog;

/// <summary>
/// The file operations of one directory that the store needs. Their order decides what survives a power cut. Names are plain file names. Nothing is
/// durable before it is synced: <see cref="IStoreFile.Sync"/> syncs contents, and <see cref="SyncDirectory"/> syncs created, renamed and deleted
/// names. Every member throws <see cref="IOException"/> if the disk fails, and <see cref="DiskFullException"/> if it is full.
/// </summary>
public interface IFileLayer
{
    /// <summary>Returns the names of all files, in ordinal order.</summary>
    IReadOnlyList<string> List();

    /// <summary>Creates an empty file and opens it for reading and writing. Replaces an existing file with this name.</summary>
    IStoreFile Create(string name);

    /// <summary>Opens an existing file for reading and writing.</summary>
    /// <exception cref="FileNotFoundException">The file does not exist.</exception>
    IStoreFile Open(string name);

    /// <summary>Renames a file atomically. Replaces an existing file with the name <paramref name="to"/>.</summary>
    void Rename(string from, string to);

    /// <summary>Deletes a file. Does nothing if it does not exist.</summary>
    void Delete(string name);

    /// <summary>Makes created, renamed and deleted names durable.</summary>
    void SyncDirectory();

    /// <summary>Locks the directory against other processes until the result is disposed or this process ends.</summary>
    /// <exception cref="StoreBusyException">Another process holds the lock.</exception>
    IDisposable Lock();
}

/// <summary>One open file of an <see cref="IFileLayer"/>.</summary>
public interface IStoreFile : IDisposable
{
    /// <summary>Length in bytes.</summary>
    long Length { get; }

    /// <summary>
    /// Reads into <paramref name="target"/> and returns the number of bytes. It is smaller than the length of <paramref name="target"/> only at the
    /// end of the file.
    /// </summary>
    int Read(long offset, Span<byte> target);

    /// <summary>Writes all of <paramref name="data"/> and extends the file if necessary.</summary>
    void Write(long offset, ReadOnlySpan<byte> data);

    /// <summary>Extends the file with zeros to <paramref name="length"/> bytes, so that later writes change no metadata.</summary>
    void Preallocate(long length);

    /// <summary>
    /// Extends the file to <paramref name="length"/> bytes and reserves the space. This is cheaper than <see cref="Preallocate"/>, but later writes change
    /// metadata.
    /// </summary>
    void Reserve(long length) => Preallocate(length);

    /// <summary>
    /// Makes the contents durable. Do not retry after a failure, because the kernel may have dropped the written pages (ATC'20, Rebello et al.).
    /// </summary>
    void Sync();

    /// <summary>Like <see cref="Sync"/>, but for writes that did not extend the file. It skips metadata that reading does not need.</summary>
    void SyncData();
}

namespace Kcore.Transfers;

/// <summary>
/// The single operations in a folder of backups. On a share, each can fail, and can take effect although it reports a failure.
/// Tests replace them.
/// </summary>
internal interface IFileOperations
{
    /// <summary>Creates an empty file that does not exist.</summary>
    void Create(string path);

    /// <summary>Makes a file empty, and flushes it.</summary>
    void Truncate(string path);

    /// <summary>Renames a file or a directory. Fails if the new name exists.</summary>
    void Rename(string path, string newPath);

    /// <summary>Deletes a file. A missing one is no failure.</summary>
    void Delete(string path);

    /// <summary>Deletes an empty directory.</summary>
    void DeleteDirectory(string path);

    /// <summary>Returns whether a path is on NFS 3, whose server never notices that a client has died.</summary>
    bool IsOnNfs3(string path);

    bool IsOnSmb(string path);
}

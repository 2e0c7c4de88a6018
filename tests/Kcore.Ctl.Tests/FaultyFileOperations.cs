using Kcore.Transfers;
using Kcore.Transfers.Store;

namespace Kcore.Ctl.Tests;

/// <summary>Real file operations, each of which a test can fail, delay or replace.</summary>
internal sealed class FaultyFileOperations : IFileOperations
{
    private readonly LinuxFileOperations _real = new();

    /// <summary>Receives each operation, and the action that performs it.</summary>
    public Action<FileOperation, Action> Intercept { get; init; } = (_, perform) => perform();

    public bool IsNfs3 { get; init; }

    public bool IsSmb { get; init; }

    public void Create(string path) => Intercept(new(nameof(Create), path), () => _real.Create(path));

    public void Truncate(string path) => Intercept(new(nameof(Truncate), path), () => _real.Truncate(path));

    public void Rename(string path, string newPath)
    {
        // On SMB, this could delete the other file.
        Assert.False(Path.Exists(path) && Path.Exists(newPath), $"{path} is renamed over {newPath}");
        Intercept(new(nameof(Rename), path), () => _real.Rename(path, newPath));
    }

    public void Delete(string path) => Intercept(new(nameof(Delete), path), () => _real.Delete(path));

    public void DeleteDirectory(string path) => Intercept(new(nameof(DeleteDirectory), path), () => _real.DeleteDirectory(path));

    public bool IsOnNfs3(string path) => IsNfs3;

    public bool IsOnSmb(string path) => IsSmb;
}

/// <param name="Verb">The name of the method of <see cref="IFileOperations"/>.</param>
internal sealed record FileOperation(string Verb, string Path)
{
    public bool IsOfLock => Path.EndsWith(LockEntry.Ending, StringComparison.Ordinal);

    public bool IsRenewal => IsOfLock && Verb == nameof(IFileOperations.Rename);
}

using Kcore.Daemon.Persistence;

namespace Kcore.Daemon.Tests.Persistence;

/// <summary>A state database in a temporary directory, which is deleted after the test.</summary>
internal sealed class TestDatabase : IDisposable
{
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("kcore-db-");

    public TestDatabase() => Database = StateDatabase.Open(File);

    public string File => Path.Combine(_directory.FullName, "state.db");

    public StateDatabase Database { get; private set; }

    /// <summary>Opens the database again, like a restarted daemon.</summary>
    public StateDatabase Reopen()
    {
        Database.Dispose();
        return Database = StateDatabase.Open(File);
    }

    public void Dispose()
    {
        Database.Dispose();
        _directory.Delete(recursive: true);
    }
}

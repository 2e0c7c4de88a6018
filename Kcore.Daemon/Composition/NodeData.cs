using Kcore.Contracts;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Cluster.Trust;
using Kcore.Daemon.Hosting;
using Kcore.Daemon.Persistence;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Composition;

/// <summary>The data that a node loads from its disk when it starts: its identity, its keys and its database. The first start creates them.</summary>
/// <param name="Database">The database <c>state.db</c>.</param>
/// <param name="Meta">Single values in that database, such as the node's id.</param>
/// <param name="Identity">The node's identity.</param>
/// <param name="Keys">The cluster keys.</param>
/// <param name="KeyWasMade">This start created the cluster key. No other node can have it yet, so there is no cluster to join.</param>
internal sealed record NodeData(StateDatabase Database, MetaStore Meta, NodeIdentity Identity, RingContent Keys, bool KeyWasMade) : IDisposable
{
    private const UnixFileMode OwnerOnly = UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute;

    /// <exception cref="ConfigurationException">
    /// The data directory or the key cannot be created, or another daemon is running on this host.
    /// </exception>
    /// <exception cref="StorageException">The existing data cannot be used.</exception>
    public static NodeData Open(DaemonOptions options, ILogger logger)
    {
        string data = options.Node.DataDir;
        ApiSocket.Prepare(options.Node.Socket);
        CheckSeeds(options.Cluster);
        MakeDirectory(data);
        var database = StateDatabase.Open(Path.Combine(data, "state.db"));
        try
        {
            File.SetUnixFileMode(Path.Combine(data, "state.db"), UnixFileMode.UserRead | UnixFileMode.UserWrite);
            var meta = new MetaStore(database);
            NodeIdentity.WipeIfAsked(meta, key => DeleteFiles(Path.Combine(data, "raft"), key ? options.Cluster.KeyFile : null));
            NodeIdentity identity = NodeIdentity.Load(meta, logger);
            RingContent? found = ClusterKeyFile.Read(options.Cluster.KeyFile);
            return new NodeData(database, meta, identity, found ?? MakeKey(options.Cluster.KeyFile, logger), found is null);
        }
        catch
        {
            database.Dispose();
            throw;
        }
    }

    public void Dispose() => Database.Dispose();

    private static void CheckSeeds(ClusterOptions options)
    {
        try
        {
            Seeds.Parse(options.Join, options.GossipPort);
        }
        catch (FormatException e)
        {
            throw new ConfigurationException($"cluster.join: {e.Message}");
        }
    }

    private static void MakeDirectory(string path)
    {
        try
        {
            Directory.CreateDirectory(path, OwnerOnly);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new ConfigurationException($"the data directory {path} cannot be created: {e.Message}");
        }
    }

    /// <summary>
    /// Deletes the files that a reset removes in addition to the database. The record of the host's original settings is kept, because a purge needs
    /// it.
    /// </summary>
    private static void DeleteFiles(string log, string? key)
    {
        try
        {
            if (Directory.Exists(log))
            {
                foreach (string file in Directory.EnumerateFiles(log, "*", SearchOption.AllDirectories))
                {
                    File.Delete(file);
                }
            }

            if (key is not null)
            {
                File.Delete(key);
            }
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new StorageException($"the reset could not delete all files: {e.Message}", e);
        }
    }

    private static RingContent MakeKey(string path, ILogger logger)
    {
        try
        {
            Directory.CreateDirectory(Path.GetDirectoryName(Path.GetFullPath(path))!);
            RingContent keys = ClusterKeyFile.Create(path);
            NodeLog.KeyMade(logger, path);
            return keys;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new ConfigurationException($"there is no cluster key and {path} cannot be written: {e.Message}");
        }
    }
}

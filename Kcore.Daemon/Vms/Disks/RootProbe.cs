using System.Globalization;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Vms.Files;
using Kcore.Gossip;

namespace Kcore.Daemon.Vms.Disks;

/// <summary>Returns the names of the detached disks that another node finds in its roots.</summary>
/// <exception cref="RefusedException">The node does not answer in time.</exception>
internal delegate Task<string[]> KeptDiskQuery(NodeId node, CancellationToken token);

/// <summary>
/// Finds the roots that a node without <see cref="Feature.RootMarks"/> uses too. Such a node cannot look for a file, but it lists its
/// detached disks. So the probe puts an empty one with a random name into each root, and looks for it in that list.
/// </summary>
internal static class RootProbe
{
    /// <summary>Begins the name of a probe. Names of VMs, and therefore those of their disks, have no dots.</summary>
    public const string Prefix = ".probe-";

    /// <returns>For each root that could be probed, whether the node uses it.</returns>
    /// <exception cref="RefusedException">The node does not answer, or a share cannot be written.</exception>
    public static async Task<Dictionary<string, bool>> RunAsync(
        IEnumerable<string> roots, NodeId peer, KeptDiskQuery query, CancellationToken token)
    {
        Dictionary<string, string> files = new(StringComparer.Ordinal);
        try
        {
            foreach (string root in roots.Where(Host.Files.DirectoryExists))
            {
                string name = string.Create(CultureInfo.InvariantCulture, $"{Prefix}{Uid.NewRandom():x32}{DiskStore.Extension}");
                string file = Path.Combine(VmDirectories.KeptIn(root), name);
                if (TryCreate(root, file))
                {
                    files[root] = file;
                }
            }

            string[] listed = await query(peer, token);
            return files.ToDictionary(
                file => file.Key,
                file => listed.Contains(Path.GetFileNameWithoutExtension(file.Value), StringComparer.Ordinal),
                StringComparer.Ordinal);
        }
        finally
        {
            foreach (string file in files.Values)
            {
                OwnFiles.Delete(file);
            }
        }
    }

    /// <returns>False for a local drive that cannot be written, because its VMs must still be able to leave it.</returns>
    private static bool TryCreate(string root, string file)
    {
        try
        {
            Host.Files.CreateDirectory(VmDirectories.KeptIn(root), KeptDisks.Owner);
            Host.Files.Open(file, OpenMode.New).Dispose();
            return true;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            if (Host.Current.Drives.ServerOf(Host.Files.FileSystemOf(root)).IsEmpty)
            {
                return false;
            }

            throw Errors.Unavailable(
                $"the share of {root} cannot be written, so it is not known whether another node uses it",
                Remedy.Run($"df {ShellWord.Of(root)}"), e.Message);
        }
    }
}

using System.Collections.Immutable;
using System.Globalization;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Vms.Files;
using Kcore.Gossip;

namespace Kcore.Daemon.Vms.Disks;

/// <summary>
/// States that a node uses a root (<see cref="ISharedRoots"/>). A mark is an empty file, so a full file system still has space for it.
/// </summary>
/// <param name="Epoch">The <see cref="Member.Epoch"/> of the node, which counts the starts of its daemon.</param>
internal sealed record RootMark(NodeId Node, uint Epoch)
{
    private const string Prefix = ".kcore-node-";

    public string FileName => string.Create(CultureInfo.InvariantCulture, $"{Prefix}{Node}-{Epoch}");

    /// <returns>Null if the file is no mark.</returns>
    public static RootMark? Parse(string fileName)
    {
        string[] parts = fileName.StartsWith(Prefix, StringComparison.Ordinal) ? fileName[Prefix.Length..].Split('-') : [];
        if (parts.Length != 2)
        {
            return null;
        }

        bool hasNode = NodeId.TryParse(parts[0], out NodeId node);
        bool hasEpoch = uint.TryParse(parts[1], NumberStyles.None, CultureInfo.InvariantCulture, out uint epoch);
        var mark = new RootMark(node, epoch);
        return hasNode && hasEpoch && mark.FileName == fileName ? mark : null;
    }

    public static ImmutableArray<RootMark> In(string root) =>
        [.. Host.Files.FilesIn(root).Select(file => Parse(Path.GetFileName(file))).OfType<RootMark>()];

    public static void Delete(string root, Func<RootMark, bool> isMeant)
    {
        foreach (RootMark mark in In(root).Where(isMeant))
        {
            OwnFiles.Delete(Path.Combine(root, mark.FileName));
        }
    }

    /// <summary>Idempotent, and writes nothing if the mark exists.</summary>
    public void Write(string root)
    {
        string path = Path.Combine(root, FileName);
        if (!Host.Files.Exists(path))
        {
            Host.Files.Open(path, OpenMode.Create).Dispose();
        }
    }

    /// <summary>Whether the mark is from an earlier start. It then proves nothing, because a cloned host has a copy of it.</summary>
    public bool IsStale(CatalogSnapshot now) => Epoch < now.MemberOf(Node)?.Epoch;

    /// <summary>Whether the node still uses the root. A dead node counts until it is removed, because its VMs may still run.</summary>
    public bool Counts(CatalogSnapshot now)
    {
        Member? member = now.MemberOf(Node);
        bool isKnown = member is not null || now.View.Nodes.ContainsKey(Node);
        bool isGone = member?.Status == MemberStatus.Left || now.View.Removals.ContainsKey(Node);
        return isKnown && !isGone && !IsStale(now);
    }
}

using Kcore.Daemon.Catalog;
using Kcore.Gossip;

namespace Kcore.Daemon.Vms.Files;

/// <summary>
/// Knows which roots other nodes use too, as on a NAS. A root is the directory of a storage, or <see cref="VmDirectories.Data"/> for the
/// storage null. Each call reads the root again, because a share can be mounted at any time. So ask only about a root that you need.
/// </summary>
internal interface ISharedRoots
{
    /// <summary>Whether the files under the name of a VM may belong to another node. This node must then leave them as they are.</summary>
    bool IsForeign(string vm, string? storage);

    /// <summary>Call this before a root gets a file of this node, so that other nodes leave the file alone.</summary>
    /// <exception cref="RefusedException">FailedPrecondition: the root cannot be read.</exception>
    void Mark(string? storage);

    /// <summary>Call this before a root receives disks, or loses one that has no VM.</summary>
    /// <exception cref="RefusedException">FailedPrecondition: another node uses the root.</exception>
    void CheckOwn(string? storage);

    /// <summary>Call this before a node is asked to receive disks from these roots.</summary>
    /// <exception cref="RefusedException">FailedPrecondition: that node uses one of the roots, or a root cannot be read.</exception>
    void CheckApart(NodeId peer, IEnumerable<string?> storages);
}

/// <summary>For programs that know no cluster, such as the commands of the units.</summary>
internal sealed class NoSharedRoots : ISharedRoots
{
    public static NoSharedRoots Instance { get; } = new();

    public bool IsForeign(string vm, string? storage) => false;

    public void Mark(string? storage)
    {
    }

    public void CheckOwn(string? storage)
    {
    }

    public void CheckApart(NodeId peer, IEnumerable<string?> storages)
    {
    }
}

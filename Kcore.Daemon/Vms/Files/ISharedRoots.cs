using Kcore.Daemon.Catalog;
using Kcore.Daemon.Vms.Records;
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
    /// <exception cref="RefusedException">That node uses one of the roots, or as for <see cref="ProbeAsync"/>.</exception>
    Task CheckApartAsync(NodeId peer, IEnumerable<string?> storages, CancellationToken token);

    /// <summary>Call this before a node gets an answer after which it may remove its replica of a VM.</summary>
    /// <exception cref="RefusedException">FailedPrecondition: an older node would take the disks of the VM for its replica.</exception>
    void ClaimDisks(VmRecord vm);

    /// <summary>Finds out which roots an older node uses, so that the other methods know it. Does nothing for a current node.</summary>
    /// <exception cref="RefusedException">Unavailable: the node does not answer, or a share cannot be written.</exception>
    Task ProbeAsync(NodeId peer, CancellationToken token);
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

    public Task CheckApartAsync(NodeId peer, IEnumerable<string?> storages, CancellationToken token) => Task.CompletedTask;

    public void ClaimDisks(VmRecord vm)
    {
    }

    public Task ProbeAsync(NodeId peer, CancellationToken token) => Task.CompletedTask;
}

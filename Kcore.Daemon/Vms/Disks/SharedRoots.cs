using System.Collections.Concurrent;
using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Findings;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Records;
using Kcore.Gossip;

namespace Kcore.Daemon.Vms.Disks;

/// <summary>
/// Recognises a shared root by the <see cref="RootMark"/> of another node. Each node writes its mark before it reads those of others. So
/// of two nodes that begin at the same time, at least one finds the other.
/// </summary>
internal sealed class SharedRoots(LocalNode self, ICatalog catalog, VmTable table, VmDirectories directories) : ISharedRoots, IFindingSource
{
    private readonly DiskStore _store = new(directories);

    /// <summary>The marks that each root had when it was last read. Findings use them, so that a report never waits for a share.</summary>
    private readonly ConcurrentDictionary<string, ImmutableArray<RootMark>> _lastMarks = new(StringComparer.Ordinal);

    public IEnumerable<Finding> Findings =>
        from storage in _store.Storages
        let root = _store.RootOf(storage)
        let others = OthersAmong(_lastMarks.GetValueOrDefault(root, []))
        where others.Length > 0
        select FindingKinds.DirectoryShared.For(
            storage,
            $"{Cause(storage, others)}, so it takes no migrations or replicas",
            Remedy.Run($"df {ShellWord.Of(root)}"))
            .WithAdvice(Advice(storage, others))
            .WithNodes(others.Select(catalog.Current.Current.NameOf));

    /// <summary>Marks a root, and returns the other nodes that use it.</summary>
    public NodeId[] Inspect(string? storage)
    {
        string root = _store.RootOf(storage);
        CatalogSnapshot now = catalog.Current.Current;
        Member? own = now.Gossip.Members.Find(self.Id);
        try
        {
            if (own is not null && Host.Files.DirectoryExists(root))
            {
                new RootMark(self.Id, own.Epoch).Write(root);

                // A stale mark would count again if its node died and all daemons restarted, because gossip then forgets its epoch.
                RootMark.Delete(root, mark => mark.IsStale(now));
            }
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // VMs must be able to leave a drive that is read-only. The marks of other nodes can still be read.
        }

        return OthersIn(root);
    }

    public bool IsForeign(string vm, string? storage)
    {
        if (!_store.Storages.Contains(storage) || OthersIn(_store.RootOf(storage)).Length == 0)
        {
            return false;
        }

        VmRecord? record = table.Current.Current.Find(vm);
        if (record is null || !IsOwner(record))
        {
            return true;
        }

        // Two nodes can have different VMs of one name.
        DiskLabel? label = DiskLabel.Read(_store.LabelOf(record with { Name = vm }, storage));
        return label is not null && !label.IsOf(record.Id);
    }

    public void Mark(string? storage) => InspectOrRefuse(storage);

    public void CheckOwn(string? storage)
    {
        NodeId[] others = InspectOrRefuse(storage);
        if (others.Length > 0)
        {
            throw Refusal(storage, others);
        }
    }

    public void CheckApart(NodeId peer, IEnumerable<string?> storages)
    {
        foreach (string? storage in storages.Intersect(_store.Storages, StringComparer.Ordinal))
        {
            if (InspectOrRefuse(storage).Contains(peer))
            {
                throw Refusal(storage, [peer]);
            }
        }
    }

    private NodeId[] InspectOrRefuse(string? storage)
    {
        try
        {
            return Inspect(storage);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            string root = _store.RootOf(storage);
            throw Errors.Precondition($"node {self.Name} cannot read {root}: {e.Message}", Remedy.Run($"df {ShellWord.Of(root)}"));
        }
    }

    private NodeId[] OthersIn(string root)
    {
        ImmutableArray<RootMark> marks = RootMark.In(root);
        _lastMarks[root] = marks;
        return OthersAmong(marks);
    }

    private NodeId[] OthersAmong(ImmutableArray<RootMark> marks) =>
        [.. marks.Where(mark => mark.Node != self.Id && mark.Counts(catalog.Current.Current)).Select(mark => mark.Node).Distinct()];

    /// <summary>In a failover, the log names this node before the record does.</summary>
    private bool IsOwner(VmRecord vm) =>
        vm.IsHere || catalog.Current.Current.View.Protections.GetValueOrDefault(vm.Id)?.Owner == self.Id;

    private RefusedException Refusal(string? storage, NodeId[] others) => Errors.Precondition(
        Cause(storage, others),
        Remedy.Run($"df {ShellWord.Of(_store.RootOf(storage))}"),
        "the nodes would take each other's disks for their own",
        Advice(storage, others));

    private string Cause(string? storage, NodeId[] others)
    {
        string[] names = [.. others.Select(catalog.Current.Current.NameOf).Order(StringComparer.Ordinal)];
        string nodes = names.Length == 1 ? $"node {names[0]}" : $"nodes {string.Join(", ", names)}";
        string purpose = storage is null ? "its directory of VMs" : $"its storage '{storage}'";
        return $"node {self.Name} shares {purpose}, {_store.RootOf(storage)}, with {nodes}";
    }

    private string Advice(string? storage, NodeId[] others)
    {
        string setting = storage is null ? "vms.dataDir" : $"storage.{storage}";
        string example = Path.Combine(_store.RootOf(storage), self.Name);
        string separate = $"give each host its own subdirectory, such as {example}, with the setting {setting} in /etc/kcore/kcored.yaml, "
            + "and move its disks there";

        // A mark also stays in a directory that is not shared: after a host was installed again, or after a copy.
        CatalogSnapshot now = catalog.Current.Current;
        string other = now.NameOf(others[0]);
        return now.MemberOf(others[0]) is { IsActive: true }
            ? $"if the directory is only a copy of that of node {other}, restart kcored there; otherwise {separate}"
            : $"if this host was node {other} before it was installed again, remove that node from the cluster; otherwise {separate}";
    }
}

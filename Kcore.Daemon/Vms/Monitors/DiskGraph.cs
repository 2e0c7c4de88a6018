using System.Text.Json;
using System.Text.Json.Nodes;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Vms.Disks;

namespace Kcore.Daemon.Vms.Monitors;

/// <summary>
/// Changes the block nodes below the disks of a running guest. A quorum node passes each write and each flush to two children. QEMU's mirror job would
/// pass on no flush. The filters of a backup (<see cref="DiskPoint"/>) stay directly above the file, where they see its holes.
/// <code>
/// disk0 ──► [filters ──►] file          disk0 ──► both ─┬─► own ──► [filters ──►] file
///                                                       └─► replica (NBD)
/// </code>
/// </summary>
internal sealed class DiskGraph(QmpMonitor guest)
{
    private const string Both = "both";
    private const string Own = "own";
    private const string Replica = "replica";

    /// <summary>The child of <see cref="Own"/> while the quorum is not in use. A quorum refuses a child that another node can write.</summary>
    private const string Vacant = "vacant";

    /// <summary>Returns whether a node was added for a quorum, by its name.</summary>
    public static bool IsOfQuorum(string node) => node.Split('-')[0] is Both or Own or Replica or Vacant;

    /// <summary>Adds the nodes of a quorum, which the disk does not use yet.</summary>
    /// <param name="socket">An NBD server, as for <see cref="QemuMirrors.ConnectAsync"/>.</param>
    public async Task AddQuorumAsync(Disk disk, long bytes, string socket, string export, int reconnectSeconds, CancellationToken token)
    {
        await guest.Mirrors.ConnectAsync(disk.Own(Replica), socket, export, reconnectSeconds, token);
        await AddAsync(new JsonObject { ["driver"] = "null-co", ["node-name"] = disk.Own(Vacant), ["size"] = bytes }, token);
        await AddAsync(Raw(disk.Own(Own), disk.Own(Vacant)), token);
        await AddAsync(
            new JsonObject
            {
                ["driver"] = "quorum",
                ["node-name"] = disk.Own(Both),
                ["discard"] = "unmap",
                ["children"] = new JsonArray(disk.Own(Own), disk.Own(Replica)),

                // With 1, a write to the replica would hide a failed write to the disk of this node.
                ["vote-threshold"] = 2,
                ["read-pattern"] = "fifo",
            },
            token);
    }

    /// <summary>Makes all disks use their quorums, at the same moment.</summary>
    public Task UseQuorumsAsync(IEnumerable<Disk> disks, CancellationToken token) =>
        ChangeAsync(children => disks.SelectMany(d => new[] { (d.Own(Own), ChildOf(d.Node, children)), (d.Node, d.Own(Both)) }), token);

    /// <summary>Returns whether all these disks use their quorums.</summary>
    public async Task<bool> HaveQuorumsAsync(IEnumerable<Disk> disks, CancellationToken token) =>
        await ChildrenAsync(token) is var children && disks.All(d => HasQuorum(d, children));

    /// <summary>Removes the quorums and their nodes. The NBD servers must answer meanwhile. Idempotent.</summary>
    public async Task RemoveQuorumsAsync(IEnumerable<Disk> disks, CancellationToken token)
    {
        string[] nodes = [.. (await guest.Blocks.NodesAsync(token)).Select(n => n.Name).Where(IsOfQuorum)];
        if (nodes.Length == 0)
        {
            return;
        }

        await ChangeAsync(
            children => disks.Where(d => HasQuorum(d, children)).SelectMany(d => new[] { (d.Own(Own), d.Own(Vacant)), (d.Node, children[d.Own(Own)]) }),
            token);
        foreach (string node in nodes.OrderBy(n => Array.IndexOf([Both, Own, Replica, Vacant], n.Split('-')[0])))
        {
            await guest.Blocks.RemoveAsync(node, token);
        }
    }

    /// <summary>Makes disks of the guest keep their data in other nodes, all at the same moment. A quorum stays above these nodes.</summary>
    public Task UseAsync(IEnumerable<(Disk Disk, string Node)> changes, CancellationToken token) =>
        ChangeAsync(children => changes.Select(c => (HolderOf(c.Disk, children), c.Node)), token);

    /// <summary>Returns when all requests that the guest had begun on a disk are complete.</summary>
    public Task DrainAsync(Disk disk, CancellationToken token) =>
        ChangeAsync(children => [(HolderOf(disk, children), ChildOf(HolderOf(disk, children), children))], token);

    private static bool HasQuorum(Disk disk, Dictionary<string, string> children) => children.GetValueOrDefault(disk.Node) == disk.Own(Both);

    private static string HolderOf(Disk disk, Dictionary<string, string> children) => HasQuorum(disk, children) ? disk.Own(Own) : disk.Node;

    private static string ChildOf(string node, Dictionary<string, string> children) =>
        children.GetValueOrDefault(node) ?? throw new IOException($"the guest has no disk {node}");

    private static JsonObject Raw(string node, string child) =>
        new() { ["driver"] = "raw", ["node-name"] = node, ["read-only"] = false, ["discard"] = "unmap", ["file"] = child };

    private Task AddAsync(JsonObject node, CancellationToken token) => guest.ExecuteAsync("blockdev-add", node, token);

    /// <summary>Gives raw nodes other children in one step. QEMU completes the requests in progress first.</summary>
    private async Task ChangeAsync(Func<Dictionary<string, string>, IEnumerable<(string Node, string Child)>> plan, CancellationToken token)
    {
        using Turn turn = await guest.TakeGraphAsync(token);
        JsonNode[] options = [.. plan(await ChildrenAsync(token)).Select(change => Raw(change.Node, change.Child))];
        if (options.Length > 0)
        {
            await guest.ExecuteAsync("blockdev-reopen", new JsonObject { ["options"] = new JsonArray(options) }, token);
        }
    }

    /// <summary>Returns the child of each node that has exactly one with data. The statistics call it the parent.</summary>
    private async Task<Dictionary<string, string>> ChildrenAsync(CancellationToken token) => (
        from node in (await guest.ExecuteAsync("query-blockstats", new JsonObject { ["query-nodes"] = true }, token)).EnumerateArray()
        where node.TryGetProperty("parent", out JsonElement _)
        select KeyValuePair.Create(node.GetProperty("node-name").ToString(), node.GetProperty("parent").GetProperty("node-name").ToString()))
        .ToDictionary(StringComparer.Ordinal);
}

using System.Text.Json.Nodes;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Vms.Replication;
using Kcore.VmSimulation.Machines;

namespace Kcore.VmSimulation.Qemu;

/// <summary>The block nodes, exports and mirrors of a <see cref="SimulatedQemu"/>. An <see cref="IOException"/> is the refusal of a command.</summary>
/// <param name="notify">Sends an event to the monitors.</param>
internal sealed class BlockLayer(SimulatedProcess qemu, Func<string, bool> hasDevice, Action<string> notify)
{
    private readonly List<GraphNode> _nodes = [];
    private readonly List<Mirror> _mirrors = [];
    private readonly List<(string Id, GraphNode Node, NbdExport Export)> _exports = [];
    private readonly SemaphoreSlim _requests = new(1);
    private IListener? _server;

    /// <summary>The disks that the guest can write.</summary>
    public IEnumerable<GraphNode> Disks => _nodes.Where(n => n.Name.StartsWith("disk", StringComparison.Ordinal) && hasDevice(n.Name));

    /// <summary>Whether the daemon has begun to compare a whole disk with its copy.</summary>
    public bool WasCompared { get; private set; }

    /// <summary>Waits for the requests in progress, and keeps further ones back.</summary>
    public Task<Turn> DrainAsync() => Turn.TakeAsync(_requests);

    /// <summary>Returns whether a quorum exists, also one that no disk uses.</summary>
    public bool HasQuorum() => _nodes.Exists(node => node.HasQuorum);

    /// <summary>Performs a request of the guest. A mirror gets only its changes. The caller has drained the disks.</summary>
    public async Task PerformAsync(GraphNode disk, BlockRequest request)
    {
        await disk.PerformAsync(request, qemu);
        if (request.IsChange && _mirrors.Find(m => m.Disk == disk && m.IsActive) is { } mirror)
        {
            await SendAsync(mirror, request);
        }
    }

    /// <summary>Flushes all disks and NBD clients, as QEMU does when its guest stops. The caller has drained the disks.</summary>
    /// <returns>False if any flush has failed (bdrv_flush_all in block/io.c).</returns>
    public async Task<bool> TryFlushAsync()
    {
        bool areFlushed = true;
        foreach (GraphNode node in Disks.Concat(_nodes.Where(n => n.Target is not null)).ToArray())
        {
            areFlushed &= await TryAsync(node, BlockRequest.Flush);
        }

        return areFlushed;
    }

    public GraphNode Add(JsonNode options, NbdTarget? target = null)
    {
        string path = (string?)options["filename"] ?? "", name = (string?)options["node-name"] ?? "#" + path;
        Refuse(_nodes.Exists(n => n.Name == name), $"Duplicate nodes with node-name='{name}'");
        var node = new GraphNode(name, (string)options["driver"]!)
        {
            Path = path,
            Target = target,
            OwnFile = path.Length == 0 ? null : qemu.Files.Get(path),
            Child = (options["file"] ?? options["image"] ?? options["children"]?[0]) switch
            {
                null => null,
                JsonObject file => Add(file),
                var child => Find(child),
            },
            Second = options["children"]?[1] is { } second ? Find(second) : null,
        };
        node.Bytes = target?.Bytes ?? (long?)options["size"] ?? node.Chain.Last().OwnFile?.Content.Length ?? node.Child!.Bytes;
        Refuse(node.Second is not null && node.Second.Bytes != node.Child!.Bytes, "Could not refresh total sector count: Input/output error");
        _nodes.Add(node);
        return node;
    }

    /// <returns>Null if the command is no query of this layer.</returns>
    public object? Query(string command, JsonNode? arguments) => command switch
    {
        "query-named-block-nodes" => _nodes.Select(n => new
        {
            NodeName = n.Name,
            Drv = n.Driver,
            File = n.Path,
            Image = new { VirtualSize = n.Bytes },
            DirtyBitmaps = n.Bitmaps.Select(b => new { b.Name, Count = b.DirtyBytes, Busy = IsBusy(b) }),
        }),
        "query-blockstats" => ((bool?)arguments?["query-nodes"] == true ? _nodes : Disks).Select(n => new
        {
            NodeName = n.Name,
            Parent = n is { Second: null, Child: { } child } ? new { NodeName = child.Name } : null,
            Stats = new { rd_bytes = 0 },
        }),
        "query-block-exports" => _exports.Select(e => new { e.Id }),
        "query-jobs" => _mirrors.Select(m => new { m.Id, m.Status, m.Error, CurrentProgress = 0, TotalProgress = m.Disk.Bytes }),
        "query-yank" => _nodes.Where(n => n.Target is not null).Select(n => new { Type = "block-node", NodeName = n.Name }),
        _ => null,
    };

    public async Task ExecuteAsync(string command, JsonNode arguments)
    {
        string Text(string name) => (string)arguments[name]!;
        if (command is "blockdev-mirror" or "block_resize")
        {
            (await DrainAsync()).Dispose();
        }

        switch (command)
        {
            case "blockdev-add":
                NbdTarget? target = arguments["server"]?["path"] is not { } socket ? null
                    : new NbdTarget(qemu, (string)socket!, Text("export"), (int?)arguments["reconnect-delay"] ?? 0);
                await (target?.ConnectAsync() ?? Task.CompletedTask);
                Add(arguments, target);
                break;
            case "blockdev-del":
                await RemoveAsync(Find(arguments["node-name"]));
                break;
            case "blockdev-reopen":
                await ReopenAsync([.. arguments["options"]!.AsArray().Select(o => (Find(o!["node-name"]), Find(o["file"])))]);
                break;
            case "block_resize":
                Resize(Find(arguments["node-name"]), (long)arguments["size"]!);
                break;
            case "block-dirty-bitmap-add":
                List<Bitmap> bitmaps = Find(arguments["node"]).Bitmaps;
                Refuse(bitmaps.Exists(b => b.Name == Text("name")), "Bitmap already exists");
                bitmaps.Add(new Bitmap(Text("name"), (int)arguments["granularity"]!, !(bool)arguments["disabled"]!));
                WasCompared |= Text("name") == DiskChanges.Unfinished;
                break;
            case "block-dirty-bitmap-merge":
                BitmapOf(arguments, arguments["target"]).Blocks.UnionWith(BitmapOf(arguments, arguments["bitmaps"]![0]).Blocks);
                break;
            case "block-dirty-bitmap-disable":
                BitmapOf(arguments, arguments["name"]).IsEnabled = false;
                break;
            case "block-dirty-bitmap-remove":
                Find(arguments["node"]).Bitmaps.Remove(BitmapOf(arguments, arguments["name"]));
                break;
            case "nbd-server-start":
                Refuse(_server is not null, "NBD server already running");
                _server = qemu.Serve(
                    (string)arguments["addr"]!["data"]!["path"]!,
                    client => new NbdServer(client, n => _exports.Find(e => e.Export.Name == n).Export).ServeAsync());
                break;
            case "nbd-server-stop":
                Array.ForEach([.. _exports], e => EndExport(e.Id));
                _server?.Dispose();
                _server = null;
                break;
            case "block-export-add":
                Refuse(_server is null || _exports.Exists(e => e.Id == Text("id")), "NBD server not running, or export id in use");
                GraphNode node = Find(arguments["node-name"]);
                Bitmap? bitmap = arguments["bitmaps"] is JsonArray and [{ } first] ? BitmapOf(first, first["name"]) : null;
                _exports.Add((Text("id"), node, new NbdExport(Text("name"), node.Read, arguments["writable"] is null ? null : node.File, bitmap)));
                break;
            case "block-export-del":
                EndExport(Text("id"));
                break;
            case "blockdev-mirror":
                Begin(new Mirror(Text("job-id"), Find(arguments["device"]), Find(arguments["target"])), copiesAll: Text("sync") == "full");
                break;
            case "block-job-cancel":
                Cancel(_mirrors.Find(m => m.Id == Text("device") && m.IsActive) ?? throw new IOException("No active job"), arguments["force"] is not null);
                break;
            case "job-dismiss":
                Refuse(_mirrors.RemoveAll(m => m.Id == Text("id") && !m.IsActive) == 0, "No concluded job");
                break;
            case "yank":
                Array.ForEach([.. arguments["instances"]!.AsArray()], instance => Find(instance!["node-name"]).Target!.Dispose());
                break;
            default:
                throw new NotSupportedException($"the simulated QEMU lacks the command {command}");
        }
    }

    private static void Refuse(bool condition, string cause)
    {
        if (condition)
        {
            throw new IOException(cause);
        }
    }

    private GraphNode Find(JsonNode? name) => _nodes.Find(n => n.Name == (string?)name) ?? throw new IOException($"Failed to find node '{name}'");

    private Bitmap BitmapOf(JsonNode arguments, JsonNode? name) =>
        Find(arguments["node"]).Bitmaps.Find(b => b.Name == (string?)name && !IsBusy(b)) ?? throw new IOException($"Dirty bitmap '{name}' is missing or busy");

    private bool IsBusy(Bitmap bitmap) => _exports.Exists(e => e.Export.Bitmap == bitmap);

    private bool HasJob(GraphNode node) => _mirrors.Exists(m => m.IsActive && (m.Disk == node || m.Copy == node));

    private bool HasParent(GraphNode node) => _nodes.Exists(n => n.Child == node || n.Second == node);

    private async Task<bool> TryAsync(GraphNode node, BlockRequest request)
    {
        try
        {
            await node.PerformAsync(request, qemu);
            return true;
        }
        catch (IOException)
        {
            return false;
        }
    }

    /// <summary>QEMU flushes a node before it closes it, so this waits for an NBD server.</summary>
    private async Task RemoveAsync(GraphNode node)
    {
        Refuse(hasDevice(node.Name) || HasJob(node) || HasParent(node) || _exports.Exists(e => e.Node == node), $"{node.Name} is in use");
        await (node.Target is not null || node.HasQuorum ? TryAsync(node, BlockRequest.Flush) : Task.CompletedTask);
        node.Target?.Dispose();
        _nodes.Remove(node);
        _nodes.RemoveAll(n => n.Name[0] == '#' && !HasParent(n));
    }

    /// <summary>Gives nodes other children at one moment, after a flush of each (bdrv_reopen_multiple in block.c).</summary>
    private async Task ReopenAsync((GraphNode Node, GraphNode Child)[] changes)
    {
        using Turn turn = await DrainAsync();
        foreach ((GraphNode node, _) in changes)
        {
            Refuse(!await TryAsync(node, BlockRequest.Flush), "Error flushing drive: Input/output error");
        }

        foreach ((GraphNode node, GraphNode child) in changes)
        {
            node.Child = child;
            child.Before ??= child.Driver == "copy-before-write" ? child.Read() : null;
        }

        _nodes.RemoveAll(n => n.Name[0] == '#' && !HasParent(n));
    }

    private void Resize(GraphNode disk, long bytes)
    {
        Refuse(disk.HasQuorum, "Image format driver does not support resize");
        Refuse(HasJob(disk), $"{disk.Name} is in use by a job");
        disk.Bytes = disk.Bitmaps.Exists(IsBusy) ? throw new InvalidOperationException("QEMU aborts: a disk with a busy dirty bitmap is resized") : bytes;
    }

    private void EndExport(string id)
    {
        NbdExport export = _exports.Find(e => e.Id == id).Export ?? throw new IOException($"Export '{id}' is not found");
        export.Clients.ForEach(client => client.Dispose());
        _exports.RemoveAll(e => e.Id == id);
    }

    private void Begin(Mirror mirror, bool copiesAll)
    {
        Refuse(HasJob(mirror.Disk) || _mirrors.Exists(m => m.Id == mirror.Id), $"{mirror.Disk.Name} is in use by a job");
        _mirrors.Add(mirror);
        qemu.Spawn(async () =>
        {
            await qemu.PauseAsync();
            mirror.Error = mirror.Disk.Bytes == mirror.Copy.Bytes ? mirror.Error : "Source and target image have different sizes";
            foreach (long at in copiesAll ? mirror.Disk.File.Content.Pages.Keys : [])
            {
                using Turn turn = await DrainAsync();
                if (!mirror.Disk.File.Content.CanRead(at, FileContent.PageBytes))
                {
                    mirror.Error = "Input/output error";
                    break;
                }

                await SendAsync(
                    mirror, mirror.Disk.File.Content.Pages.TryGetValue(at, out byte[]? page) ? BlockRequest.Write(at, page) : BlockRequest.Zero(at));
            }

            Advance(mirror, mirror is { IsActive: true, Error: null } ? "ready" : "concluded");
        });
    }

    private void Cancel(Mirror mirror, bool isForced) => qemu.Spawn(async () =>
    {
        mirror.Copy.Target?.IsCancelled = isForced;
        using Turn turn = await DrainAsync();
        await (isForced ? Task.CompletedTask : SendAsync(mirror, BlockRequest.Flush));
        Advance(mirror, "concluded");
    });

    private async Task SendAsync(Mirror mirror, BlockRequest request)
    {
        if (mirror.IsActive && !await TryAsync(mirror.Copy, request))
        {
            mirror.Error = "Input/output error";
            Advance(mirror, "concluded");
        }
    }

    private void Advance(Mirror mirror, string status)
    {
        mirror.Status = status;
        notify("JOB_STATUS_CHANGE");
    }

    private sealed record Mirror(string Id, GraphNode Disk, GraphNode Copy)
    {
        public string Status { get; set; } = "running";

        public string? Error { get; set; }

        public bool IsActive => Status != "concluded";
    }
}

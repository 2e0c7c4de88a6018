using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Reconciliation;

namespace Kcore.Daemon.Vms.Monitors;

/// <summary>Control connection to QEMU, which uses QMP on a Unix socket.</summary>
internal sealed class QmpMonitor : IVmMonitor
{
    private static readonly TimeSpan _look = TimeSpan.FromSeconds(1);

    private readonly Stream _stream;
    private readonly QmpReader _reader;
    private readonly TimeProvider _time;
    private readonly SemaphoreSlim _writing = new(1);

    /// <summary>Prevents that an export begins between the check and the command of a resize.</summary>
    private readonly SemaphoreSlim _resizing = new(1);
    private readonly SemaphoreSlim _rewiring = new(1);
    private readonly CancellationTokenSource _closing = new();

    /// <summary>Commands that wait for an answer, by id. Null after the connection has ended. Guarded by <see cref="_lock"/>.</summary>
    private Dictionary<long, TaskCompletionSource<JsonElement>>? _waiting = [];
    private readonly Lock _lock = new();
    private long _lastId;

    private QmpMonitor(Stream stream, QmpReader reader, QmpMessage.Greeting greeting, TimeProvider time)
    {
        News = new Published<QmpMessage>(greeting);
        (_stream, _reader, _time) = (stream, reader, time);
        Version = new Version(greeting.Major, greeting.Minor, greeting.Micro);
        Ended = ReadAllAsync();
    }

    public Task<GuestEnd> Ended { get; }

    /// <summary>The version of the running QEMU, which may be older than the installed one.</summary>
    public Version Version { get; }

    public QemuBlocks Blocks => new(this);

    public QemuMirrors Mirrors => new(this);

    public QemuMigration Migration => new(this);

    public DiskGraph Graph => new(this);

    /// <summary>The last event. Events only tell when to ask QEMU for a state again, because an event may come before anybody waits for it.</summary>
    public Published<QmpMessage> News { get; }

    /// <summary>Receives each failed request at once, because QEMU may answer no further command after it.</summary>
    public Action<FailedRequest>? RequestFailed { get; set; }

    /// <exception cref="IOException">As <see cref="VmMonitors.ConnectAsync"/>.</exception>
    public static async Task<QmpMonitor> ConnectAsync(string socketPath, TimeProvider time, CancellationToken token)
    {
        Stream stream = await VmMonitors.WithinAsync<Stream>(async limited => await Host.Current.ConnectAsync(socketPath, limited), socketPath, time, token);
        try
        {
            var reader = new QmpReader(stream);

            // QEMU accepts a second connection, but sends its greeting only after the first one has closed.
            QmpMessage? first = await VmMonitors.WithinAsync(
                async limited => await reader.ReadAsync(limited), $"{socketPath} (is another program connected?)", time, token);
            var monitor = new QmpMonitor(stream, reader, first as QmpMessage.Greeting ?? throw new IOException($"{socketPath}: QEMU sent no greeting"), time);
            await monitor.ExecuteAsync("qmp_capabilities", new JsonObject { ["enable"] = new JsonArray("oob") }, token);
            return monitor;
        }
        catch (InvalidDataException e)
        {
            await stream.DisposeAsync();
            throw new IOException($"{socketPath}: {e.Message}", e);
        }
        catch
        {
            await stream.DisposeAsync();
            throw;
        }
    }

    public async Task<GuestReport> ReportAsync(CancellationToken token)
    {
        string status = await RunStateAsync(token);
        bool isFull = status == "io-error" && IsDiskFull(await ExecuteAsync("query-block", null, token));
        (GuestState state, string? detail) = StateOf(status, isFull);
        return new GuestReport(state, detail, $"QEMU {Version}");
    }

    public async Task<string?> MachineAsync(CancellationToken token)
    {
        // The names of QEMU's object types for machines end with this (include/hw/boards.h).
        const string Suffix = "-machine";
        JsonElement type = await ExecuteAsync("qom-get", new JsonObject { ["path"] = "/machine", ["property"] = "type" }, token);
        return type.ToString() is var name && name.EndsWith(Suffix, StringComparison.Ordinal) ? name[..^Suffix.Length] : null;
    }

    public async Task PressPowerButtonAsync(CancellationToken token)
    {
        // The button does not wake a suspended guest. Such a guest obeys the next press.
        if (!await TryWakeAsync(token))
        {
            await ExecuteAsync("system_powerdown", null, token);
        }
    }

    /// <summary>Wakes a guest that has suspended itself to RAM.</summary>
    /// <returns>False if the guest is in another state.</returns>
    public async Task<bool> TryWakeAsync(CancellationToken token)
    {
        try
        {
            await ExecuteAsync("system_wakeup", null, token);
            return true;
        }
        catch (MonitorRefusedException)
        {
            return false;
        }
    }

    public Task ContinueAsync(CancellationToken token) => ExecuteAsync("cont", null, token);

    public Task PauseAsync(CancellationToken token) => ExecuteAsync("stop", null, token);

    /// <summary>Returns a RunState of qapi/run-state.json, such as <c>running</c>.</summary>
    public async Task<string> RunStateAsync(CancellationToken token) =>
        await ExecuteAsync("query-status", null, token) is { ValueKind: JsonValueKind.Object } answer && answer.TryGetProperty("status", out JsonElement text)
            ? text.ToString()
            : "";

    /// <summary>Informs the guest that one of its disks has grown. The file must already have the new size.</summary>
    /// <param name="node">The block node of the disk.</param>
    /// <exception cref="MonitorRefusedException">An export or a job uses the disk.</exception>
    public async Task ResizeDiskAsync(string node, long bytes, CancellationToken token)
    {
        using Turn turn = await Turn.TakeAsync(_resizing, token);

        // QEMU refuses a resize during a job, but aborts if a bitmap is busy (bdrv_dirty_bitmap_truncate in block/dirty-bitmap.c).
        if ((await Blocks.NodesAsync(token)).Any(n => n.Name == node && n.HasBusyBitmap))
        {
            throw new MonitorRefusedException("the disk is being read for a backup or a transfer");
        }

        await ExecuteAsync("block_resize", new JsonObject { ["node-name"] = node, ["size"] = bytes }, token);
    }

    /// <summary>Prevents that a backup and a mirror change the block nodes at the same time.</summary>
    public Task<Turn> TakeGraphAsync(CancellationToken token) => Turn.TakeAsync(_rewiring, token);

    /// <summary>Adds an export, whose bitmaps are busy until it ends.</summary>
    /// <param name="export">The arguments of block-export-add.</param>
    public async Task ExportAsync(JsonObject export, CancellationToken token)
    {
        using Turn turn = await Turn.TakeAsync(_resizing, token);
        await ExecuteAsync("block-export-add", export, token);
    }

    public async ValueTask DisposeAsync()
    {
        await _closing.CancelAsync();
        await Ended;
        await _stream.DisposeAsync();
    }

    /// <summary>Translates QEMU's run states (qapi/run-state.json).</summary>
    internal static (GuestState State, string? Detail) StateOf(string status, bool isDiskFull) => status switch
    {
        "running" => (GuestState.Running, null),
        "prelaunch" => (GuestState.Waiting, null),
        "io-error" when isDiskFull => (GuestState.DiskFull, "the host's disk is full"),
        "io-error" => (GuestState.Paused, "the host cannot write to the VM's disk"),
        "guest-panicked" => (GuestState.Panicked, "the guest's kernel panicked"),
        "internal-error" => (GuestState.Paused, "KVM reported an internal error"),
        "suspended" => (GuestState.Paused, "the guest suspended itself; kctl start vm wakes it"),
        "shutdown" => (GuestState.Paused, "the guest shut down"),
        _ => (GuestState.Paused, $"QEMU reports '{status}'"),
    };

    private static bool IsDiskFull(JsonElement devices) =>
        devices.ValueKind == JsonValueKind.Array
        && devices.EnumerateArray().Any(device =>
            device.ValueKind == JsonValueKind.Object && device.TryGetProperty("io-status", out JsonElement status) && status.ToString() == "nospace");

    /// <summary>Asks for a state until it meets a condition. Asks again after each event, and after a second.</summary>
    /// <param name="query">A command without side effects.</param>
    /// <exception cref="IOException">The condition throws, or as for all commands.</exception>
    public async Task UntilAsync(string query, Func<JsonElement, bool> isMet, CancellationToken token, JsonObject? arguments = null)
    {
        var read = new Watch(_time);
        while (true)
        {
            read.Read(News);
            read.Until(Ended);
            if (isMet(await ExecuteAsync(query, (JsonObject?)arguments?.DeepClone(), token)))
            {
                return;
            }

            read.Within(_look);
            await read.ChangedAsync(token);
        }
    }

    /// <summary>Executes a command that QEMU refuses if there is nothing to do.</summary>
    public async Task TryAsync(string command, JsonObject? arguments, CancellationToken token)
    {
        try
        {
            await ExecuteAsync(command, arguments, token);
        }
        catch (MonitorRefusedException)
        {
            // There is nothing to do.
        }
    }

    /// <param name="isUrgent">Whether QEMU executes the command even while another one hangs. Few commands allow this.</param>
    /// <param name="file">QEMU gets a descriptor of this file with the command.</param>
    public async Task<JsonElement> ExecuteAsync(string command, JsonObject? arguments, CancellationToken token, bool isUrgent = false, string? file = null)
    {
        TaskCompletionSource<JsonElement> answer = new(TaskCreationOptions.RunContinuationsAsynchronously);
        long id;
        lock (_lock)
        {
            id = ++_lastId;
            (_waiting ?? throw Lost(command)).Add(id, answer);
        }

        try
        {
            JsonObject message = new() { [isUrgent ? "exec-oob" : "execute"] = command, ["id"] = id };
            if (arguments is not null)
            {
                message["arguments"] = arguments;
            }

            byte[] line = Encoding.UTF8.GetBytes(message.ToJsonString() + "\n");
            return await VmMonitors.WithinAsync(
                async limited =>
                {
                    await SendAsync(line, file, limited);
                    return await answer.Task.WaitAsync(limited);
                },
                $"QEMU, {command}",
                _time,
                token);
        }
        catch (ObjectDisposedException e)
        {
            throw Lost(command, e);
        }
        finally
        {
            lock (_lock)
            {
                _waiting?.Remove(id);
            }
        }
    }

    private async Task SendAsync(byte[] line, string? file, CancellationToken token)
    {
        using Turn turn = await Turn.TakeAsync(_writing, token);
        try
        {
            await _stream.WriteAsync(line.AsMemory(file is null ? 0 : FileDescriptors.Send(_stream, line, file)), token);
        }
        catch (OperationCanceledException)
        {
            // Close the connection: a partially sent line would corrupt the next command.
            await _closing.CancelAsync();
            throw;
        }
    }

    private async Task<GuestEnd> ReadAllAsync()
    {
        GuestEnd end = GuestEnd.Unknown;
        try
        {
            while (await _reader.ReadAsync(_closing.Token) is { } message)
            {
                switch (message)
                {
                    case QmpMessage.Return { Id: { } id } answer:
                        Take(id)?.TrySetResult(answer.Value);
                        break;
                    case QmpMessage.Error { Id: { } id } error:
                        Take(id)?.TrySetException(new MonitorRefusedException($"QEMU refused: {error.Description}"));
                        break;
                    case QmpMessage.Event { Name: "SHUTDOWN" } shutdown:
                        end = EndOf(shutdown.Data);
                        break;
                    case QmpMessage.Event news:
                        ReportFailure(FailedRequest.Of(news));
                        News.Replace(news);
                        break;
                }
            }
        }
        catch (Exception e) when (e is IOException or InvalidDataException or OperationCanceledException or ObjectDisposedException)
        {
            // The code below informs all waiting commands that the connection is lost.
        }

        Dictionary<long, TaskCompletionSource<JsonElement>>? waiting;
        lock (_lock)
        {
            (waiting, _waiting) = (_waiting, null);
        }

        foreach (TaskCompletionSource<JsonElement> answer in waiting!.Values)
        {
            answer.TrySetException(Lost("connection"));
        }

        return end;
    }

    private void ReportFailure(FailedRequest? request)
    {
        if (request is not null)
        {
            RequestFailed?.Invoke(request);
        }
    }

    private TaskCompletionSource<JsonElement>? Take(long id)
    {
        lock (_lock)
        {
            return _waiting!.GetValueOrDefault(id);
        }
    }

    private static GuestEnd EndOf(JsonElement data) =>
        data.ValueKind != JsonValueKind.Object || !data.TryGetProperty("reason", out JsonElement reason) ? GuestEnd.Unknown : reason.ToString() switch
        {
            "guest-shutdown" => GuestEnd.PoweredOff,
            "guest-panic" => GuestEnd.Panicked,
            "host-signal" or "host-qmp-quit" => GuestEnd.Stopped,
            _ => GuestEnd.Unknown,
        };

    private static IOException Lost(string what, Exception? cause = null) => new($"QEMU, {what}: the connection has ended", cause);
}

using System.Diagnostics.CodeAnalysis;
using System.Text.Json;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Vms.Files;

namespace Kcore.Daemon.Vms.Monitors;

internal enum AgentState
{
    Absent,
    Answers,
    Silent,

    /// <summary>A backup or a thaw has the connection.</summary>
    Busy,
}

/// <summary>
/// Freezes and thaws the file systems of one guest that runs qemu-guest-agent. While they are frozen, they are as after an orderly shutdown, and writes wait.
/// The connection stays open until the agent has confirmed the thaw. Without a client, the agent repeats the write of an answer for ever, and executes no
/// further command (ga_channel_write_all in QEMU's qga/channel-posix.c).
/// </summary>
/// <remarks>The parameter <c>socketPath</c> is the path of <see cref="VmSockets.Agent"/>.</remarks>
[SuppressMessage("Design", "CA1001", Justification = "The semaphore has no handle to close, and ForgetAsync closes the connection.")]
internal sealed class GuestAgent(TimeProvider time)
{
    /// <summary>How long the agent may take for an answer that needs no work. A guest with an emulated processor is slow.</summary>
    private static readonly TimeSpan AnswerTimeout = TimeSpan.FromSeconds(3);

    /// <summary>How long the guest may take to run the hooks of its databases, and to write what it has in memory.</summary>
    private static readonly TimeSpan FreezeTimeout = TimeSpan.FromSeconds(60);

    /// <summary>How long a backup waits for the thaw. Then it leaves the thaw to the loop of the VM.</summary>
    private static readonly TimeSpan ThawTimeout = TimeSpan.FromSeconds(10);

    /// <summary>How long the loop of the VM waits for the agent in one turn.</summary>
    private static readonly TimeSpan Glance = TimeSpan.FromMilliseconds(100);

    /// <summary>
    /// An unanswered thaw is sent again after this time, because a restart of the agent loses it. The time doubles, so that a slow agent catches up.
    /// </summary>
    private static readonly TimeSpan FirstRepeat = TimeSpan.FromSeconds(30);

    private readonly SemaphoreSlim _turn = new(1, 1);
    private AgentConnection? _connection;

    /// <summary>The thaw that the agent has not answered yet.</summary>
    private (long SentAt, TimeSpan RepeatAfter)? _thaw;
    private volatile FileSystems _state;

    private enum FileSystems
    {
        /// <summary>The agent was not asked yet, or is silent. An earlier daemon may have left them frozen.</summary>
        Unknown = 0,
        Thawed = 1,

        /// <summary>A freeze was sent, and the agent has not been asked to thaw yet.</summary>
        Freezing = 2,

        /// <summary>They are frozen or may be so, and the agent has not confirmed the thaw in time.</summary>
        Overdue = 3,
    }

    /// <summary>Whether <see cref="TurnAsync"/> has nothing to do.</summary>
    public bool IsThawed => _state == FileSystems.Thawed;

    /// <summary>Performs work, which must be short, while the file systems of the guest are frozen. Performs it also if they cannot be frozen.</summary>
    /// <returns>Whether the file systems were frozen.</returns>
    public async Task<bool> FrozenAsync(QmpMonitor guest, string socketPath, Func<Task> work, CancellationToken token)
    {
        using Turn turn = await Turn.TakeAsync(_turn, token);
        try
        {
            bool isFrozen = await RunsAsync(guest, token) && await FreezeAsync(socketPath, token);
            await work();
            return isFrozen;
        }
        finally
        {
            if (_state == FileSystems.Freezing)
            {
                await ThawAsync(socketPath, ThawTimeout, CancellationToken.None);
            }
        }
    }

    /// <summary>Thaws file systems that a backup or an earlier daemon may have left frozen. The loop of the VM calls this in each turn.</summary>
    /// <returns>Why the guest may be unable to write. Null if nothing indicates this.</returns>
    public async Task<string?> TurnAsync(QmpMonitor guest, string socketPath, CancellationToken token)
    {
        if (_state != FileSystems.Thawed && await _turn.WaitAsync(TimeSpan.Zero, token))
        {
            using var turn = new Turn(_turn);
            if (_state == FileSystems.Unknown && !await RunsAsync(guest, token))
            {
                await CloseAsync(FileSystems.Thawed);
            }
            else if (_state != FileSystems.Thawed)
            {
                await ThawAsync(socketPath, Glance, token);
            }
        }

        return _state == FileSystems.Overdue
            ? "its file systems may still be frozen after a backup or a snapshot; the thaw is repeated until qemu-guest-agent confirms it"
            : null;
    }

    /// <summary>
    /// Asks the agent, if there is one, to shut its guest down. Windows can ignore the power button, but not the agent. Callers press the
    /// button afterwards, because the agent does not confirm a success.
    /// </summary>
    public static async Task AskToShutDownAsync(IVmMonitor monitor, string socketPath, TimeProvider time, CancellationToken token)
    {
        try
        {
            if (monitor is not QmpMonitor guest || !await RunsAsync(guest, token))
            {
                return;
            }

            // A silent agent must not get the command, because it would execute it at some later time.
            await using var connection = new AgentConnection(await Host.Current.ConnectAsync(socketPath, token), time);
            await connection.SendAsync();
            if (await connection.IsAnsweredAsync(AnswerTimeout, token))
            {
                await connection.SendAsync("guest-shutdown");
                await connection.IsAnsweredAsync(AnswerTimeout, token);
            }
        }
        catch (IOException)
        {
            // The guest is off already, or its agent is unusable.
        }
    }

    /// <summary>Asks the agent for an answer that changes nothing.</summary>
    public async Task<AgentState> ProbeAsync(QmpMonitor guest, string socketPath, CancellationToken token)
    {
        if (!await _turn.WaitAsync(TimeSpan.Zero, token))
        {
            return AgentState.Busy;
        }

        using var turn = new Turn(_turn);
        try
        {
            if (!await RunsAsync(guest, token))
            {
                return AgentState.Absent;
            }

            if (_connection is not null)
            {
                // The agent still owes an answer, and QEMU serves one connection.
                return AgentState.Silent;
            }

            await using var connection = new AgentConnection(await Host.Current.ConnectAsync(socketPath, token), time);
            await connection.SendAsync();
            return await connection.IsAnsweredAsync(AnswerTimeout, token) ? AgentState.Answers : AgentState.Silent;
        }
        catch (IOException)
        {
            return AgentState.Silent;
        }
    }

    /// <summary>Closes the connection. Call this when the hypervisor has ended or is new.</summary>
    public async Task ForgetAsync()
    {
        using Turn turn = await Turn.TakeAsync(_turn);
        await CloseAsync(FileSystems.Unknown);
    }

    /// <summary>Whether a program of the guest has opened the channel of the agent.</summary>
    private static async Task<bool> RunsAsync(QmpMonitor guest, CancellationToken token) => (await guest.ExecuteAsync("query-chardev", null, token))
        .EnumerateArray().Any(d => d.GetProperty("label").ToString() == VmSockets.Agent && d.GetProperty("frontend-open").GetBoolean());

    private async Task<bool> FreezeAsync(string socketPath, CancellationToken token)
    {
        (_state, _thaw) = (_state == FileSystems.Thawed ? FileSystems.Unknown : _state, null);
        try
        {
            // A silent agent must not get the command, because it would freeze the guest at some later time.
            _connection ??= new AgentConnection(await Host.Current.ConnectAsync(socketPath, token), time);
            await _connection.SendAsync();
            if (!await _connection.IsAnsweredAsync(AnswerTimeout, token))
            {
                return false;
            }

            _state = FileSystems.Freezing;
            await _connection.SendAsync("guest-fsfreeze-freeze");
            return await _connection.IsAnsweredAsync(FreezeTimeout, token)
                && _connection.Answer is QmpMessage.Return { Value: { ValueKind: JsonValueKind.Number } value } && value.TryGetInt64(out long count)
                    && count > 0;
        }
        catch (IOException)
        {
            await CloseAsync(_state);
            return false;
        }
    }

    private async Task ThawAsync(string socketPath, TimeSpan timeout, CancellationToken token)
    {
        try
        {
            _connection ??= new AgentConnection(await Host.Current.ConnectAsync(socketPath, token), time);
            if (_thaw is not { } sent || time.GetElapsedTime(sent.SentAt) >= sent.RepeatAfter)
            {
                _thaw = (time.GetTimestamp(), _thaw?.RepeatAfter * 2 ?? FirstRepeat);
                await _connection.SendAsync("guest-fsfreeze-thaw", "guest-fsfreeze-status");
            }

            if (await _connection.IsAnsweredAsync(timeout, token))
            {
                // An agent that refuses to tell the status has no commands to freeze.
                bool isThawed = _connection.Answer is QmpMessage.Error
                    || (_connection.Answer is QmpMessage.Return status && status.Value.ToString() == "thawed");
                await CloseAsync(isThawed ? FileSystems.Thawed : FileSystems.Overdue);
            }
        }
        catch (IOException)
        {
            await CloseAsync(_state);
        }

        _state = _state == FileSystems.Freezing ? FileSystems.Overdue : _state;
    }

    private async Task CloseAsync(FileSystems state)
    {
        await (_connection?.DisposeAsync() ?? ValueTask.CompletedTask);
        (_connection, _thaw, _state) = (null, null, state);
    }
}

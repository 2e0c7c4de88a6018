using System.Collections.Concurrent;
using System.Text.Json;
using Kcore.Daemon.Vms.Monitors;
using Kcore.TestKit;

namespace Kcore.Daemon.Tests.Vms.Monitors;

/// <summary>Answers as QEMU and as the agent of a guest.</summary>
public sealed class GuestAgentTests : IAsyncLifetime
{
    private const string Freeze = "guest-fsfreeze-freeze", Thaw = "guest-fsfreeze-thaw", Status = "guest-fsfreeze-status", Sync = "guest-sync";

    private static readonly TimeSpan _timeout = TimeSpan.FromMinutes(1);

    private readonly string _directory = Directory.CreateTempSubdirectory("kcore-agent-").FullName;
    private readonly SteppedTime _time = new();
    private readonly ConcurrentQueue<string> _done = [];
    private readonly TaskCompletionSource _stuck = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly TaskCompletionSource _released = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly GuestAgent _agent;
    private readonly FakeQmpServer _qemu, _guest;
    private QmpMonitor _monitor = null!;
    private bool _isOpen = true, _isFrozen, _refuses, _losesCommands;
    private int _failingThaws;

    /// <summary>The command that does not end before <see cref="_released"/>.</summary>
    private string? _slow;

    public GuestAgentTests()
    {
        _agent = new GuestAgent(_time);
        _guest = new FakeQmpServer(Socket, AnswerAsync);
        _qemu = FakeQmpServer.Qemu(
            Path.Combine(_directory, "control"),
            (command, _) => command == "query-chardev" ? $$"""[{"label": "agent", "frontend-open": {{(_isOpen ? "true" : "false")}}}]""" : "{}");
    }

    private string Socket => Path.Combine(_directory, "agent");

    private IEnumerable<string> Done => _done.Where(d => d is not (Sync or Status));

    public async ValueTask InitializeAsync() => _monitor = await QmpMonitor.ConnectAsync(Path.Combine(_directory, "control"), TimeProvider.System, default);

    public async ValueTask DisposeAsync()
    {
        await _agent.ForgetAsync().WaitAsync(_timeout);
        await _monitor.DisposeAsync();
        _qemu.Dispose();
        _guest.Dispose();
        Directory.Delete(_directory, recursive: true);
    }

    [Fact]
    public async Task The_file_systems_are_frozen_only_during_the_work()
    {
        Assert.True(await FreezeAsync());
        Assert.Null(await TurnAsync());
        Assert.Equal([Freeze, "work", Thaw], Done);
    }

    [Fact]
    public async Task A_busy_guest_may_take_most_of_a_minute_to_freeze()
    {
        _slow = Freeze;
        Task<bool> backup = FreezeAsync();
        await _stuck.Task.WaitAsync(_timeout);
        _time.Advance(TimeSpan.FromSeconds(55));
        _released.SetResult();

        Assert.True(await backup);
        Assert.False(_isFrozen);
    }

    [Fact]
    public async Task A_freeze_that_outlasts_the_backup_is_reported_until_it_is_thawed()
    {
        _slow = Freeze;
        Task<bool> backup = FreezeAsync();
        await _stuck.Task.WaitAsync(_timeout);
        Assert.False(await OutwaitAsync(backup));
        Assert.Contains("may still be frozen", await OutwaitAsync(TurnAsync()), StringComparison.Ordinal);

        // The agent thaws without a further turn, and only because its answer to the freeze still has a reader.
        _released.SetResult();
        await Until.SeenAsync(_timeout, "the agent thaws", () => Task.FromResult(Done.Contains(Thaw) ? null : "not yet"));
        Assert.Null(await TurnAsync());
        Assert.False(_isFrozen);
    }

    [Fact]
    public async Task The_thaw_is_repeated_until_the_status_confirms_it()
    {
        _failingThaws = 2;
        Assert.True(await FreezeAsync());
        Assert.NotNull(await TurnAsync());
        Assert.Null(await TurnAsync());
        Assert.Equal([Freeze, "work", Thaw, Thaw, Thaw], Done);
    }

    [Fact]
    public async Task A_thaw_that_a_restart_of_the_agent_has_lost_is_sent_again()
    {
        (_isFrozen, _losesCommands) = (true, true);
        await OutwaitAsync(TurnAsync());
        await Until.SeenAsync(_timeout, "the request is lost", () => Task.FromResult(_done.Contains(Sync) ? null : "not yet"));
        _losesCommands = false;
        _time.Advance(TimeSpan.FromMinutes(1));

        Assert.Null(await TurnAsync());
        Assert.False(_isFrozen);
    }

    [Fact]
    public async Task A_new_daemon_thaws_once_what_an_earlier_one_has_left_frozen()
    {
        _isFrozen = true;
        Assert.Null(await TurnAsync());
        Assert.Null(await TurnAsync());
        Assert.Equal([Thaw], Done);
    }

    [Fact]
    public async Task An_agent_that_refuses_to_freeze_is_no_problem()
    {
        _refuses = true;
        Assert.False(await FreezeAsync());
        Assert.Null(await TurnAsync());
    }

    [Fact]
    public async Task A_silent_agent_gets_no_freeze_and_does_not_prevent_the_work()
    {
        _slow = Sync;
        Task<bool> backup = FreezeAsync();
        await _stuck.Task.WaitAsync(_timeout);
        Assert.False(await OutwaitAsync(backup));
        Assert.Null(await OutwaitAsync(TurnAsync()));
        _released.SetResult();
        Assert.Null(await TurnAsync());
        Assert.DoesNotContain(Freeze, Done);
        Assert.Contains("work", Done);
    }

    [Fact]
    public async Task A_guest_without_an_agent_is_not_asked()
    {
        _isOpen = false;
        await ShutDownAsync();
        Assert.False(await FreezeAsync());
        Assert.Null(await TurnAsync());
        Assert.Equal(["work"], _done);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task An_agent_is_asked_to_shut_down_and_may_refuse(bool refuses)
    {
        _refuses = refuses;
        await ShutDownAsync();
        Assert.Equal(["guest-shutdown"], Done);
    }

    [Fact]
    public async Task A_silent_agent_gets_no_shutdown_that_it_could_execute_later()
    {
        _losesCommands = true;
        Task request = ShutDownAsync();
        await Until.SeenAsync(_timeout, "the request is lost", () => Task.FromResult(_done.Contains(Sync) ? null : "not yet"));
        await await OutwaitAsync(Task.WhenAny([request]));
        _losesCommands = false;

        Assert.Null(await TurnAsync());
        Assert.Equal([Thaw], Done);
    }

    private Task ShutDownAsync() => GuestAgent.AskToShutDownAsync(_monitor, Socket, _time, default).WaitAsync(_timeout);

    private Task<bool> FreezeAsync() => _agent.FrozenAsync(_monitor, Socket, () => Task.Run(() => _done.Enqueue("work")), default).WaitAsync(_timeout);

    private Task<string?> TurnAsync() => _agent.TurnAsync(_monitor, Socket, default).WaitAsync(_timeout);

    /// <summary>Lets time pass until a call has given up on the agent.</summary>
    private async Task<T> OutwaitAsync<T>(Task<T> call)
    {
        while (await Task.WhenAny(call, Task.Delay(10)) != call)
        {
            _time.Advance(TimeSpan.FromSeconds(1));
        }

        return await call;
    }

    private async Task<string?> AnswerAsync(string command, JsonElement message)
    {
        const string Refusal = """{"error": {"desc": "refused"}}""";
        bool isLost = _losesCommands;
        _done.Enqueue(command);
        if (command == _slow)
        {
            _stuck.TrySetResult();
            await _released.Task;
        }

        switch (command)
        {
            case var _ when isLost:
                return null;
            case Sync:
                // The first request may find an answer to an earlier connection.
                return (_done.Count == 1 ? """{"return": 99}""" + "\n" : "") + $$"""{"return": {{message.GetProperty("arguments").GetProperty("id")}}}""";
            case var _ when _refuses:
            case Thaw when _failingThaws-- > 0:
                return Refusal;
            case "guest-shutdown":
                return null;
            case Status:
                return $$"""{"return": "{{(_isFrozen ? "frozen" : "thawed")}}"}""";
            default:
                _isFrozen = command == Freeze;
                return """{"return": 2}""";
        }
    }
}

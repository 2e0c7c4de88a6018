using System.Collections.Concurrent;
using Kcore.Daemon.Programs;
using Kcore.Daemon.Reconciliation;
using Kcore.TestKit;
using Microsoft.Extensions.Hosting.Systemd;

namespace Kcore.Daemon.Tests.Programs;

public sealed class SystemdReportsTests : IDisposable
{
    private readonly string _directory = Directory.CreateTempSubdirectory("kcore-sd-").FullName;
    private readonly SteppedTime _time = new();
    private readonly Manager _manager = new();

    [Fact]
    public async Task The_manager_hears_every_status_on_one_line()
    {
        var source = new Published<string>("two\nlines");
        using var stop = new CancellationTokenSource();
        Task telling = new SystemdReports(_time, _manager).RunStatusAsync(source, s => s, stop.Token);
        await _manager.HearsAsync("STATUS=two lines");

        source.Replace("1 member");
        await _manager.HearsAsync("STATUS=1 member");
        await stop.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => telling);
    }

    [Fact]
    public async Task The_watchdog_is_fed_at_a_fifth_of_its_time_and_only_while_alive()
    {
        bool alive = true;
        int asked = 0;
        using var stop = new CancellationTokenSource();
        Task feeding = new SystemdReports(_time, _manager).RunWatchdogAsync(
            () =>
            {
                Interlocked.Increment(ref asked);
                return alive;
            },
            Variables(("WATCHDOG_USEC", "25000000"), ("WATCHDOG_PID", $"{Environment.ProcessId}")),
            stop.Token);

        await _manager.HearsAsync("WATCHDOG=1");
        await WaitForAskAsync(2);
        await _manager.HearsAsync("WATCHDOG=1");
        alive = false;
        await WaitForAskAsync(3);
        Assert.Empty(_manager.Heard);
        await stop.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => feeding);

        async Task WaitForAskAsync(int times)
        {
            _time.Advance(TimeSpan.FromSeconds(5));
            using var limit = new CancellationTokenSource(Until.Timeout);
            while (Volatile.Read(ref asked) < times)
            {
                limit.Token.ThrowIfCancellationRequested();
                await Task.Yield();
            }
        }
    }

    [Theory]
    [InlineData("10000000", null, 2)]
    [InlineData("10000000", "1", null)]
    [InlineData("86400000001", null, null)]
    [InlineData("soon", null, null)]
    [InlineData(null, null, null)]
    public void A_watchdog_is_fed_at_a_fifth_of_a_sensible_time_and_only_if_it_is_meant_for_this_process(string? micros, string? process, int? seconds) =>
        Assert.Equal(seconds, (int?)SystemdReports.IntervalOf(Variables(("WATCHDOG_USEC", micros), ("WATCHDOG_PID", process)))?.TotalSeconds);

    [Theory]
    [InlineData(true, "systemd\n", SupervisorKind.Systemd)]
    [InlineData(false, "systemd\n", SupervisorKind.Process)]
    [InlineData(true, "init\n", SupervisorKind.Process)]
    [InlineData(true, null, SupervisorKind.Process)]
    internal void Systemd_supervises_only_where_it_is_the_first_process(bool booted, string? first, SupervisorKind expected)
    {
        if (booted)
        {
            Directory.CreateDirectory(Path.Combine(_directory, "run/systemd/system"));
        }

        if (first is not null)
        {
            Directory.CreateDirectory(Path.Combine(_directory, "proc/1"));
            File.WriteAllText(Path.Combine(_directory, "proc/1/comm"), first);
        }

        Assert.Equal(expected, SupervisorDetection.Detect(_directory));
    }

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    private static Func<string, string?> Variables(params (string Name, string? Value)[] variables) =>
        name => Array.Find(variables, v => v.Name == name).Value;

    private sealed class Manager : ISystemdNotifier
    {
        public ConcurrentQueue<string> Heard { get; } = [];

        public bool IsEnabled => true;

        public void Notify(ServiceState state) => Heard.Enqueue(state.ToString());

        public async Task HearsAsync(string state)
        {
            using var limit = new CancellationTokenSource(Until.Timeout);
            string? heard;
            while (!Heard.TryDequeue(out heard))
            {
                limit.Token.ThrowIfCancellationRequested();
                await Task.Yield();
            }

            Assert.Equal(state, heard);
        }
    }
}

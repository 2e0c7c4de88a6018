using System.Diagnostics;
using Kcore.Daemon.Programs;
using Kcore.Daemon.Tests.Catalog;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.HighAvailability;
using Kcore.Daemon.Vms.Running;
using Kcore.TestKit;
using Kcore.TestKit.Processes;

namespace Kcore.Daemon.Tests.Vms.HighAvailability;

/// <summary>The guard without systemd. The program sleep plays the hypervisor, and the test runs the code of the guard process.</summary>
public sealed class VmWatchdogTests : IAsyncLifetime
{
    private const string Vm = "db-01";

    private readonly string _directory = Directory.CreateTempSubdirectory("kcore-guard-").FullName;
    private readonly LoneNode _node = new();
    private readonly Process _process = Command.Start("sleep", ["600"]);
    private RunningProcess _hypervisor = null!;
    private VmUnits _units = null!;
    private VmWatchdog _guard = null!;

    public async ValueTask InitializeAsync()
    {
        string daemon = Path.Combine(_directory, "kcored");
        Executable.Write(daemon, "#!/bin/sh\nexec sleep 600\n");
        _units = new VmUnits(daemon, new VmDirectories(_directory, _directory));
        await _node.StartAsync();
        (_hypervisor, _guard) = (RunningProcess.Find(_process.Id, _ => true)!, New());
    }

    public async ValueTask DisposeAsync()
    {
        _guard.End(Vm, _hypervisor);
        _process.Kill();
        _process.Dispose();
        await _node.DisposeAsync();
        Directory.Delete(_directory, recursive: true);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_kill_by_the_guard_is_one_event(bool hasDaemonRestarted)
    {
        Assert.True(_guard.Feed(Vm, _hypervisor, TimeSpan.FromMilliseconds(50)));

        await VmWatchdog.RunAsync(_units.Directories, Vm, TimeProvider.System, default).WaitAsync(Until.Timeout);
        await _process.WaitForExitAsync().WaitAsync(Until.Timeout);
        VmWatchdog reviewing = hasDaemonRestarted ? New() : _guard;
        reviewing.Review(Vm);
        reviewing.Review(Vm);

        Assert.Equal(["VmFenced"], await EventsAsync());
    }

    [Fact]
    public async Task A_hypervisor_that_ends_before_the_deadline_was_not_fenced()
    {
        Assert.True(_guard.Feed(Vm, _hypervisor, TimeSpan.FromHours(1)));

        _process.Kill();
        await _process.WaitForExitAsync();
        _guard.Review(Vm);

        Assert.Empty(await EventsAsync());
    }

    [Fact]
    public async Task A_guard_that_was_ended_kills_nothing()
    {
        Assert.True(_guard.Feed(Vm, _hypervisor, TimeSpan.Zero));

        _guard.End(Vm, _hypervisor);
        await VmWatchdog.RunAsync(_units.Directories, Vm, TimeProvider.System, default).WaitAsync(Until.Timeout);

        Assert.Empty(await EventsAsync());
        Assert.True(_hypervisor.IsAlive);
    }

    private VmWatchdog New() =>
        new(_node.Self, new VmRunner(new ChildSupervisor(new HomeNamespace(null), TimeProvider.System), _units, TimeProvider.System), _units, _node.Events);

    /// <summary>Returns the types of the VM's events. They are stored in order, so a later one shows that none is missing.</summary>
    private async Task<string[]> EventsAsync()
    {
        _node.Events.Add(new("Tests", "", "End"), "", null, null, ("vm", "other"));
        await Until.SeenAsync("the events are stored", () => Task.FromResult(_node.Events.Last(1, "other").Count == 1 ? null : "not yet"));
        return [.. _node.Events.Last(10, Vm).Select(e => e.Type)];
    }
}

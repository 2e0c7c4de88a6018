using Kcore.Daemon.Programs;
using Kcore.TestKit;

namespace Kcore.Daemon.Tests.Programs;

[Collection(nameof(Alone))]
public sealed class SystemdSupervisorTests : IDisposable
{
    private static readonly ProgramDescription Server = new("test.service", "a test", "/bin/true", []) { ReportsStart = true };

    private readonly ScriptedHost _host = new();

    public void Dispose() => _host.Dispose();

    [Theory]
    [InlineData("[ $1 != show ] || hang", "")]
    [InlineData("", "hang")]
    [InlineData("[ $1 != is-active ] || hang", "")]
    public async Task A_start_without_an_answer_is_no_failure_and_stops_nothing(string systemctl, string run)
    {
        _host.Script("systemctl", systemctl);
        _host.Script("systemd-run", run);

        var late = await Assert.ThrowsAsync<LateAnswerException>(() => _host.RunAsync(_host.Systemd().StartAsync(Server, CancellationToken.None)));

        Assert.StartsWith("this host is slow: ", late.Message, StringComparison.Ordinal);
        Assert.DoesNotContain(_host.Calls, c => c.StartsWith("systemctl stop", StringComparison.Ordinal));
    }

    [Fact]
    public async Task A_reload_that_takes_longer_than_other_commands_succeeds()
    {
        _host.Script("systemctl", "touch begun; until [ -e go ]; do sleep 0.01; done");

        Task<string?> install = _host.Systemd().InstallAsync([Server with { Lifetime = UnitLifetime.StartsAtBoot }], CancellationToken.None);
        await Until.SeenAsync("the reload has begun", () => Task.FromResult(File.Exists(_host.PathOf("begun")) ? null : "not yet"));
        _host.Advance(4 * UnitCommands.Timeout);
        await File.WriteAllTextAsync(_host.PathOf("go"), "");

        Assert.Null(await install);
    }

    [Fact]
    public async Task A_reload_without_an_answer_is_repeated()
    {
        ProgramDescription[] units = [Server with { Lifetime = UnitLifetime.StartsAtBoot }];
        SystemdSupervisor systemd = _host.Systemd();
        _host.Script("systemctl", "hang");
        await Assert.ThrowsAsync<LateAnswerException>(() =>
            _host.RunAsync(systemd.InstallAsync(units, CancellationToken.None), SystemdSupervisor.ReloadLimit));

        _host.Script("systemctl", "");
        Assert.Null(await systemd.InstallAsync(units, CancellationToken.None));
        Assert.Null(await systemd.InstallAsync(units, CancellationToken.None));

        Assert.Equal(["systemctl daemon-reload", "systemctl daemon-reload"], _host.Calls);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_transient_unit_with_other_arguments_is_replaced_with_a_reload_only_if_another_unit_keeps_it_loaded(bool isReferenced)
    {
        await File.WriteAllTextAsync(_host.PathOf(Server.Unit), "");
        await File.WriteAllTextAsync(_host.PathOf("state"), "LoadState=loaded\nExecStart={ argv[]=/bin/true earlier ; }\n");
        _host.Script("systemd-run", "[ ! -s state ]");
        _host.Script("systemctl", $"""
            case $1 in
              show) cat state ;;
              stop) {(isReferenced ? "" : ": > state")} ;;
              daemon-reload) [ -e {Server.Unit} ] || : > state ;;
            esac
            """);

        Assert.Null(await _host.Systemd().StartAsync(Server, CancellationToken.None));

        Assert.Equal(isReferenced, _host.Calls.Contains("systemctl daemon-reload", StringComparer.Ordinal));
    }

    [Fact]
    public async Task A_start_that_is_refused_while_the_host_shuts_down_waits_for_the_end_of_the_daemon()
    {
        _host.Script("systemctl", "[ $1 != is-system-running ] || cat state");
        _host.Script("systemd-run", "echo refused >&2; exit 1");
        await File.WriteAllTextAsync(_host.PathOf("state"), "stopping\n");
        using var stop = new CancellationTokenSource();

        Task<string?> start = _host.Systemd().StartAsync(Server, stop.Token);
        await Until.SeenAsync(TimeSpan.FromSeconds(30), "the start waits", () =>
            Task.FromResult(_host.Calls.Count(c => c == "systemctl is-system-running") > 1 ? null : "it has not asked twice"));
        await stop.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => start);

        await File.WriteAllTextAsync(_host.PathOf("state"), "running\n");
        Assert.Equal("systemd-run failed: refused", await _host.Systemd().StartAsync(Server, CancellationToken.None));
    }

    [Fact]
    public async Task Programs_do_not_get_the_socket_for_notifications_of_the_daemon()
    {
        Environment.SetEnvironmentVariable(UnitCommands.NotifySocket, _host.PathOf("notify"));
        try
        {
            string show = _host.Script("show", "echo ${NOTIFY_SOCKET-none}");
            Assert.Equal(("none\n", null), await new UnitCommands(_host).AskAsync(show, [], CancellationToken.None));
        }
        finally
        {
            Environment.SetEnvironmentVariable(UnitCommands.NotifySocket, null);
        }
    }
}

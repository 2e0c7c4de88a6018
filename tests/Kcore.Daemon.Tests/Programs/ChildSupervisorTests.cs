using Kcore.Daemon.Programs;
using Kcore.TestKit;

namespace Kcore.Daemon.Tests.Programs;

/// <summary>Programs that run as children of the daemon. The tests start real processes and end them.</summary>
public sealed class ChildSupervisorTests : IDisposable
{
    /// <summary>The kernel lists such a process as ended before it has an exit code. The same happens to a hypervisor whose threads end one after the other.</summary>
    private const string MainThreadEndsFirst = "exec /usr/bin/python3 -c 'import ctypes, os, threading; threading.Timer(1, os._exit, [0]).start(); ctypes.CDLL(None).pthread_exit(0)'";

    private static readonly TimeSpan Limit = TimeSpan.FromMinutes(1);
    private readonly string _folder = Directory.CreateTempSubdirectory("kcore-children-").FullName;
    private readonly ChildSupervisor _supervisor = new(HomeNamespace.OfProcess, TimeProvider.System);

    public void Dispose() => Directory.Delete(_folder, recursive: true);

    [Fact]
    public async Task A_later_daemon_finds_the_program_and_can_end_it()
    {
        ProgramDescription program = Shell("echo \"$1\"; exec sleep 602", "it's $HOME 50%") with { Recognises = line => line is ["sleep", "602"] };
        Assert.Null(await _supervisor.StartAsync(program, CancellationToken.None));
        ChildSupervisor later = new(HomeNamespace.OfProcess, TimeProvider.System);

        ProgramState seen = (await later.ReadAsync([program], CancellationToken.None))[program.Unit];
        Assert.Equal((ProgramActivity.Running, (await ReadAsync(program)).Pid), (seen.Activity, seen.Pid));
        Assert.InRange(seen.RunningSince!.Value, DateTimeOffset.UtcNow - Limit, DateTimeOffset.UtcNow + TimeSpan.FromSeconds(1));

        await later.StopAsync(program, Limit, CancellationToken.None);
        Assert.Equal(ProgramActivity.Stopped, (await later.ReadAsync([program], CancellationToken.None))[program.Unit].Activity);
        Assert.Equal("it's $HOME 50%\n", await File.ReadAllTextAsync(program.Output!));
    }

    [Theory]
    [InlineData("exit 0", nameof(ProgramActivity.Stopped), "success", 0)]
    [InlineData("exit 3", nameof(ProgramActivity.Failed), "exit-code", 3)]
    [InlineData("kill -9 $$", nameof(ProgramActivity.Failed), "signal", 9)]
    [InlineData(MainThreadEndsFirst, nameof(ProgramActivity.Stopped), "success", 0)]
    public async Task How_a_program_ended_is_known_to_the_daemon_that_started_it(string end, string activity, string result, int status)
    {
        string gate = Path.Combine(_folder, "gate");
        ProgramDescription program = Shell($"while [ ! -e '{gate}' ]; do sleep 0.01; done; {end}");
        Assert.Null(await _supervisor.StartAsync(program, CancellationToken.None));
        Assert.Equal(ProgramActivity.Running, (await ReadAsync(program)).Activity);

        await File.WriteAllTextAsync(gate, "");
        ProgramState state;
        using CancellationTokenSource late = new(Limit);
        while ((state = await ReadAsync(program)).Activity == ProgramActivity.Running)
        {
            await Task.Delay(10, late.Token);
        }

        Assert.Equal((activity, result, status), (state.Activity.ToString(), state.Result, state.ExitStatus));
    }

    [Fact]
    public async Task A_program_that_does_not_end_is_killed_after_the_limit()
    {
        ProgramDescription program = Shell("trap '' TERM; echo; while :; do sleep 1; done");
        Assert.Null(await _supervisor.StartAsync(program, CancellationToken.None));
        using CancellationTokenSource late = new(Limit);
        while (new FileInfo(program.Output!).Length == 0)
        {
            await Task.Delay(10, late.Token);
        }

        await _supervisor.StopAsync(program, TimeSpan.FromMilliseconds(100), CancellationToken.None);

        Assert.NotEqual(ProgramActivity.Running, (await ReadAsync(program)).Activity);
    }

    [Fact]
    public async Task A_program_of_another_user_has_no_capabilities()
    {
        Assert.SkipUnless(Environment.IsPrivilegedProcess, "needs root");
        ProgramDescription program = Shell("grep -E 'Uid|CapBnd|CapPrm|NoNewPrivs' /proc/self/status; exec sleep 601") with
        {
            User = "nobody",
            Recognises = line => line is ["sleep", "601"],
        };
        Assert.Null(await _supervisor.StartAsync(program, CancellationToken.None));
        await _supervisor.StopAsync(program, Limit, CancellationToken.None);

        string[] lines = [.. (await File.ReadAllLinesAsync(program.Output!)).Order(StringComparer.Ordinal)];
        Assert.Equal(["CapBnd:\t0000000000000000", "CapPrm:\t0000000000000000", "NoNewPrivs:\t1", "Uid:\t65534\t65534\t65534\t65534"], lines);
    }

    [Fact]
    public void A_user_that_does_not_exist_is_left_out() =>
        Assert.Equal(["/bin/true"], ChildSupervisor.Command(new ProgramDescription("x", "x", "/bin/true", []), SystemUser.In(["root:x:0:0:root:/root:/bin/sh"], "kcore-vm")));

    [Fact]
    public void A_program_gets_the_group_of_its_user()
    {
        string[] command = ChildSupervisor.Command(
            new ProgramDescription("x", "x", "/bin/true", []), SystemUser.In(["kcore-vm2:x:1:2::/:/bin/sh", "kcore-vm:x:998:997::/:/bin/sh"], "kcore-vm"));

        Assert.Equal(["setpriv", "--reuid=998", "--regid=997"], command[..3]);
        Assert.Equal("/bin/true", command[^1]);
    }

    [Fact]
    public async Task A_program_that_is_not_installed_is_named() => Assert.Contains(
        "absent could not be started",
        await _supervisor.StartAsync(new ProgramDescription("x", "x", "/nowhere/absent", []), CancellationToken.None),
        StringComparison.Ordinal);

    [Fact]
    public async Task A_process_that_is_slow_to_become_its_program_counts_as_running()
    {
        using var host = new ScriptedHost();
        ChildSupervisor supervisor = new(HomeNamespace.OfProcess, host);
        ProgramDescription program = Shell("exec sleep 604") with { Recognises = _ => false };

        Task<string?> start = supervisor.StartAsync(program, CancellationToken.None);
        await Until.SeenAsync(Limit, "the shell has ended", () =>
            Task.FromResult(RunningProcess.FindAll((_, line) => line is ["sleep", "604"] ? "" : null).Any() ? null : "it still runs"));
        host.Advance(Limit);
        Assert.Null(await start);

        ProgramState seen = (await supervisor.ReadAsync([program], CancellationToken.None))[program.Unit];
        Assert.Equal(ProgramActivity.Running, seen.Activity);
        RunningProcess.Find(seen.Pid, _ => true)!.EndAtOnce();
    }

    /// <summary>The command line contains the folder of this test, so that no other shell is mistaken for this program.</summary>
    private ProgramDescription Shell(string script, string argument = "") =>
        new("test.service", "a test", "/bin/sh", ["-c", script, _folder, argument]) { Output = Path.Combine(_folder, "output") };

    private async Task<ProgramState> ReadAsync(ProgramDescription program) =>
        (await _supervisor.ReadAsync([program], CancellationToken.None))[program.Unit];
}

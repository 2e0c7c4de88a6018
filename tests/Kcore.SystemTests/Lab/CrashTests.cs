using Kcore.SystemTests.Systemd;
using Kcore.TestKit;
using Kcore.TestKit.Crashes;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;

namespace Kcore.SystemTests.Lab;

/// <summary>A test fails if one of its daemons crashes, although the test itself checks nothing.</summary>
public sealed class CrashTests(ITestOutputHelper output)
{
    [Theory]
    [InlineData("nothing")]
    [InlineData("start")]
    [InlineData("kill")]
    public Task An_aborted_daemon_fails_the_test_whatever_it_does_next(string next) => FailsAsync("ended unplanned with 134", async node =>
    {
        // A build for the .NET runtime ignores the first of these signals.
        await Until.SeenAsync("the daemon ends", async () =>
            node.IsRunning ? $"{await Command.RunAsync("kill", ["-ABRT", $"{node.Pid}"])}" : null);
        await (next == "kill" ? node.KillAsync() : Task.CompletedTask);
        if (next == "start")
        {
            node.Start();
        }
    });

    [Theory]
    [InlineData("")]
    [InlineData("WRN [1511] kcored transfer: ")]
    public Task An_exception_in_the_log_fails_the_test(string prefix) => FailsAsync(nameof(FormatException), async node =>
    {
        await node.TerminateAsync();
        string trace = $"{Record.Exception(() => Guid.Parse("none"))}";
        await File.AppendAllLinesAsync(node.LogPath, trace.Split('\n').Select(line => prefix + line));
    });

    [Fact]
    public async Task A_daemon_that_systemd_starts_again_fails_the_test_also_after_a_power_cut()
    {
        Skip.For(SystemdLan.WhyNot());
        DaemonCrashedException crashed = await Assert.ThrowsAsync<DaemonCrashedException>(async () =>
        {
            await using SystemdLan lan = await SystemdLan.BootAsync(2, losesUnflushed: true);
            await Task.WhenAll(lan.Hosts.Zip(["KILL", "TERM"], async (host, signal) =>
            {
                await InstalledCluster.InstallAsync(host, PackageFile.Find(), new string('a', 64));
                await host.RunAsync("systemctl", "kill", "--kill-who=main", $"--signal={signal}", "kcored");
                await Until.SeenAsync("systemd starts the daemon again", async () =>
                    (await host.JournalAsync("kcored")).Contains("Scheduled restart", StringComparison.Ordinal) ? null : "not yet");
            }));
            await lan.Hosts[0].PowerOffAsync();
        });

        output.WriteLine(crashed.Message);
        Assert.Contains("h1 has ended unplanned with 9/KILL", crashed.Message, StringComparison.Ordinal);
        Assert.Contains("h2 has ended unplanned with 0/SUCCESS", crashed.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void A_change_that_the_handlers_have_missed_fails_the_test()
    {
        CrashRecord record = new("h1");
        record.ReadLog(["ERR The handlers have missed fdb vxlan7 flood -> 192.0.2.1, or the kernel has not reported its change"]);

        string message = Assert.Throws<DaemonCrashedException>(() => CrashRecord.ThrowIfAny(record)).Message;
        Assert.Contains("fdb vxlan7", message, StringComparison.Ordinal);
    }

    [Fact]
    public void A_planned_exit_excuses_neither_an_exception_nor_an_exit_in_the_next_test()
    {
        const string Killed = "h1 systemd[1]: kcored.service: Main process exited, code=killed, status=9/KILL\n";
        const string First = $"1.0 {Killed}2.0 h1 kcored[7]: System.IO.IOException: lost\n2.0 h1 kcored[7]:    at Kcore.Run() + 0x1\n";
        CrashRecord record = new("h1");
        record.Plan("9/KILL");

        Assert.Equal(["The daemon of h1 has logged an unhandled exception:"], Read(First));
        Assert.Equal(["The daemon of h1 has ended unplanned with 9/KILL:"], Read($"{First}3.0 {Killed}"));

        IEnumerable<string> Read(string journal)
        {
            record.ReadJournal(journal);
            return Assert.Throws<DaemonCrashedException>(() => CrashRecord.ThrowIfAny(record)).Message.Split('\n')
                .Where(line => line.EndsWith(':'));
        }
    }

    private async Task FailsAsync(string expected, Func<LanNode, Task> test)
    {
        Requires.Kernel();
        DaemonCrashedException crashed = await Assert.ThrowsAsync<DaemonCrashedException>(() => OwnLan.OnAsync(1, output, async lan =>
        {
            lan.Nodes[0].Start(new DaemonSettings { Mdns = false });
            await lan.Nodes[0].AnswersAsync();
            await test(lan.Nodes[0]);
        }));
        Assert.Contains(expected, crashed.Message, StringComparison.Ordinal);
    }
}

using System.Collections.Immutable;
using Kcore.Daemon.Dataplane.Hosts;
using Kcore.Daemon.Dhcp;
using Kcore.Daemon.Findings;

namespace Kcore.Daemon.Tests.Dhcp;

public sealed class NameServerWatchTests
{
    private static readonly ImmutableArray<string> Servers = ["192.0.2.53", "192.0.2.54"];

    [Fact]
    public void Servers_that_have_answered_before_are_a_failure_also_after_a_restart_and_others_a_warning()
    {
        NameServerWatch first = new([]);
        Assert.Equal(Severity.Warning, Miss(first, Servers, NameServerWatch.SilentProbes)?.Severity);
        first.Heard(Servers[1]);
        first.Clear();
        Assert.Null(first.Finding);

        Finding? found = Miss(new NameServerWatch(first.Answered), Servers, NameServerWatch.SilentProbes);
        Assert.Equal(
            (Severity.Failure, "guests resolve no names outside of the cluster: no name server in /etc/resolv.conf answers (192.0.2.53, 192.0.2.54)"),
            (found?.Severity, found?.Text));
    }

    [Fact]
    public void An_answer_or_other_servers_start_the_count_again()
    {
        NameServerWatch watch = new(Servers);
        Assert.Null(Miss(watch, Servers, NameServerWatch.SilentProbes - 1));
        watch.Clear();
        Assert.Null(Miss(watch, Servers, NameServerWatch.SilentProbes - 1));
        Assert.NotNull(Miss(watch, Servers, 1));
        Assert.Null(Miss(watch, ["192.0.2.55"], 1));
        Assert.True(watch.IsInDoubt);
    }

    [Theory]
    [InlineData("", "")]
    [InlineData("192.0.2.53", "192.0.2.53")]
    [InlineData("127.0.0.53", "127.0.0.53; 192.0.2.53 192.0.2.54")]
    public void The_servers_behind_systemd_resolved_are_probed_too(string host, string probed) => Assert.Equal(
        probed,
        string.Join("; ", NameServerWatch
            .ListsOf(new ResolvConf([.. host.Split(' ', StringSplitOptions.RemoveEmptyEntries)], []), () => new ResolvConf(Servers, []))
            .Select(list => string.Join(' ', list.Servers))));

    private static Finding? Miss(NameServerWatch watch, ImmutableArray<string> servers, int times)
    {
        for (int i = 0; i < times; i++)
        {
            watch.Missed(ResolvConf.HostPath, servers);
        }

        return watch.Finding;
    }
}

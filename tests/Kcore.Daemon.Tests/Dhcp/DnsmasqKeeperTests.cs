using Kcore.Daemon.Dhcp;
using Kcore.Daemon.Programs;
using Kcore.Daemon.Tests.Programs;
using Microsoft.Extensions.Logging.Abstractions;

namespace Kcore.Daemon.Tests.Dhcp;

public sealed class DnsmasqKeeperTests : IDisposable
{
    private readonly ScriptedHost _host = new();

    public void Dispose() => _host.Dispose();

    [Fact]
    public async Task The_file_in_which_an_earlier_version_had_all_names_is_removed()
    {
        (DnsmasqFiles files, DnsmasqKeeper keeper) = Create();
        files.Write(files.HostsOf(DnsResolver.Name), "10.0.0.2 web\n");

        await keeper.KeepAsync(new DnsResolver(["kbr-lan"], [], "1"), look: true, new(() => []), CancellationToken.None);

        Assert.False(File.Exists(files.HostsOf(DnsResolver.Name)));
    }

    [Theory]
    [InlineData(1_000, 1_000)]
    [InlineData(100_000, 200)]
    public async Task A_long_log_is_cut_to_its_last_lines_in_the_file_that_dnsmasq_has_open(int written, int kept)
    {
        (DnsmasqFiles files, DnsmasqKeeper keeper) = Create();
        string[] lines = [.. Enumerable.Range(0, written).Select(number => $"line {number}\n")];
        files.Write(files.LogOf(DnsResolver.Name), lines);
        using var log = new StreamReader(File.Open(files.LogOf(DnsResolver.Name), FileMode.Open, FileAccess.Read, FileShare.ReadWrite));

        await keeper.KeepAsync(new DnsResolver(["kbr-lan"], [], "1"), look: true, new(() => []), CancellationToken.None);

        Assert.Equal(string.Concat(lines[^kept..]), await log.ReadToEndAsync());
    }

    private (DnsmasqFiles Files, DnsmasqKeeper Keeper) Create()
    {
        _host.Script("systemctl", "");
        _host.Script("systemd-run", "");
        var files = new DnsmasqFiles(_host.PathOf("dns"));
        return (files, new DnsmasqKeeper(
            DnsResolver.Name, files, _host.Systemd(), new ProcessEnds(), HomeNamespace.OfProcess, null!, _host, NullLogger.Instance));
    }
}

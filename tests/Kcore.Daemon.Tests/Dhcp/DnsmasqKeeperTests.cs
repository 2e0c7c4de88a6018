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
    public async Task The_last_name_disappears_from_the_file()
    {
        (DnsmasqFiles files, DnsmasqKeeper keeper) = Create();
        var resolver = new DnsResolver(["kbr-lan"], [], ["10.0.0.2 web\n"]);

        await keeper.KeepAsync(resolver, look: true, new(() => []), CancellationToken.None);
        Assert.Equal("10.0.0.2 web\n", DnsmasqFiles.Read(files.HostsOf(DnsResolver.Name)));

        await keeper.KeepAsync(resolver with { Names = [] }, look: true, new(() => []), CancellationToken.None);
        Assert.Equal("", DnsmasqFiles.Read(files.HostsOf(DnsResolver.Name)));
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

        await keeper.KeepAsync(new DnsResolver(["kbr-lan"], [], []), look: true, new(() => []), CancellationToken.None);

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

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
        _host.Script("systemctl", "");
        _host.Script("systemd-run", "");
        var files = new DnsmasqFiles(_host.PathOf("dns"));
        var keeper =
            new DnsmasqKeeper(DnsResolver.Name, files, _host.Systemd(), new ProcessEnds(), HomeNamespace.OfProcess, null!, _host, NullLogger.Instance);
        var resolver = new DnsResolver(["kbr-lan"], [], ["10.0.0.2 web\n"]);

        await keeper.KeepAsync(resolver, look: true, new(() => []), CancellationToken.None);
        Assert.Equal("10.0.0.2 web\n", DnsmasqFiles.Read(files.HostsOf(DnsResolver.Name)));

        await keeper.KeepAsync(resolver with { Names = [] }, look: true, new(() => []), CancellationToken.None);
        Assert.Equal("", DnsmasqFiles.Read(files.HostsOf(DnsResolver.Name)));
    }
}

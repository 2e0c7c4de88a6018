using Kcore.Daemon.Catalog;
using Kcore.Daemon.Operations.Drains;
using Kcore.Daemon.Programs;
using Kcore.Daemon.Tests.Programs;

namespace Kcore.Daemon.Tests.Operations.Drains;

/// <summary>A script stands for systemctl.</summary>
public sealed class OwnUnitTests : IDisposable
{
    private readonly ScriptedHost _host = new();

    [Theory]
    [InlineData("echo 0")]
    [InlineData("echo $$")]
    [InlineData("echo 'System has not been booted with systemd' >&2; exit 1")]
    public async Task A_daemon_that_is_not_the_service_of_its_host_neither_reboots_it_nor_reads_its_journal(string show)
    {
        OwnUnit unit = UnitWith(show);
        await Assert.ThrowsAsync<RefusedException>(() => unit.RebootAsync(refills: false, default));
        RefusedException refusal = await Assert.ThrowsAsync<RefusedException>(() => unit.ReadJournalAsync(onlyWarnings: false, default));
        Assert.StartsWith("node a has no journal", refusal.Message, StringComparison.Ordinal);
        Assert.Equal("show\nshow\n", await File.ReadAllTextAsync(_host.PathOf("verbs")));
    }

    [Fact]
    public async Task The_service_reboots_its_host()
    {
        await UnitWith($"echo {Environment.ProcessId}").RebootAsync(refills: false, default);
        Assert.Equal("show\nreboot\n", await File.ReadAllTextAsync(_host.PathOf("verbs")));
    }

    public void Dispose() => _host.Dispose();

    private OwnUnit UnitWith(string show)
    {
        string script = _host.Script("systemctl", $"echo $1 >> {_host.PathOf("verbs")}; {show}");
        return new OwnUnit("a", new UnitCommands(_host, Path.GetDirectoryName(script)!));
    }
}

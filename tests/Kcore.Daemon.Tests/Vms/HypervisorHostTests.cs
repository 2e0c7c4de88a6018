using Kcore.Daemon.Hosting;
using Kcore.Daemon.Programs;
using Kcore.Daemon.Tests.Programs;
using Kcore.Daemon.Vms.Drivers;

namespace Kcore.Daemon.Tests.Vms;

public sealed class HypervisorHostTests
{
    [Theory]
    [InlineData("--version")]
    [InlineData("-machine")]
    public async Task A_hypervisor_that_answers_late_does_not_count_as_missing(string question)
    {
        using var host = new ScriptedHost();
        string qemu = host.Script("qemu", $"[ -e fast ] || [ $1 != {question} ] || hang; echo QEMU emulator version 9.1.0");
        using var hypervisors = new HypervisorHost(new CapabilityProbe(new VmOptions { Qemu = qemu }, host), host);
        await Assert.ThrowsAsync<LateAnswerException>(() => host.RunAsync(hypervisors.CapabilitiesAsync(CancellationToken.None)));
        Assert.Equal(2, host.Calls.Count(c => c.Contains(question, StringComparison.Ordinal)));

        await File.WriteAllTextAsync(host.PathOf("fast"), "");
        HostCapabilities known = await hypervisors.CapabilitiesAsync(CancellationToken.None);
        Assert.NotNull(known.Qemu);

        File.Delete(host.PathOf("fast"));
        host.Advance(TimeSpan.FromHours(1));
        Assert.Same(known, await host.RunAsync(hypervisors.CapabilitiesAsync(CancellationToken.None)));
    }
}

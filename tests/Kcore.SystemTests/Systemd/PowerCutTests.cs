using System.Globalization;
using System.Text.Json;
using Kcore.Contracts;
using Kcore.SystemTests.Vms;
using Kcore.TestKit;
using Kcore.TestKit.Processes;

namespace Kcore.SystemTests.Systemd;

/// <summary>A VM that was created survives a power failure of its host, however soon it comes.</summary>
public sealed class PowerCutTests(ITestOutputHelper output)
{
    private const string Firmware = "/usr/share/OVMF";

    private static readonly TimeSpan _timeout = TimeSpan.FromMinutes(3);

    [Fact]
    public Task A_VM_is_back_at_its_address_after_a_power_cut_right_after_its_creation() => CutAsync(0);

    [Trait("Category", "slow")]
    [Fact]
    public Task Every_VM_is_back_at_its_address_after_a_series_of_power_cuts() => CutAsync(0, 1, 3, 8);

    /// <param name="moments">Seconds between the answer of <c>kctl create vm</c> and the power failure.</param>
    private async Task CutAsync(params int[] moments)
    {
        Skip.For(SystemdLan.WhyNot());
        Assert.SkipUnless(Directory.Exists(Firmware), $"{Firmware} is missing (apt-get install ovmf)");
        string image = await RequiresVms.TinyAsync();
        await using SystemdLan lan = await SystemdLan.BootAsync(1, losesUnflushed: true);
        SystemdHost host = lan.Hosts[0];
        await HypervisorFiles.InstallAsync(host, Firmware);
        File.Copy(PackageFile.Find(), host.PathOf(InstalledCluster.PackageInHost));
        File.Copy(image, host.PathOf("/root/tiny.raw"));
        (await host.TryAsync(["dpkg", "--install", InstalledCluster.PackageInHost], _timeout)).OrThrow();
        await host.RunAsync("kctl", "create", "network", "private", "--type", "vxlan", "--gateway-ip", "10.250.0.1", "--wait");

        // The files of the test are no part of what it examines.
        await host.RunAsync("sync");
        List<VmSummary> vms = [];
        foreach (int seconds in moments)
        {
            CommandResult created = await host.TryAsync(
                [
                    "kctl", "create", "vm", string.Create(CultureInfo.InvariantCulture, $"after-{seconds}s"),
                    "--network", "private", "--image", "/root/tiny.raw", "--cpus", "1", "--memory", "192", "--disk", "1", "-o", "json",
                ],
                _timeout);
            vms.Add(JsonSerializer.Deserialize(created.OrThrow().Stdout, ApiJson.Default.VmReceipt)!.Vm);
            await Task.Delay(TimeSpan.FromSeconds(seconds));
            await host.PowerOffAsync();
            await host.PowerOnAsync(_timeout);
        }

        try
        {
            await Task.WhenAll(vms.Select(vm => Until.SeenAsync(_timeout, $"{vm.Name} answers at {vm.Address}", async () =>
                (await host.TryAsync("ping", "-c", "1", "-W", "1", vm.Address!)) is { ExitCode: 0 } ? null : "no answer")));
        }
        catch (NotInTimeException)
        {
            output.WriteLine((await host.TryAsync("kctl", "get", "vms", "-o", "wide")).Stdout);
            output.WriteLine(await host.JournalAsync("kcored"));
            throw;
        }
    }
}

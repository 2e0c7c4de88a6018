using System.Globalization;
using System.Text.Json;
using Kcore.Contracts;
using Kcore.SystemTests.Vms;
using Kcore.TestKit;
using Kcore.TestKit.Processes;
using Kcore.TestKit.Vms;

namespace Kcore.SystemTests.Systemd;

/// <summary>Two servers and a witness, installed as <c>docs/guide/high-availability.md</c> says. A host without power loses what it has not flushed.</summary>
[Trait("Category", "slow")]
public sealed class WitnessPowerCutTests(ITestOutputHelper output)
{
    private const string Vm = "db-01", Image = "/root/tiny.raw", Package = InstalledCluster.PackageInHost;

    /// <summary>The guest writes rising numbers to the first disk all the time, and one number to the second disk during each outage.</summary>
    private const string Busy = "busy", Quiet = "quiet";

    private static readonly TimeSpan Timeout = TimeSpan.FromMinutes(3);

    private string _address = "";
    private volatile int _flushed;
    private int _outages;

    [Fact]
    public async Task A_power_cut_of_each_of_the_three_hosts_loses_no_flushed_write()
    {
        Skip.For(SystemdLan.WhyNot());
        string image = await RequiresVms.TinyAsync();
        await using SystemdLan lan = await SystemdLan.BootAsync(3, losesUnflushed: true);
        (SystemdHost first, SystemdHost second, SystemdHost witness) = (lan.Hosts[0], lan.Hosts[1], lan.Hosts[2]);
        await InstallAsync(first, second, witness);
        File.Copy(image, first.PathOf(Image));
        await Task.WhenAll(lan.Hosts.Select(host => host.RunAsync("sync")));
        await CreateAsync(first);

        await CutAsync(witness, survivor: first);
        await CutAsync(second, survivor: first);
        await CutAsync(first, survivor: second);

        Assert.Contains("voter,witness", await witness.RunAsync("kctl", "get", "nodes"), StringComparison.Ordinal);
        Assert.Contains($"the replica of VM {Vm}", (await first.TryAsync("kctl", "node", "install", "--witness")).Stderr, StringComparison.Ordinal);
        await ProtectedAsync(second);
        await witness.RunAsync("kctl", "node", "install", "--witness=false");
        await witness.RunAsync("kctl", "attach", "nic", "box", "--network", "private");
    }

    /// <param name="witnessAddress">Null means its address in the LAN.</param>
    internal static async Task InstallAsync(
        SystemdHost first, SystemdHost second, SystemdHost witness, string? package = null, string? witnessAddress = null)
    {
        await Task.WhenAll(HypervisorFiles.InstallAsync(first), HypervisorFiles.InstallAsync(second));
        await RootLogin.AllowAsync(first, second, witness);
        File.Copy(package ?? PackageFile.Find(), first.PathOf(Package));
        (await first.TryAsync(["apt-get", "install", "--yes", Package], Timeout)).OrThrow();
        (await first.TryAsync(["kctl", "node", "install", "--ssh", $"root@{second.Address}", "--package", Package], Timeout)).OrThrow();
        string target = $"root@{witnessAddress ?? witness.Address.ToString()}";
        (await first.TryAsync(["kctl", "node", "install", "--ssh", target, "--package", Package, "--witness"], Timeout)).OrThrow();
        await Until.SeenAsync(Timeout, "the witness votes", async () =>
            await first.RunAsync("kctl", "get", "nodes") is var nodes && nodes.Contains("voter,witness", StringComparison.Ordinal) ? null : nodes);
    }

    private static Task<TimeSpan> ProtectedAsync(SystemdHost host) => Until.SeenAsync(Timeout, $"the VM runs on {host.Name} and is protected", async () =>
    {
        CommandResult answer = await host.TryAsync("kctl", "describe", "vm", Vm, "-o", "json");
        VmDetail? vm = answer.ExitCode == 0 ? JsonSerializer.Deserialize(answer.Stdout, ApiJson.Default.VmDetail) : null;
        return vm is { Copy.IsComplete: true, Summary.State: "Running" } && vm.Summary.Node == host.Name ? null : answer.ToString();
    });

    private async Task CreateAsync(SystemdHost host)
    {
        await host.RunAsync("kctl", "create", "network", "private", "--type", "vxlan", "--gateway-ip", "10.250.0.1", "--wait");
        CommandResult created = await host.TryAsync(["kctl", .. TestVm.CreateWords(Vm, "private", Image, "--wait", "-o", "json")], Timeout);
        _address = JsonSerializer.Deserialize(created.OrThrow().Stdout, ApiJson.Default.VmReceipt)!.Vm.Address!;
        foreach (string disk in (string[])[Busy, Quiet])
        {
            await host.RunAsync("kctl", "attach", "disk", Vm, "--size", "128M", "--name", disk);
            await AskAsync(host, $"{disk}=0");
        }

        await host.RunAsync("kctl", "set", "vm", Vm, "--protect");
        await ProtectedAsync(host);
    }

    /// <param name="survivor">The server that has the VM after the power cut.</param>
    private async Task CutAsync(SystemdHost victim, SystemdHost survivor)
    {
        Task cut = PowerOffAsync(victim, afterWrite: _flushed + 10);
        while (!cut.IsCompleted)
        {
            _flushed = await TryAskAsync(survivor, $"{Busy}={_flushed + 1}") ?? _flushed;
        }

        await cut;
        int found = await AskAsync(survivor, Busy);
        output.WriteLine($"power cut of {victim.Name}: the guest had flushed write {_flushed}, and its disk has write {found}");
        Assert.InRange(found, _flushed, _flushed + 1);
        Assert.Equal(_outages, await AskAsync(survivor, Quiet));

        // A server that returns must get this write, which nothing repeats.
        await AskAsync(survivor, $"{Quiet}={++_outages}");
        await Until.SeenAsync(Timeout, $"{victim.Name} is missed", async () =>
            await survivor.RunAsync("kctl", "get", "nodes") is var nodes && nodes.Contains(" dead ", StringComparison.Ordinal) ? null : nodes);
        await victim.PowerOnAsync(Timeout);
        await ProtectedAsync(survivor);
    }

    private async Task PowerOffAsync(SystemdHost host, int afterWrite)
    {
        await Until.SeenAsync(Timeout, "the guest writes", () => Task.FromResult(_flushed >= afterWrite ? null : $"{_flushed} writes"));
        await host.PowerOffAsync();
    }

    private async Task<int> AskAsync(SystemdHost from, string query)
    {
        int? number = null;
        await Until.SeenAsync(Timeout, $"the guest answers '{query}'", async () => (number = await TryAskAsync(from, query)) is null ? "no answer" : null);
        return number.GetValueOrDefault();
    }

    /// <summary>Returns the number on a disk of the guest. Null if the guest does not answer, or if its write has failed.</summary>
    /// <param name="query">The name of the disk. With <c>=NUMBER</c>, the guest first writes and flushes this number.</param>
    private async Task<int?> TryAskAsync(SystemdHost from, string query)
    {
        CommandResult answer = await from.TryAsync("curl", "--silent", "--noproxy", "*", "--max-time", "5", $"http://{_address}/cgi-bin/disk?{query}");
        return answer.Stdout.Trim().Split(": ") is ["128 MiB", var number] ? int.Parse(number, CultureInfo.InvariantCulture) : null;
    }
}

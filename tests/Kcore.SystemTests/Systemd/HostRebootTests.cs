using System.Text.Json;
using Kcore.Contracts;
using Kcore.TestKit;
using Kcore.TestKit.Processes;
using Kcore.TestKit.Vms;

namespace Kcore.SystemTests.Systemd;

[Trait("Category", "slow")]
public sealed class HostRebootTests(VmHosts cluster, ITestOutputHelper output) : HostsTest(cluster), IClassFixture<VmHosts>
{
    private static readonly TimeSpan Timeout = TimeSpan.FromMinutes(4);

    private SystemdHost Desk => Cluster.Hosts[0];

    private SystemdHost Target => Cluster.Hosts[1];

    [Fact]
    public async Task A_host_reboots_only_after_its_checks_and_gets_its_VMs_back()
    {
        await Cluster.AgreeAsync(Timeout);
        await KctlAsync(Desk, "create network private --type vxlan --gateway-ip 10.250.0.1 --wait");
        await KctlAsync(Target, "create network local --type nat --gateway-ip 10.251.0.1");
        BootSector.WriteImage(Target.PathOf("/root/sector.raw"));
        foreach (string vm in (string[])["mobile --network private --protect", "pinned --network local"])
        {
            await KctlAsync(Target, $"create vm {vm} --image /root/sector.raw --firmware bios --cpus 1 --memory 192 --disk 1");
        }

        await AtHomeAsync();
        await ReadyAsync();
        DateTimeOffset?[] started = [.. (await VmsAsync()).Select(vm => vm.StartedAt)];
        string next = (await RefusedAsync("h2", "'pinned'")).Split("Next: kctl ")[1].Trim();
        Assert.DoesNotContain("maintenance", await KctlAsync(Target, "events"), StringComparison.Ordinal);

        // If systemd refuses after the drain, the node leaves maintenance mode again.
        await Target.RunAsync("systemctl", "mask", "kcore-refill.service");
        await RefusedAsync("h2 --restart-vms", "masked");
        await ReadyAsync();
        await AtHomeAsync();

        // It also does after a cancellation.
        string begun = await CurlAsync("node/reboot?targetNode=h2", "--json", """{"restartVms":true}""");
        await KctlAsync(Desk, $"cancel task {JsonSerializer.Deserialize(begun, ApiJson.Default.ChangeReceipt)!.Task}");
        await Target.RunAsync("systemctl", "unmask", "kcore-refill.service");
        await ReadyAsync();
        await AtHomeAsync();

        await KctlAsync(Desk, next);
        await RefusedAsync("h3 --dry-run", "cannot reboot now");
        await Target.EndedAsync(Timeout);
        await RefusedAsync("h3", "node h2");
        await Target.PowerOnAsync(Timeout);
        await AtHomeAsync();
        await Until.SeenAsync(Timeout, "only the pinned VM has booted again", async () =>
            await VmsAsync() is var now && now[0].StartedAt == started[0] && now[1].StartedAt > started[1] ? null : $"{now[0]} {now[1]}");
        string events = await KctlAsync(Target, "events");
        Assert.Contains("asks its host to reboot", events, StringComparison.Ordinal);
        Assert.DoesNotMatch("interrupted|power cut", events);

        Assert.Contains("Stopped kcored.service", await CurlAsync("node/journal?targetNode=h2"), StringComparison.Ordinal);
        Assert.DoesNotContain("Stopped kcored", await CurlAsync("node/journal?targetNode=h2&warnings=true"), StringComparison.Ordinal);
    }

    private Task<string> CurlAsync(string path, params string[] more) =>
        Desk.RunAsync(["curl", "--silent", "--fail", "--unix-socket", "/run/kcore/kcored.sock", $"http://localhost/v1/{path}", .. more]);

    private async Task<CommandResult> TryAsync(SystemdHost host, string words)
    {
        CommandResult result = await host.TryAsync(["kctl", .. words.Split(' ')], Timeout);
        output.WriteLine($"kctl {words}\n{result.Stdout}{result.Stderr}");
        return result;
    }

    private async Task<string> KctlAsync(SystemdHost host, string words) => (await TryAsync(host, words)).OrThrow().Stdout;

    private async Task<string> RefusedAsync(string words, string cause)
    {
        CommandResult result = await TryAsync(Desk, $"node reboot {words}");
        Assert.NotEqual(0, result.ExitCode);
        Assert.Contains(cause, result.Stderr, StringComparison.Ordinal);
        return result.Stderr;
    }

    private async Task<VmSummary[]> VmsAsync() =>
    [
        .. JsonSerializer.Deserialize(await CurlAsync("vms"), ApiJson.Default.ImmutableArrayVmSummary)
            .OrderBy(vm => vm.Name, StringComparer.Ordinal),
    ];

    private async Task ReadyAsync() => await Until.SeenAsync(Timeout, "the dry run passes", async () =>
        await TryAsync(Desk, "node reboot h2 --restart-vms --dry-run") is { ExitCode: not 0 } refused ? refused.Stderr : null);

    private async Task AtHomeAsync() => await Until.SeenAsync(Timeout, "both VMs run on h2", async () =>
        await VmsAsync() is var vms && vms.Count(vm => vm is { Node: "h2", State: "Running", StartedAt: not null }) == 2
            ? null
            : string.Join('\n', vms.AsEnumerable()));
}

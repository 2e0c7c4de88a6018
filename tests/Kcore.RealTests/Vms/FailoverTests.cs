using System.Diagnostics;
using System.Globalization;
using Kcore.RealTests.Hosts;
using Kcore.TestKit;
using static Kcore.RealTests.Vms.GuestReports;

namespace Kcore.RealTests.Vms;

/// <summary>
/// High availability with the QEMU of Debian 13. The VM runs on h1, and has its replica on h2. h3 is the third voter, and receives the reports of the
/// guest (<c>tests/guests/tiny/probe.c</c>).
/// </summary>
[Collection(OwnHosts.Name)]
public sealed class FailoverTests(ITestOutputHelper output)
{
    private const string Journal = "journalctl --quiet --lines 60 --unit 'kcore*'";

    /// <summary>On an emulated host, each command takes seconds of the CPU that the transfer of the replica needs.</summary>
    private static readonly TimeSpan PollInterval = TimeSpan.FromSeconds(20);

    private readonly long _begun = Stopwatch.GetTimestamp();

    /// <param name="isQuietAtFirst">Whether the guest begins to write only after its migration.</param>
    [Theory]
    [InlineData("off", false)]
    [InlineData("on", false)]
    [InlineData("on", true)]
    public async Task A_guest_is_protected_migrates_and_has_its_flushed_records_after_the_failover(string mesh, bool isQuietAtFirst)
    {
        Skip.For(RealCluster.WhyNot);
        string package = PackageFile.Find();
        RealImage trixie = await RealImage.PrepareAsync(DebianRelease.Trixie);
        HostQemu qemu = await HostQemu.ChooseAsync(trixie);
        await using RealLan lan = await RealLan.CreateAsync();
        RealHost[] hosts = [new(lan, qemu, trixie, 1), new(lan, qemu, trixie, 2), new(lan, qemu, trixie, 3)];
        await Task.WhenAll(hosts.Select(host => host.CreateAsync()));
        Say("the hosts have booted");
        try
        {
            await RealCluster.InstallAsync(hosts, package);
            await hosts[0].RunAsync($"kctl set cluster --mesh {mesh}");
            foreach (RealHost host in hosts)
            {
                Assert.Equal(mesh == "on", await host.RunAsync("ip -oneline link show type wireguard") != "");
            }

            Say($"the cluster is installed, and the mesh is {mesh}");
            await FailOverAsync(hosts[0], hosts[1], hosts[2], isQuietAtFirst);
        }
        finally
        {
            foreach (RealHost host in hosts)
            {
                Say($"journal of {host.Name}\n{(await host.TryAsync(Journal)).Stdout}");
            }
        }
    }

    /// <summary>Returns the last record that the guest has reported. None of its writes may have failed.</summary>
    private static async Task<long> FlushedAsync(RealHost observer)
    {
        string[] report = (await observer.RunAsync($"grep -E '^[0-9]+ [0-9]+$' {Reports} | tail -n 1")).Split(' ');
        Assert.True(report[1] == "0", $"{report[1]} writes have failed in the guest");
        return long.Parse(report[0], CultureInfo.InvariantCulture);
    }

    private static Task<string> BootOfAsync(RealHost observer, string address) => observer.UntilAsync(
        "ip netns exec observer curl --silent --show-error --fail --connect-timeout 5 --max-time 120 "
            + $"--data 'cat /proc/sys/kernel/random/boot_id' http://{address}/cgi-bin/run");

    private async Task FailOverAsync(RealHost owner, RealHost replica, RealHost observer, bool isQuietAtFirst)
    {
        await ListenAsync(observer);
        string address = await CreateAsync(owner, "guarded");
        string boot = await BootOfAsync(observer, address);
        if (!isQuietAtFirst)
        {
            await ObserveAsync(observer, address);
            await WritesAsync(observer, 20);
            Say($"the guest writes: record {await FlushedAsync(observer)}");
        }

        await owner.RunAsync($"kctl set vm guarded --copy-on {replica.Name}");
        await ProtectedAsync(owner);
        await owner.RunAsync($"kctl move vm guarded --to {replica.Name}");
        (owner, replica) = (replica, owner);
        Say("the VM has migrated");
        await ProtectedAsync(owner);
        Assert.Equal(boot, (await ObserveAsync(observer, address))[0]);
        await WritesAsync(observer, 50);
        Say($"the guest writes: record {await FlushedAsync(observer)}");
        Say($"journal of {owner.Name} before its power cut\n{await owner.RunAsync(Journal)}");
        await ProtectedAsync(owner);

        await owner.CutPowerAsync();

        await replica.UntilAsync($"kctl get vms -o json | jq -e '.[] | ., (.node == \"{replica.Name}\" and .state == \"Running\")'");
        long flushed = await FlushedAsync(observer);
        string[] after = await ObserveAsync(observer, address);
        Say($"the guest had flushed record {flushed}, and answers after the failover: {string.Join(' ', after)}");
        Assert.NotEqual(boot, after[0]);
        Assert.InRange(long.Parse(after[2], CultureInfo.InvariantCulture), flushed, long.MaxValue);
        Assert.Equal("whole", after[3]);
        await KvmTests.AssertAcceleratedAsync(replica, "guarded");
        await WritesAsync(observer, 10);
        Assert.InRange(await FlushedAsync(observer), flushed + 1, long.MaxValue);
    }

    /// <summary>The output has each step of the transfer, so that a slow one can be told from one that hangs.</summary>
    private Task ProtectedAsync(RealHost owner) => Until.SeenAsync(2 * RealHost.Timeout, "the VM is protected", async () =>
    {
        string line = await owner.RunAsync("kctl describe vm guarded | grep Protected: | tr -s ' '");
        Say(line);
        if (line.StartsWith("Protected: yes", StringComparison.Ordinal))
        {
            return null;
        }

        await Task.Delay(PollInterval);
        return line;
    });

    private void Say(string text) => output.WriteLine($"{Stopwatch.GetElapsedTime(_begun).TotalSeconds:0} s: {text}");
}

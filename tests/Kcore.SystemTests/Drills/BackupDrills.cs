using Kcore.Contracts;
using Kcore.SystemTests.Backups;
using Kcore.SystemTests.Lab;
using Kcore.SystemTests.Vms;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;
using Kcore.TestKit.Vms;

namespace Kcore.SystemTests.Drills;

/// <summary>Only the offsite copy is left of a cluster.</summary>
public sealed class BackupDrills(ITestOutputHelper output)
{
    private const string Network = "private", Schedule = "nightly";

    [Trait(Drill.Procedure, "All hosts")]
    [Fact]
    public Task All_hosts_and_the_share_are_lost_and_an_SFTP_server_has_a_copy() => LoseTheSiteAsync(async lan => await SftpSite.StartAsync(lan));

    [Trait("Category", "slow")]
    [Trait(Drill.Procedure, "All hosts")]
    [Fact]
    public Task All_hosts_and_the_share_are_lost_and_an_S3_server_has_a_copy() => LoseTheSiteAsync(async lan => await S3Site.StartAsync(lan));

    /// <returns>The VM that runs.</returns>
    private static async Task<TestVm> CreateClusterAsync(LanNode node, OtherSite site, string share, string image)
    {
        node.Start(site.Settings);
        await node.AnswersAsync();
        (await node.KctlAsync("create", "network", Network, "--type", "vxlan", "--gateway-ip", "10.93.0.1", "--ipv6", "--wait")).OrThrow();
        TestVm web = await TestVm.CreateAsync(node, "web", Network, image, "--disk", "16M");
        await TestVm.CreateAsync(node, "db", Network, image, "--disk", "16M", "--stopped");
        (await node.KctlAsync("create", "group", "front", "--member", "web")).OrThrow();
        (await node.KctlAsync("create", "group", "back", "--member", "db", "--allow", "front:5432")).OrThrow();
        (await node.KctlAsync("publish", "8080:web:80", "--network", Network)).OrThrow();
        (await node.KctlOnHostAsync(
            "create", "schedule", Schedule, "--to", share, "--new", "--at", "01:00", "--at", "13:00", "--time-zone", "UTC", "--keep-last", "3",
            "--copy-to", site.Repository, "--password-file", site.PasswordFile, "--copy-keep-days", "30")).OrThrow();
        return web;
    }

    /// <summary>Lets the schedule back up all VMs, and waits until the other site has these backups.</summary>
    private static async Task BackUpAsync(LanNode node)
    {
        DateTimeOffset before = DateTimeOffset.UtcNow.AddSeconds(-1);
        (await node.KctlAsync("backup", "vm", "--all", "--schedule", Schedule)).OrThrow();
        await Until.SeenAsync(VmTimes.Boot, "the other site has the new backups", async () =>
            (await node.SchedulesAsync()).Single() is var now && now.LastCopy >= before ? null : string.Join('\n', now.Vms.AsEnumerable()));
    }

    /// <summary>Returns what must be the same after a restore.</summary>
    private static async Task<string> StateAsync(LanNode node)
    {
        CreateBackupRequest schedule = (await node.SchedulesAsync()).Single().Spec;
        List<string> state = [$"{schedule with { Nodes = null }}", (await node.KctlAsync("get", "groups")).OrThrow().Stdout];
        string network = (await node.KctlAsync("get", "networks", Network, "-o", "yaml")).OrThrow().Stdout;
        Assert.Contains("8080:web:80", network, StringComparison.Ordinal);

        // The first cluster has chosen the prefix itself, so only the restored network has it among its settings.
        state.AddRange(network.Split('\n').Where(line => !line.Contains("ipv6Prefix", StringComparison.Ordinal)));
        state.Add((await node.DescribeNetworkAsync(Network)).Ipv6Cidr ?? throw new InvalidOperationException("the network has no IPv6"));
        foreach (DiskInfo disk in (await node.KctlAsync("get", "disks", "-o", "json")).OrThrow().Read(ApiJson.Default.DiskReport).Disks.OrderBy(d => d.Vm))
        {
            VmDetail vm = await node.VmAsync(disk.Vm!);
            string sum = (await Command.OutputAsync("sha256sum", disk.Path)).Split(' ')[0];
            state.Add($"{vm.Summary.Name} {vm.Summary.State} {vm.Summary.Address} {vm.InstanceId} {sum}");
        }

        return string.Join('\n', state);
    }

    private Task LoseTheSiteAsync(Func<NodeLan, Task<OtherSite>> start) => OwnLan.OnAsync(2, output, async lan =>
    {
        RequiresVms.Hypervisor();
        await using OtherSite site = await start(lan);
        LanNode lost = lan.Nodes[0], added = lan.Nodes[1];
        string share = Directory.CreateDirectory(Path.Combine(lan.Directory, "share")).FullName;
        TestVm web = await CreateClusterAsync(lost, site, share, BootSector.WriteFilledImage(Path.Combine(lost.Directory, "guest.raw"), 1));
        await BackUpAsync(lost);
        string state = await StateAsync(lost);

        await lan.PartitionAsync(lost);
        await lost.KillAsync();
        Array.ForEach([share, lost.DataDirectory, lost.VmDirectory], directory => Directory.Delete(directory, recursive: true));
        File.Delete(Path.Combine(lost.Directory, "guest.raw"));

        added.Start(site.Settings with { SharedKey = false });
        await added.AnswersAsync();
        KctlResult restore = await added.KctlOnHostAsync("restore", "vm", "--all", "--from", site.Repository, "--password-file", site.PasswordFile);
        output.WriteLine($"{restore.OrThrow()}");
        await new TestVm(added, web.Created).BootedAsync();
        Assert.Equal(state, await StateAsync(added));
        Assert.DoesNotContain("does not exist", restore.Stderr, StringComparison.Ordinal);

        // The schedule has its password again, and lacks only the share.
        Assert.Contains($"has the directory {share}", restore.Stderr, StringComparison.Ordinal);
        string other = Directory.CreateDirectory(Path.Combine(added.Directory, "share")).FullName;
        (await added.KctlOnHostAsync("set", "schedule", Schedule, "--to", other, "--new")).OrThrow();
        await BackUpAsync(added);
        await Until.SeenAsync("the new host is healthy", async () => await added.KctlAsync("status") is { ExitCode: not 0 } status ? $"{status}" : null);
    });
}

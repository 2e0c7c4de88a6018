using System.Net;
using System.Security.Cryptography;
using Kcore.Contracts;
using Kcore.Daemon.Attachments;
using Kcore.Daemon.Nics;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Microsoft.Extensions.DependencyInjection;

namespace Kcore.Daemon.Tests.Vms.Commands;

/// <summary>The address of a VM is a setting for its next start.</summary>
public sealed class AddressCommandTests
{
    private const string Old = "10.213.77.20", New = "10.213.77.21";

    [Fact]
    public async Task A_running_guest_keeps_its_address_until_a_restart_and_no_other_guest_gets_the_next_one()
    {
        await using VmBench bench = await VmBench.StartAsync();
        VmDetail before = await bench.CreateAsync("db", $"--ip {Old}");
        await bench.RunAsync("reserve nic later --network private --ip 10.213.77.30");

        KctlResult changed = await bench.RunAsync($"set vm db --ip {New}");

        Assert.Contains($"gets the address {New} at its next start: kctl restart vm db", changed.Stderr, StringComparison.Ordinal);
        Assert.Matches("belongs to NIC 'later'\nNext: kctl get ips", (await bench.TryAsync("set vm db --ip 10.213.77.30 --cpus 2")).Stderr);
        Assert.Contains("not an address", (await bench.TryAsync("set vm db --ip 10.9.9.9")).Stderr, StringComparison.Ordinal);
        Assert.Contains("reserved for NIC 'db'", (await bench.TryAsync($"clone vm db twin --ip {New}")).Stderr, StringComparison.Ordinal);
        Assert.NotEqual(0, (await bench.TryAsync($"attach nic other --network private --ip {New}")).ExitCode);
        Assert.NotEqual(0, (await bench.TryAsync("unreserve nic db --network private")).ExitCode);
        await bench.RestartAsync();
        VmDetail waiting = await bench.DescribeAsync("db");
        Assert.Equal((Old, New, 1), (waiting.Summary.Address, waiting.Nics[0].NextAddress, waiting.Summary.Cpu));
        Assert.Contains($"- {Old}/24", await SeedAsync(bench), StringComparison.Ordinal);

        await bench.RunAsync("restart vm db --force");

        VmDetail after = await bench.DescribeAsync("db");
        Assert.Equal(before.Nics[0] with { Address = $"{New}/24" }, after.Nics[0]);
        Assert.Equal(before.InstanceId, after.InstanceId);
        Assert.Contains($"- {New}/24", await SeedAsync(bench), StringComparison.Ordinal);
        await LeasesAreAsync(bench, New, "10.213.77.30");
    }

    [Fact]
    public async Task A_clone_is_refused_a_released_address_and_a_dry_run_an_excluded_one()
    {
        await using VmBench bench = await VmBench.StartAsync();
        await bench.RunAsync("create network tight --type vxlan --gateway-ip 10.213.78.1 --exclude 10.213.78.9 --wait");
        await bench.CreateAsync("db", $"--ip {Old} --network tight --stopped");
        await bench.RunAsync($"set vm db --network private --ip {New}");
        await bench.RunAsync("set vm db --network tight --ip 10.213.78.77");
        string manifest = (await bench.RunAsync("get vm db -o yaml")).Stdout;
        string excluded = manifest.Replace("10.213.78.77", "10.213.78.9", StringComparison.Ordinal);
        await File.WriteAllTextAsync(bench.PathOf("db.yaml"), excluded);

        KctlResult clone = await bench.TryAsync($"clone vm db twin --ip {Old} --stopped");
        KctlResult dryRun = await bench.TryAsync($"apply -f {bench.PathOf("db.yaml")} --dry-run");

        Assert.NotEqual(0, clone.ExitCode);
        Assert.Contains("was the address of NIC 'db'", clone.Stderr, StringComparison.Ordinal);
        Assert.Contains("10.213.78.9 is excluded", dryRun.Stderr, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Changes_that_a_crash_has_interrupted_are_undone_or_completed()
    {
        await using VmBench bench = await VmBench.StartAsync();
        await bench.CreateAsync("db", $"--ip {Old}");
        NicAddresses addresses = bench.Services.GetRequiredService<NicAddresses>();

        // The record does not have the address yet.
        await addresses.ReserveAsync(addresses.Find(VmBench.Network, "db")!, IPAddress.Parse(New), CancellationToken.None);
        await bench.RestartAsync();
        await LeasesAreAsync(bench, Old);

        // The log does not know of the switch yet.
        await bench.RunAsync($"set vm db --ip {New}");
        addresses = bench.Services.GetRequiredService<NicAddresses>();
        AttachmentRecord? switched = addresses.Switch(addresses.Find(VmBench.Network, "db")!);
        Assert.True(switched?.IsLeaseStale);
        await bench.RestartAsync();
        await LeasesAreAsync(bench, New);
    }

    [Fact]
    public async Task One_of_several_NICs_changes_and_a_clone_takes_its_addresses_in_the_networks_of_its_original()
    {
        await using VmBench bench = await VmBench.StartAsync();
        await bench.RunAsync("create network lan --type bridge --uplink none --gateway-ip 10.213.79.1 --wait");
        await bench.CreateAsync("db", "--network lan");

        Assert.Contains("private, lan", (await bench.TryAsync("set vm db --ip 10.213.79.30")).Stderr, StringComparison.Ordinal);
        await bench.RunAsync("set nic db --network lan --ip 10.213.79.30");
        KctlResult taken = await bench.TryAsync("attach nic other --network lan --ip 10.213.79.30");
        Assert.Contains("belongs to NIC 'db'", taken.Stderr, StringComparison.Ordinal);
        await bench.RunAsync("stop vm db --force");
        KctlResult stopped = await bench.RunAsync($"set vm db --network private --ip {New}");

        Assert.Equal("", stopped.Stderr);
        Assert.Equal($"{New}/24 10.213.79.30/24", await AddressesAsync(bench, "db"));
        await bench.RunAsync("create vm one --from db --stopped --ip 10.213.77.31 --ip 10.213.79.31");
        Assert.Equal("10.213.77.31/24 10.213.79.31/24", await AddressesAsync(bench, "one"));
        await bench.RunAsync("clone vm db two --stopped --network lan --ip 10.213.79.32");
        Assert.Equal("10.213.79.32/24", await AddressesAsync(bench, "two"));
    }

    [Fact]
    public async Task A_manifest_changes_the_address_and_takes_it_back_and_may_name_the_image_by_another_URL()
    {
        await using VmBench bench = await VmBench.StartAsync();
        await bench.CreateAsync("db", $"--ip {Old}");
        string file = bench.PathOf("db.yaml"), digest = Convert.ToHexString(SHA256.HashData(await File.ReadAllBytesAsync(bench.Image)));

        Assert.StartsWith("unchanged", (await ApplyAsync(Old, digest)).Stdout, StringComparison.Ordinal);
        Assert.Contains("cannot change: disks", (await ApplyAsync(Old, new string('0', 64))).Stderr, StringComparison.Ordinal);
        Assert.Contains("kctl restart vm db", (await ApplyAsync(New, digest)).Stderr, StringComparison.Ordinal);
        Assert.StartsWith("unchanged", (await ApplyAsync(New, digest)).Stdout, StringComparison.Ordinal);
        await LeasesAreAsync(bench, Old, New);
        (await ApplyAsync(Old, digest)).OrThrow();
        await LeasesAreAsync(bench, Old);

        async Task<KctlResult> ApplyAsync(string ip, string sha256)
        {
            string disk = $"{{image: 'https://localhost:1/other.raw', sha256: '{sha256}'}}";
            await File.WriteAllTextAsync(
                file, $"kind: VM\nmetadata: {{name: db}}\nspec: {{nics: [{{network: private, ip: {ip}}}], disks: [{disk}]}}");
            return await bench.TryAsync($"apply -f {file}");
        }
    }

    private static Task<string> SeedAsync(VmBench bench) => File.ReadAllTextAsync(bench.Directories.Of("db").Seed);

    private static async Task<string> AddressesAsync(VmBench bench, string vm) =>
        string.Join(' ', (await bench.DescribeAsync(vm)).Nics.Select(nic => nic.Address));

    private static Task LeasesAreAsync(VmBench bench, params string[] addresses) => Until.SeenAsync("the log has the leases", async () =>
    {
        string list = (await bench.RunAsync("get ips --network private")).Stdout;
        IEnumerable<string> leases = list.Split('\n').Where(line => line.StartsWith("10.", StringComparison.Ordinal));
        return leases.Select(line => line.Split(' ')[0]).SequenceEqual(addresses, StringComparer.Ordinal) ? null : list;
    });
}

using System.Collections.Immutable;
using System.Text;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.TestKit;
using Kcore.TestKit.Lan;

namespace Kcore.Daemon.Tests.Vms.Commands;

/// <summary>The commands that list, check and restore backups.</summary>
public sealed class RestoreCommandTests
{
    [Fact]
    public async Task A_backup_replaces_the_disks_of_a_VM_whose_present_disks_become_a_snapshot()
    {
        await using VmBench bench = await VmBench.StartAsync();
        string folder = await BackUpAsync(bench, "first", "second");
        await bench.WriteAsync("db", "present");
        await bench.RunAsync("start vm db");
        SingleBackup first = (await ListAsync(bench, $"list {folder}"))[0];
        Assert.Contains("--replace", (await bench.TryAsync($"restore vm db --from {folder}")).Stderr, StringComparison.Ordinal);
        Assert.Contains("--force", (await bench.TryAsync($"restore vm db --from {folder} --replace")).Stderr, StringComparison.Ordinal);

        VmReceipt receipt = (await bench.RunAsync($"restore vm --from {first.File} --replace --force --limit 1G -o json")).Read(ApiJson.Default.VmReceipt);

        Assert.Equal(("restored", "Running"), (receipt.Verb, receipt.Vm.State));
        Assert.Equal(["data first", "disk0 first"], await bench.TextsAsync("db"));
        Assert.Equal(receipt.Snapshot, Assert.Single((await bench.DescribeAsync("db")).Snapshots!.Value).Name);
        await bench.RunAsync($"rollback vm db/{receipt.Snapshot} --force");
        Assert.Equal(["data present", "disk0 present"], await bench.TextsAsync("db"));

        await bench.RunAsync($"restore vm DB --from {folder} --replace --force --stopped");
        Assert.Equal(["data second", "disk0 second"], await bench.TextsAsync("db"));
        await bench.IsAsync("db", "Stopped");
    }

    [Fact]
    public async Task A_transfer_that_is_not_completed_leaves_no_file()
    {
        await using VmBench bench = await VmBench.StartAsync();
        await bench.CreateAsync("db", "--stopped");
        string folder = bench.Directories.Of("db").Directory;
        string[] Files() => [.. Directory.GetFiles(folder, "snapshot-*"), .. Directory.GetFiles(folder, "*.part")];
        const string Path = "/v1/vms/db/transfers/1", Boot = "?disk=disk0&bytes=16777216&data=0";
        var client = new ApiConnection(new SocketEndpoint(bench.Socket), CancellationToken.None);

        foreach (string plan in (string[])[Boot + "&disk=data&bytes=8388608&data=0", Boot + "&keepAs=restored"])
        {
            await Until.SeenAsync("the transfer has begun and ended", () => Task.FromResult(Try(Path + plan, _ => Assert.NotEmpty(Files()))));
            await Until.SeenAsync("its files are gone", () => Task.FromResult(Files().FirstOrDefault()));
            Assert.Throws<ProblemException>(() => client.Exchange(HttpMethod.Post, Path, [], Timeout.InfiniteTimeSpan));
        }

        Assert.Contains("disk", Try(Path + Boot + "&disk=../data&bytes=8388608&data=0", _ => Assert.Fail("accepted")), StringComparison.Ordinal);
        Assert.Empty((await bench.DescribeAsync("db")).Snapshots!.Value);

        string? Try(string path, Action<ApiStream> use)
        {
            try
            {
                client.Upgrade(path, Routes.DiskProtocol, Timeout.InfiniteTimeSpan, use);
                return null;
            }
            catch (ProblemException failure)
            {
                return failure.Message;
            }
        }
    }

    [Fact]
    public async Task One_disk_is_attached_read_only_to_a_running_VM_which_can_still_be_backed_up()
    {
        await using VmBench bench = await VmBench.StartAsync();
        string folder = await BackUpAsync(bench, "old");
        await bench.WriteAsync("db", "present");
        await bench.RunAsync("start vm db");

        DiskInfo disk = (await bench.RunAsync($"restore disk db --from {folder} --disk data -o json")).Read(ApiJson.Default.DiskInfo);

        Assert.Equal(("restored", "Attached", true), (disk.Name, disk.State, disk.ReadOnly));
        Assert.Equal(["data present", "disk0 present", "data old"], await bench.TextsAsync("db"));
        Assert.Contains("read-only", (await bench.TryAsync("set disk db restored --size 1G")).Stderr, StringComparison.Ordinal);
        string refusal = (await bench.TryAsync($"restore vm db --from {folder} --replace --force")).Stderr;
        Assert.Contains("Next: kctl detach disk db restored", refusal, StringComparison.Ordinal);
        await bench.RunAsync($"backup vm db --to {folder}");
        await bench.RunAsync("snapshot vm db");
        AssertReadOnly();
        await bench.RestartAsync();
        await bench.RunAsync("restart vm db --force");
        AssertReadOnly();

        // The last octal digit of the flags is 0 for O_RDONLY.
        void AssertReadOnly() => Assert.Equal(
            [false],
            new DirectoryInfo($"/proc/{Assert.Single(bench.Processes())}/fd").GetFileSystemInfos().Where(f => f.LinkTarget == disk.Path)
                .Select(f => File.ReadLines(f.FullName.Replace("/fd/", "/fdinfo/", StringComparison.Ordinal))
                    .First(l => l.StartsWith("flags", StringComparison.Ordinal)))
                .Select(flags => flags[^1] != '0')
                .Distinct());
    }

    [Trait("Category", "long")]
    [Fact]
    public async Task After_a_disaster_the_VM_returns_with_all_settings_on_a_host_with_another_name()
    {
        await using VmBench bench = await VmBench.StartAsync("lost-host");
        string folder = Directory.CreateDirectory(bench.PathOf("backups")).FullName;
        await bench.CreateAsync("db", "--stopped");
        byte[] tpm = Encoding.ASCII.GetBytes("secrets"), variables = Encoding.ASCII.GetBytes("boot order");
        await File.WriteAllBytesAsync(bench.Directories.Of("db").Tpm, tpm);
        await File.WriteAllBytesAsync(bench.Directories.Of("db").FirmwareVariables, variables);
        await bench.RunAsync($"set network {VmBench.Network} --ipv6 --publish lost-host:8081:db:80");
        await bench.RunAsync("create group web --member web-*");
        await bench.RunAsync("create group closed --member d* --allow web:5432");
        await bench.RunAsync($"create backup nightly --to {folder} --new --keep-daily 7 --limit 100M --boot");
        await bench.RunAsync($"backup vm db --to {folder}");
        string description = Assert.Single(Directory.GetFiles(Path.Combine(folder, "db"), "*.yaml"));
        Assert.Contains("unchanged VM 'db'", (await bench.RunAsync($"apply -f {description} --dry-run")).Stdout, StringComparison.Ordinal);

        await using VmBench next = await VmBench.StartAsync("new-host");
        await next.RunAsync($"delete network {VmBench.Network}");
        KctlResult restored = await next.RunAsync($"restore vm --all --from {folder}");

        // The first cluster has chosen the prefix itself, so only the restored network has it among its settings.
        string? prefix = await PrefixAsync(bench);
        foreach (string kind in (string[])["networks", "groups", "backups"])
        {
            string[] before = await SpecsAsync(bench, kind);
            Assert.NotEmpty(before);
            Assert.Equal(
                before.Select(line => line.Replace("lost-host", "new-host", StringComparison.Ordinal)),
                (await SpecsAsync(next, kind)).Where(line => line != $"    ipv6Prefix: \"{prefix}\""));
        }

        Assert.Equal(prefix, await PrefixAsync(next));
        Assert.Equal(tpm, await File.ReadAllBytesAsync(next.Directories.Of("db").Tpm));
        Assert.Equal(variables, await File.ReadAllBytesAsync(next.Directories.Of("db").FirmwareVariables));
        Assert.Contains("the cluster has no node lost-host", restored.Stderr, StringComparison.Ordinal);
        Assert.Contains("instead of lost-host", restored.Stderr, StringComparison.Ordinal);
        Assert.Contains("unchanged VM 'db'", (await next.RunAsync($"restore vm --all --from {folder}")).Stdout, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_copy_that_joins_a_group_stays_off_and_another_one_inherits_its_limits()
    {
        await using VmBench bench = await VmBench.StartAsync();
        string folder = Directory.CreateDirectory(bench.PathOf("backups")).FullName;
        await bench.RunAsync("create group web --member web-* --allow any:443");
        await bench.RunAsync("create network lab --type vxlan --gateway-ip 10.213.78.1 --wait");
        await bench.CreateAsync("web-01");
        await bench.RunAsync($"backup vm web-01 --to {folder} --new");
        string own = Path.Combine(folder, "web-01");

        KctlResult member = await bench.RunAsync($"restore vm web-01 --from {own} --as web-01-test");
        VmReceipt apart = (await bench.RunAsync($"restore vm --from {Directory.GetFiles(own, "*.yaml")[0]} --as test --network lab -o json"))
            .Read(ApiJson.Default.VmReceipt);

        Assert.Contains("member of firewall group 'web'", member.Stderr, StringComparison.Ordinal);
        Assert.Equal("stopped", (await bench.DescribeAsync("web-01-test")).DesiredState);
        Assert.Equal(("Running", "lab"), (apart.Vm.State, Assert.Single(apart.Vm.Networks!.Value)));
        Assert.Contains(apart.Warnings, w => w.Contains("limits of firewall group 'web'", StringComparison.Ordinal));

        // The group would close the ports of another guest.
        await bench.RunAsync("delete vm web-01 --force");
        await bench.RunAsync("delete group web");
        Assert.Contains("would also apply to 'web-01-test'", (await bench.RunAsync($"restore web-01 --from {folder}")).Stderr, StringComparison.Ordinal);
        Assert.Equal("stopped", (await bench.DescribeAsync("web-01")).DesiredState);
    }

    [Fact]
    public async Task A_check_names_the_damaged_backups_and_the_latest_whole_one()
    {
        await using VmBench bench = await VmBench.StartAsync();
        string folder = await BackUpAsync(bench, "first", "second");
        ImmutableArray<SingleBackup> whole = await ListAsync(bench, $"check --from {folder}");
        Assert.Equal([(null, 2), (null, 2)], whole.Select(b => (b.Damage, b.Disks.Length)));
        string data = Path.Combine(folder, "db", "disk-data", whole[1].Name + ".qcow2");
        Assert.Equal(new FileInfo(whole[1].File).Length + new FileInfo(data).Length, whole[1].Bytes);

        File.Delete(data);

        KctlResult check = await bench.TryAsync($"backup check db --from {folder}");
        Assert.NotEqual(0, check.ExitCode);
        Assert.Contains($"1 of 2 backups of VM 'db' are damaged, and the latest intact one is {whole[0].Name}", check.Stderr, StringComparison.Ordinal);
        Assert.Equal([false, true], (await ListAsync(bench, $"list --from {folder}/db")).Select(b => b.Damage is not null));
    }

    [Trait("Category", "long")]
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_check_starts_a_temporary_copy_and_removes_it(bool isAlive)
    {
        await using VmBench bench = await VmBench.StartAsync();
        byte[] image = await File.ReadAllBytesAsync(bench.Image);
        if (isAlive)
        {
            "guest login:"u8.CopyTo(image.AsSpan(image.AsSpan().IndexOf("guest: ready"u8)));
            await File.WriteAllBytesAsync(bench.Image, image);
        }

        string folder = await BackUpAsync(bench, "first");

        KctlResult check = await bench.TryAsync($"backup check --from {folder} --boot --timeout {(isAlive ? "50s" : "1s")}");

        Assert.True(isAlive == (check.ExitCode == 0), check.ToString());
        Assert.Contains(isAlive ? "showed a login prompt" : "no sign of life", isAlive ? check.Stdout : check.Stderr, StringComparison.Ordinal);
        Assert.Equal("db", (await bench.RunAsync("get vms -o name")).Stdout.Trim());
        Assert.Equal(VmBench.Network, (await bench.RunAsync("get networks -o name")).Stdout.Trim());
        Assert.Empty(await bench.DisksAsync(null));
    }

    /// <summary>Creates the stopped VM db with a data disk, and makes one backup for each word on its disks.</summary>
    private static async Task<string> BackUpAsync(VmBench bench, params string[] words)
    {
        string folder = Directory.CreateDirectory(bench.PathOf("backups")).FullName;
        await bench.CreateAsync("db", "--stopped");
        await bench.RunAsync("attach disk db --size 8M --name data");
        foreach (string word in words)
        {
            await bench.WriteAsync("db", word);
            await bench.RunAsync($"backup vm db --to {folder} --new");
        }

        return folder;
    }

    private static async Task<ImmutableArray<SingleBackup>> ListAsync(VmBench bench, string words) =>
        (await bench.RunAsync($"backup {words} -o json")).Read(ApiJson.Default.ImmutableArraySingleBackup);

    /// <summary>Returns the lines of all manifests of a kind that belong to their specs.</summary>
    private static async Task<string?> PrefixAsync(VmBench bench) =>
        (await bench.RunAsync($"describe network {VmBench.Network} -o json")).Read(ApiJson.Default.NetworkDetail).Ipv6Cidr;

    private static async Task<string[]> SpecsAsync(VmBench bench, string kind) =>
    [
        .. (await bench.RunAsync($"get {kind} -o yaml")).Stdout.Split("- kind:")
            .SelectMany(m => m.Split('\n').SkipWhile(l => l != "  spec:").Skip(1).TakeWhile(l => l.StartsWith("    ", StringComparison.Ordinal))),
    ];
}

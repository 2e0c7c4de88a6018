using System.Text.Json;
using Kcore.Contracts;
using Kcore.Daemon.Vms.Seed;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Vms;

namespace Kcore.Daemon.Tests.Vms.Commands;

/// <summary>The commands that describe a VM, change it, and say who can reach it.</summary>
public sealed class SetCommandTests
{
    private const string Key = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIMMs7JGe62jOB8k/FRSXjw6vnlWBhiD8vwUKE/+Maj1u";

    [Fact]
    public async Task Description_and_labels_are_set_selected_applied_copied_and_restored()
    {
        await using VmBench bench = await VmBench.StartAsync();
        await bench.CreateAsync("db", "--stopped --description Orders --label env=test,sql --label team=shop");
        await bench.RunAsync("set vm db --label env=prod --remove-label team");
        Assert.Equal("db\n", (await bench.RunAsync("get vms -l env=prod -o name")).Stdout);
        Assert.Matches("Description: +Orders\nLabels: +env=prod,sql\n", (await bench.RunAsync("describe vm db")).Stdout);
        Assert.Contains("unlike 'env=a:b'", (await bench.TryAsync("set vm db --label env=a:b")).Stderr, StringComparison.Ordinal);
        Assert.Contains("at most 300 bytes", (await bench.TryAsync($"set vm db --description {new string('ü', 151)}")).Stderr, StringComparison.Ordinal);

        string file = bench.PathOf("db.yaml"), manifest = (await bench.RunAsync("get vm db -o yaml")).Stdout;
        await File.WriteAllTextAsync(file, manifest);
        Assert.StartsWith("unchanged", (await bench.RunAsync($"apply -f {file}")).Stdout, StringComparison.Ordinal);

        string folder = Directory.CreateDirectory(bench.PathOf("backups")).FullName;
        await bench.RunAsync($"backup vm db --to {folder} --new");
        await bench.RunAsync("create vm copy --from db --stopped --label env=test");
        Assert.Equal(("Orders", "env=test,sql"), await NotesAsync(bench, "copy"));

        await File.WriteAllTextAsync(
            file, $"kind: VM\nmetadata: {{name: db, labels: {{old: x}}}}\nspec: {{description: '', disks: [{{image: {bench.Image}}}]}}");
        await bench.RunAsync($"apply -f {file}");
        Assert.Equal((null, "old=x"), await NotesAsync(bench, "db"));

        await bench.RunAsync("delete vm db");
        await bench.RunAsync($"restore vm db --from {folder}");
        await bench.RestartAsync();
        Assert.Equal(("Orders", "env=prod,sql"), await NotesAsync(bench, "db"));
    }

    [Fact]
    public async Task New_keys_and_a_password_reach_the_seed_and_a_restored_VM_and_the_instance_stays_the_same()
    {
        await using VmBench bench = await VmBench.StartAsync();
        string key = bench.PathOf("alice.pub"), userData = bench.PathOf("user-data"), file = bench.PathOf("web.yaml");
        await File.WriteAllTextAsync(key, $"{Key} alice@laptop\n");
        await File.WriteAllTextAsync(userData, "#cloud-config\nruncmd: [date]\n");

        // The description of a backup has members with the names of these labels.
        VmDetail created = await bench.CreateAsync("web", $"--user-data {userData} --label instanceId=1,uuid=2,checksums=3,uefiVariables=4");

        KctlResult changed = await bench.RunAsync($"set vm web --ssh-key {key} --password first-secret");

        Assert.Contains("gets its new SSH keys at the next start: kctl restart vm web", changed.Stderr, StringComparison.Ordinal);
        VmDetail web = await bench.DescribeAsync("web");
        string hash = web.Spec!.PasswordHash!, seed = await File.ReadAllTextAsync(bench.Directories.Of("web").Seed);
        Assert.Equal((created.InstanceId, hash), (web.InstanceId, GuestPassword.Crypt("first-secret", hash)));
        Assert.Contains("once keys 1-", seed, StringComparison.Ordinal);
        Assert.DoesNotContain("first-secret", seed + (await bench.RunAsync("events")).Stdout, StringComparison.Ordinal);

        string manifest = (await bench.RunAsync("get vm web -o yaml")).Stdout;
        await File.WriteAllTextAsync(file, manifest);
        Assert.StartsWith("unchanged", (await bench.RunAsync($"apply -f {file}")).Stdout, StringComparison.Ordinal);
        await File.WriteAllTextAsync(file, manifest.Replace("alice@", "bob@", StringComparison.Ordinal));
        await bench.RunAsync($"apply -f {file}");
        Assert.Equal(
            [
                "VM web was changed: SSH keys: those of the user data → alice@laptop; password: none → new",
                "VM web was changed: SSH keys: alice@laptop → bob@laptop",
            ],
            await ChangesAsync(bench));

        // The guest has not started since the change, so its disk still has the old keys.
        string folder = Directory.CreateDirectory(bench.PathOf("backups")).FullName;
        await bench.RunAsync($"backup vm web --to {folder} --new");
        await bench.RunAsync("delete vm web --force");
        await bench.RunAsync($"restore vm web --from {folder}");
        web = await bench.DescribeAsync("web");
        Assert.Equal((created.InstanceId, hash), (web.InstanceId, web.Spec!.PasswordHash));
        Assert.Contains("once keys 2-", await File.ReadAllTextAsync(bench.Directories.Of("web").Seed), StringComparison.Ordinal);
    }

    [Fact]
    public async Task One_command_is_one_event_with_the_old_and_the_new_values()
    {
        await using VmBench bench = await VmBench.StartAsync();
        await bench.CreateAsync("web", "--stopped");

        await bench.RunAsync("set vm web --cpus 1 --memory 256M --disk 32M --restart never --allow-spoofing --description Shop --label env=prod");
        await bench.RunAsync("set vm web --memory 256M --label env=prod");
        Assert.NotEqual(0, (await bench.TryAsync("set vm web --cpus 2 --disk 16M")).ExitCode);

        Assert.Equal(
            "VM web was changed: memory: 160 MiB → 256 MiB; restart: on-failure → never; description: none → \"Shop\"; "
                + "labels: none → env=prod; disk: 16 MiB → 32 MiB; spoofing allowed on: none → private",
            Assert.Single(await ChangesAsync(bench)));
    }

    [Trait("Category", "long")]
    [Fact]
    public async Task A_VM_shows_its_groups_its_ports_and_its_memory_and_is_warned_of_a_network_of_one_node()
    {
        await using VmBench bench = await VmBench.StartAsync();
        KctlResult web = await bench.RunAsync($"{VmBench.CreateWords("web", bench.Image)} --any-node --publish 18443:443");
        Assert.DoesNotContain("neither move", web.Stderr, StringComparison.Ordinal);
        Assert.Matches(@"Groups: +\(none\), so no rule limits", (await bench.RunAsync("describe vm web")).Stdout);
        await bench.RunAsync("create group front --member we* --allow any:443");
        await bench.RunAsync("create group back --member db --allow front");
        Assert.Matches(
            "Groups: +1\n  front  allows any:443\nForwarded: +1\n  private  18443:web:443/tcp\n    https://[0-9.]+:18443\n",
            (await bench.RunAsync("describe vm web")).Stdout);

        await bench.RunAsync("create network lab --type nat --gateway-ip 10.213.78.1 --wait");
        KctlResult tied = await bench.RunAsync($"create vm tied --network lab --image {bench.Image} --firmware bios --stopped");
        Assert.Matches("Warning: VM 'tied' can neither move nor be protected .*kctl attach nic --vm tied --network private", tied.Stderr);
        await Until.SeenAsync("only the running VM counts", async () =>
            (await bench.RunAsync("top nodes -o json")).Read(ApiJson.Default.UsageReport).Nodes[0].VmMemoryBytes is var bytes
                && bytes == 160 << 20 ? null : $"{bytes}");
    }

    [Trait("Category", "long")]
    [Fact]
    public async Task A_shutdown_timeout_limits_each_stop_and_reaches_suggested_commands_clones_and_backups()
    {
        await using VmBench bench = await VmBench.StartAsync();
        string deaf = BootSector.WriteImage(bench.PathOf("deaf.raw"), BootSector.WaitsForKey), folder = bench.PathOf("backups");
        string create = VmBench.CreateWords("db", deaf).Replace("160M", "1M", StringComparison.Ordinal);
        KctlResult refused = await bench.TryAsync($"{create} --disk 16M --stopped --shutdown-timeout 20m");
        await bench.RunAsync(refused.Stderr.Split("Next: kctl ")[1].Trim());
        Assert.Matches("Shutdown timeout: +1200s\n", (await bench.RunAsync("describe vm db")).Stdout);
        Assert.Matches("--shutdown-timeout must be 1 to 1500", (await bench.TryAsync("set vm db --shutdown-timeout 26m")).Stderr);

        await bench.RunAsync("set vm db --memory 160M");
        await bench.RunAsync("start vm db");
        await bench.RunAsync("set vm db --shutdown-timeout 1s");
        await bench.RunAsync("stop vm db");
        Assert.Contains("VM db was changed: shutdown timeout: 1200 s → 1 s", await ChangesAsync(bench), StringComparer.Ordinal);
        await Until.SeenAsync("the guest was killed", async () => (await bench.RunAsync("events")).Stdout is var events
            && events.Contains("ignored the power button for 1 s", StringComparison.Ordinal) ? null : events);

        await bench.RunAsync($"backup vm db --to {Directory.CreateDirectory(folder).FullName} --new");
        await bench.RunAsync("delete vm db");
        await bench.RunAsync($"restore vm db --from {folder}");
        await bench.RunAsync("clone vm db twin --stopped");
        Assert.Equal(1, (await bench.DescribeAsync("twin")).Spec!.ShutdownTimeoutSeconds);

        await bench.RunAsync("set vm db --shutdown-timeout 90s");
        Assert.Null((await bench.DescribeAsync("db")).Spec!.ShutdownTimeoutSeconds);
    }

    private static async Task<(string?, string?)> NotesAsync(VmBench bench, string vm) =>
        (await bench.DescribeAsync(vm)).Summary is var summary ? (summary.Description, LabelText.Write(summary.Labels)) : default;

    private static async Task<string[]> ChangesAsync(VmBench bench) =>
    [
        .. (await bench.RunAsync("events -o json")).Stdout.Split('\n', StringSplitOptions.RemoveEmptyEntries)
            .Select(line => JsonSerializer.Deserialize(line, ApiJson.Default.EventInfo)!)
            .Where(e => e.Type == "VmChanged").Select(e => e.Message),
    ];
}

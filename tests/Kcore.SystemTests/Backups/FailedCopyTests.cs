using Kcore.Contracts;
using Kcore.SystemTests.Lab;
using Kcore.SystemTests.Vms;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;
using Kcore.TestKit.Vms;

namespace Kcore.SystemTests.Backups;

/// <summary>The other site of a schedule refuses its copies.</summary>
[Trait("Category", "slow")]
public sealed class FailedCopyTests(ITestOutputHelper output)
{
    private const string Vm = "db", Schedule = "nightly";

    /// <summary>restic repeats a failed write for about a minute.</summary>
    private static readonly TimeSpan _timeout = TimeSpan.FromMinutes(5);

    [Fact]
    public Task A_repository_that_is_full_unreachable_or_has_another_password_is_a_finding_until_its_repair() => OwnLan.OnAsync(1, output, async lan =>
    {
        RequiresVms.Hypervisor();
        await using SftpSite site = await SftpSite.StartAsync(lan);
        await site.StopServerAsync();
        await Command.OutputAsync("mount", "-t", "tmpfs", "-o", "size=1M", "none", site.Store);
        try
        {
            await site.StartServerAsync();
            LanNode node = await StartNodeAsync(lan, site);
            await FailsAsync(node, site, "may be full", () => Command.OutputAsync("mount", "-o", "remount,size=64M", site.Store));

            // restic sometimes ends before it has passed on the message of ssh.
            await site.StopServerAsync();
            await FailsAsync(node, site, "Connection refused|the server may be down", site.StartServerAsync);

            await ChangePasswordAsync(site, site.Password, "another");
            await FailsAsync(node, site, "another password", () => ChangePasswordAsync(site, "another", site.Password));
        }
        finally
        {
            await Command.OutputAsync("umount", "--lazy", site.Store);
        }
    });

    private static async Task<LanNode> StartNodeAsync(NodeLan lan, SftpSite site)
    {
        LanNode node = lan.Nodes[0];
        node.Start(site.Settings with { LogLevel = "Debug" });
        await node.AnswersAsync();
        (await node.KctlAsync("create", "network", "private", "--type", "vxlan", "--gateway-ip", "10.92.0.1", "--wait")).OrThrow();
        await TestVm.CreateAsync(node, Vm, "private", BootSector.WriteFilledImage(Path.Combine(lan.Directory, "guest.raw"), 2), "--stopped");
        string share = Directory.CreateDirectory(Path.Combine(lan.Directory, "share")).FullName;
        (await node.KctlOnHostAsync(
            "create", "schedule", Schedule, "--to", share, "--new", "--copy-to", site.Repository, "--password-file", site.PasswordFile)).OrThrow();
        return node;
    }

    private static async Task ChangePasswordAsync(SftpSite site, string old, string wanted)
    {
        Dictionary<string, string> variables = new(StringComparer.Ordinal) { ["RESTIC_PASSWORD"] = old };
        (await Command.RunAsync("restic", ["--no-cache", "--repo", site.Files, "key", "passwd"], variables, input: wanted)).OrThrow();
        await Command.OutputAsync("chown", "-R", SftpSite.User, site.Files);
    }

    /// <summary>Requests a backup, and waits until it is made and the attempt to copy it has ended.</summary>
    private static async Task<VmBackups> BackUpAsync(LanNode node)
    {
        VmBackups before = await StateAsync(node), now = before;
        (await node.KctlAsync("backup", "vm", Vm, "--schedule", Schedule)).OrThrow();
        await Until.SeenAsync(_timeout, "the schedule has made a backup and tried to copy it", async () =>
        {
            now = await StateAsync(node);
            return now.Backups > before.Backups && (now.Copied != before.Copied || now.CopyFailure?.Time > now.Latest) ? null : $"{now}";
        });
        Assert.Equal(("Ready", null), (now.State, now.Failure));
        return now;
    }

    private static async Task<VmBackups> StateAsync(LanNode node) => (await node.SchedulesAsync()).Single().Vms.Single();

    private static async Task<FindingInfo[]> FindingsAsync(LanNode node) =>
        [.. ((await node.StatusAsync()).Findings ?? []).Where(finding => finding.Text.Contains($"'{Schedule}'", StringComparison.Ordinal))];

    private static async Task ShowsNoCredentialAsync(LanNode node, SftpSite site)
    {
        List<string> texts = [await File.ReadAllTextAsync(node.LogPath), await File.ReadAllTextAsync(site.CommandLines)];
        Assert.Contains("restic --no-cache", texts[1], StringComparison.Ordinal);
        foreach (string route in (string[])[Routes.Backups, Routes.Status, Routes.Doctor, Routes.Tasks, Routes.Events, Routes.Cluster, Routes.Metrics])
        {
            RawAnswer answer = await new TokenClient(node.Socket).SendAsync($"GET {route}");
            Assert.Equal(200, answer.Status);
            texts.Add(answer.Text);
        }

        texts.Add((await node.KctlAsync("get", "all", "-o", "yaml")).OrThrow().Stdout);
        texts.Add((await node.KctlAsync("describe", "schedule", Schedule)).OrThrow().Stdout);
        texts.AddRange(Directory.GetFiles((await node.SchedulesAsync()).Single().Spec.To!, "*.yaml", SearchOption.AllDirectories).Select(File.ReadAllText));
        Assert.All(texts, text => Assert.DoesNotMatch($"{site.Password}|{site.SecretKey}", text));
    }

    /// <param name="cause">A pattern for a part of the finding.</param>
    private async Task FailsAsync(LanNode node, SftpSite site, string cause, Func<Task> repair)
    {
        Assert.NotNull((await BackUpAsync(node)).CopyFailure);
        await Until.SeenAsync("the failed copy is a finding", async () => await FindingsAsync(node) is [] ? "there is none" : null);
        string status = (await node.KctlAsync("status")).Stdout;
        output.WriteLine(status);
        Assert.Matches(cause, Assert.Single(await FindingsAsync(node)).Text);
        Assert.Matches(cause, status);
        await ShowsNoCredentialAsync(node, site);

        await repair();
        Assert.Null((await BackUpAsync(node)).CopyFailure);
        await Until.SeenAsync("the finding has ended", async () => (await FindingsAsync(node)).FirstOrDefault()?.Text);
        string metrics = (await new TokenClient(node.Socket).SendAsync($"GET {Routes.Metrics}")).Text;
        Assert.Matches($"(?m)^kcore_backup_last_copy_timestamp_seconds.*{Schedule}.* [1-9]", metrics);
    }
}

using Kcore.Contracts;
using Kcore.Daemon.Attachments;
using Kcore.Daemon.Catalog;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Microsoft.Extensions.DependencyInjection;

namespace Kcore.Daemon.Tests.Vms.Commands;

/// <summary>A copy of a VM has the limits of the firewall groups of its original.</summary>
public sealed class InheritedGroupTests
{
    [Fact]
    public async Task A_clone_has_the_limits_until_the_suggested_command_runs()
    {
        await using VmBench bench = await StartAsync();

        KctlResult cloned = await bench.RunAsync("clone vm db copy --stopped");

        await HasAsync(bench, "copy", "closed");
        Assert.Matches(
            @"Groups: +\(none\)\nInherited: .*: kctl set vm copy --inherited-groups none\n"
                + "  closed  allows nobody; may connect to any:443\n",
            (await bench.RunAsync("describe vm copy")).Stdout);
        await bench.RunAsync(CommandIn(cloned, "has inherited the limits of firewall group 'closed'"));
        await HasAsync(bench, "copy", null);
    }

    [Trait("Category", "long")]
    [Fact]
    public async Task Each_kind_of_copy_inherits_them_and_its_NIC_never_lacks_them()
    {
        await using VmBench bench = await StartAsync();
        string from = await BackUpAsync(bench, "db"), manifest = bench.PathOf("copy.yaml");
        await File.WriteAllTextAsync(manifest, "{kind: VM, metadata: {name: applied}, spec: {from: db, desiredState: stopped}}");
        await bench.RunAsync("snapshot vm db --name first");
        await bench.CreateAsync("heir", "--stopped");
        AttachmentTable nics = bench.Services.GetRequiredService<AttachmentTable>();

        foreach ((string vm, string command) in ((string, string)[])
        [
            ("created", "create vm created --from db --stopped"),
            ("earlier", "clone vm db/first earlier --stopped"),
            ("applied", $"apply -f {manifest}"),
            ("second", "clone vm created second --stopped"),
            ("restored", $"restore vm db {from} --as restored"),
        ])
        {
            Task<AttachmentSet> first = nics.Current.WhenAsync(set => !set.Named(vm).IsEmpty, CancellationToken.None);
            Assert.Contains("limits of firewall group 'closed'", (await bench.RunAsync(command)).Stderr, StringComparison.Ordinal);
            Assert.Equal(["closed"], (await first).Named(vm)[0].InheritedGroups);
            await HasAsync(bench, vm, "closed");
        }

        Assert.Contains("unchanged", (await bench.RunAsync($"apply -f {manifest}")).Stdout, StringComparison.Ordinal);
        await bench.RunAsync($"restore vm db {from} --as heir --replace");
        await HasAsync(bench, "heir", "closed");
        await bench.RunAsync($"restore vm db {from} --replace");
        await HasAsync(bench, "db", null);
        await bench.RunAsync("clone vm db free --stopped --inherited-groups none");
        await HasAsync(bench, "free", null);
    }

    [Trait("Category", "long")]
    [Fact]
    public async Task They_stay_through_the_life_of_the_copy_and_in_a_new_cluster()
    {
        await using VmBench bench = await StartAsync();
        await bench.RunAsync("clone vm db first --stopped");
        await bench.RunAsync("rename vm first copy");
        await bench.RunAsync($"attach nic --vm copy --network {VmBench.Network} --mac 02:00:00:00:00:02");
        await bench.RunAsync("snapshot vm copy --name before");
        await bench.RunAsync("rollback vm copy/before");
        await bench.RestartAsync();
        await HasAsync(bench, "copy", "closed");
        Assert.Equal(2, (await bench.DescribeAsync("copy")).Nics.Length);

        string manifest = bench.PathOf("copy.yaml");
        await File.WriteAllTextAsync(manifest, (await bench.RunAsync("get vm copy -o yaml")).Stdout);
        Assert.Contains("unchanged", (await bench.RunAsync($"apply -f {manifest}")).Stdout, StringComparison.Ordinal);
        KctlResult mistyped = await bench.RunAsync("set vm copy --inherited-groups cloesd");
        Assert.Contains("firewall group 'cloesd' does not exist", mistyped.Stderr, StringComparison.Ordinal);
        foreach (string invalid in (string[])["none,closed", "a/b", string.Join(',', Enumerable.Range(0, GroupList.Max + 1))])
        {
            KctlResult refused = await bench.TryAsync($"set vm copy --inherited-groups {invalid}");
            Assert.Contains("InvalidArgument", refused.Stderr, StringComparison.Ordinal);
        }

        await bench.RunAsync($"apply -f {manifest}");
        await HasAsync(bench, "copy", "closed");

        string from = await BackUpAsync(bench, "copy");
        await using VmBench next = await VmBench.StartAsync("new-host");
        await next.RunAsync($"restore vm copy {from}");
        await HasAsync(next, "copy", "closed");
        Assert.Equal("closed", Assert.Single((await next.DescribeAsync("copy")).InheritedGroups!.Value).Name);
    }

    [Trait("Category", "long")]
    [Fact]
    public async Task A_copy_stays_off_unless_its_missing_group_is_created_again()
    {
        await using VmBench bench = await StartAsync();
        await bench.RunAsync("start vm db");
        string from = await BackUpAsync(bench, "db");

        await using VmBench next = await VmBench.StartAsync("new-host");
        await next.RunAsync($"restore vm db {from} --as copy");
        await HasAsync(next, "copy", "closed");
        Assert.Equal("running", (await next.DescribeAsync("copy")).DesiredState);

        await bench.RunAsync("delete group closed");
        KctlResult restored = await bench.RunAsync($"restore vm db {from} --as copy");
        Assert.Contains("would also apply to 'db'", restored.Stderr, StringComparison.Ordinal);
        Assert.Equal("stopped", (await bench.DescribeAsync("copy")).DesiredState);
    }

    [Trait("Category", "long")]
    [Fact]
    public async Task A_restore_under_an_old_name_inherits_the_groups_that_have_followed_the_rename()
    {
        await using VmBench bench = await StartAsync();
        string from = await BackUpAsync(bench, "db");
        await bench.RunAsync("rename vm db shop");
        await bench.RunAsync("delete vm shop");

        KctlResult restored = await bench.RunAsync($"restore vm db {from}");

        await HasAsync(bench, "db", "closed");
        await bench.RunAsync(CommandIn(restored, "is no longer a member of firewall group 'closed'"));
        Assert.Contains("closed  applies in any case", (await bench.RunAsync("describe vm db")).Stdout, StringComparison.Ordinal);
        await bench.RunAsync(CommandIn(restored, "has inherited"));
        await HasAsync(bench, "db", null);
    }

    [Trait("Category", "long")]
    [Fact]
    public async Task Only_a_user_who_may_change_groups_lifts_or_adds_limits()
    {
        await using VmBench bench = await StartAsync();
        TokenClient root = new(bench.Socket), all = await root.CreateAsync("all", "operator");
        TokenClient team = await root.CreateAsync("team", "operator", "db*");
        await bench.RunAsync("create group open --allow any");
        await SendAsync(team, 200, "POST /v1/vms/db/copy {'name':'db-2','stopped':true}");
        await HasAsync(bench, "db-2", "closed");

        await SendAsync(team, 403, "PATCH /v1/vms/db-2 {'inheritedGroups':'none'}");
        await SendAsync(team, 403, "PATCH /v1/vms/db-2 {'inheritedGroups':'closed,open'}");
        await SendAsync(team, 403, "POST /v1/vms?update=true {'name':'db-2','inheritedGroups':''}");
        await SendAsync(team, 403, "POST /v1/vms {'name':'db-3','inheritedGroups':'open'}");
        await SendAsync(team, 403, "POST /v1/vms/db/copy {'name':'db-3','settings':{'name':'db-3','inheritedGroups':'none'}}");
        await SendAsync(team, 200, "PATCH /v1/vms/db-2 {'inheritedGroups':'closed'}");
        await SendAsync(all, 200, "PATCH /v1/vms/db-2 {'inheritedGroups':'open'}");

        // The rules of a member apply in any case.
        await bench.RunAsync("set group open --member db-2");
        await SendAsync(team, 200, "PATCH /v1/vms/db-2 {'inheritedGroups':'none'}");
        await HasAsync(bench, "db-2", null);

        static async Task SendAsync(TokenClient user, int status, string line)
        {
            RawAnswer answer = await user.SendAsync(line);
            Assert.True(answer.Status == status, $"{line}: {answer}");
        }
    }

    private static async Task<VmBench> StartAsync()
    {
        VmBench bench = await VmBench.StartAsync();
        try
        {
            await bench.CreateAsync("db", "--stopped");
            await bench.RunAsync("create group closed --member db --allow none --outgoing any:443");
            return bench;
        }
        catch
        {
            await bench.DisposeAsync();
            throw;
        }
    }

    /// <returns>The option that restores from the backup.</returns>
    private static async Task<string> BackUpAsync(VmBench bench, string vm)
    {
        string share = Directory.CreateDirectory(bench.PathOf("share")).FullName;
        await bench.RunAsync($"backup vm {vm} --to {share} --new");
        return $"--from {share}";
    }

    private static string CommandIn(KctlResult result, string warning) =>
        Assert.Single(result.Stderr.Split('\n'), line => line.Contains(warning, StringComparison.Ordinal)).Split("kctl ")[^1];

    /// <summary>Checks the VM, and waits until the facts of all its NICs agree.</summary>
    private static async Task HasAsync(VmBench bench, string vm, string? groups)
    {
        VmDetail detail = await bench.DescribeAsync(vm);
        Assert.Equal(groups, detail.Spec!.InheritedGroups);
        await Until.SeenAsync($"the NICs of {vm} have inherited '{groups}'", () =>
        {
            string?[] stated =
            [
                .. bench.Services.GetRequiredService<CatalogHub>().Current.Current.View.Nics
                    .Where(nic => GuestPattern.IsNicOf(nic.Fact.Name, vm)).Select(nic => GroupList.Write(nic.Fact.InheritedGroups)),
            ];
            return Task.FromResult(stated.SequenceEqual(detail.Nics.Select(_ => groups)) ? null : $"[{string.Join("; ", stated)}]");
        });
    }
}

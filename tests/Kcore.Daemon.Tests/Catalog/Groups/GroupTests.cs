using System.Text;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Groups;
using static Kcore.Daemon.Tests.Catalog.TestFacts;

namespace Kcore.Daemon.Tests.Catalog.Groups;

public sealed class GroupTests
{
    private static CreateGroupRequest Db => new() { Name = "db", Members = ["db-*", "backup"], Allow = ["web:5432"] };

    [Theory]
    [InlineData("web:5432", "web:5432")]
    [InlineData(" web:80, 8000-8100/TCP ", "web:80,8000-8100")]
    [InlineData("web", "web")]
    [InlineData("web/tcp", "web/tcp")]
    [InlineData("any:53/udp", "any:53/udp")]
    [InlineData("192.0.2.0/24:22", "192.0.2.0/24:22")]
    [InlineData("192.0.2.7/24:22", "192.0.2.0/24:22")]
    [InlineData("192.0.2.7/32:22", "192.0.2.7:22")]
    [InlineData("192.0.2.7", "192.0.2.7")]
    [InlineData("[2001:DB8::/32]:22", "[2001:db8::/32]:22")]
    [InlineData("[2001:db8::1]", "[2001:db8::1]")]
    public void A_rule_is_written_in_its_usual_form(string given, string usual)
    {
        var rule = GroupRule.Parse(given);

        Assert.Equal(usual, rule.Text);
        Assert.Equal(usual, GroupRule.Parse(usual).Text);
        Assert.Equal(rule.Ports, GroupRule.Parse(usual).Ports.AsEnumerable());
    }

    [Theory]
    [InlineData("")]
    [InlineData("web:")]
    [InlineData("web:0")]
    [InlineData("web:65536")]
    [InlineData("web:90-80")]
    [InlineData("web:80-90-100")]
    [InlineData("web:-1")]
    [InlineData("web:http")]
    [InlineData("we b:80")]
    [InlineData("192.0.2:22")]
    [InlineData("2001:db8::1")]
    [InlineData("[2001:db8::1]22")]
    [InlineData("[fe80::1%eth0]:22")]
    [InlineData("web:80:90")]
    public void Other_rules_are_refused(string given) => Assert.Equal(ErrorCode.InvalidArgument, Assert.Throws<RefusedException>(() => GroupRule.Parse(given)).Problem.Code);

    [Fact]
    public void A_group_includes_NICs_by_name_and_by_the_beginning_of_their_names()
    {
        var group = Group.Of(Db);

        Assert.Equal([true, true, true, false, true], new[] { "db-", "db-01", "backup", "backup-01", "DB-01" }.Select(group.Includes));
        Assert.True(Group.Of(Db with { Members = ["*"] }).Includes("anything"));
        Assert.All((string[])["", "**", "*-db", "a*b", "db-*x"], m => Assert.Throws<RefusedException>(() => Group.Of(Db with { Members = [m] })));
        Assert.All((string[])["any", "None"], n => Assert.Throws<RefusedException>(() => Group.Of(Db with { Name = n })));
    }

    [Fact]
    public void No_rules_and_an_empty_list_of_rules_are_different()
    {
        Assert.False(Group.Of(Db with { Allow = null }).IsFiltered);
        Assert.True(Group.Of(Db with { Allow = [] }).IsFiltered);
        Assert.Equal(Group.Of(Db with { Allow = [] }), Group.Of(Db with { Allow = ["none"] }));
        Assert.True(Group.Parse(Group.Of(Db with { Allow = [] }).Text)!.IsFiltered);
    }

    [Fact]
    public void The_newest_change_of_a_group_counts_and_a_deleted_one_is_gone()
    {
        string first = Group.Of(Db).Text, second = Group.Of(Db with { Allow = ["any"] }).Text;

        Assert.Equal(second, Assert.Single(Snapshot([Set(A, first, 5), Set(B, second, 6)]).View.Groups).Text);
        Assert.Equal(first, Assert.Single(Snapshot([Set(A, first, 7), Set(B, second, 6)]).View.Groups).Text);
        Assert.Empty(Snapshot([Set(A, "", 7), Set(B, second, 6)]).View.Groups);
        Assert.Empty(Snapshot([Setting(A, first, 5, Group.SettingOf("other"))]).View.Groups);
        Assert.Empty(Snapshot([Set(A, """{"name":"db","allow":["nonsense rule"]}""", 5)]).View.Groups);

        static Kcore.Gossip.CatalogEntry Set(Kcore.Gossip.NodeId by, string value, ulong counter) => Setting(by, value, counter, Group.SettingOf("db"));
    }

    [Fact]
    public void Ranges_of_ports_are_joined_and_subtracted_like_sets_of_numbers()
    {
        for (int seed = 0; seed < 300; seed++)
        {
            Random random = new(seed);
            PortRange[] some = [.. Enumerable.Range(0, 4).Select(_ => Random(random))], others = [.. Enumerable.Range(0, 4).Select(_ => Random(random))];
            var merged = PortRange.Merge(some);

            Assert.Equal(Numbers(some), merged.SelectMany(r => Numbers([r])));
            Assert.Equal(Numbers(some).Except(Numbers(others)), merged.SelectMany(r => r.Except(PortRange.Merge(others))).SelectMany(r => Numbers([r])));
        }

        static PortRange Random(Random random) => random.Next(40) is var first ? new PortRange(first, first + random.Next(12)) : default;

        static IEnumerable<int> Numbers(PortRange[] ranges) => ranges.SelectMany(r => Enumerable.Range(r.First, r.Last - r.First + 1)).Distinct().Order();
    }

    [Fact]
    public void A_range_over_several_protocols_is_divided_into_those_with_the_same_ports()
    {
        Assert.Equal([(0, 255, 0, 65535)], PortRange.All.Split());
        Assert.Equal([(6, 6, 22, 22)], PortRange.Of(6, 22, 22).Split());
        Assert.Equal([(0, 5, 0, 65535), (6, 6, 0, 21), (6, 6, 23, 65535), (7, 255, 0, 65535)], PortRange.All.Except([PortRange.Of(6, 22, 22)]).SelectMany(r => r.Split()));
    }

    [Fact]
    public void A_partial_change_never_opens_or_closes_a_group_unasked()
    {
        var group = Group.Of(Db);

        Assert.Equal(group, After(new()));
        Assert.Equal(Group.Of(Db with { Allow = [] }), After(new() { RemoveAllow = [" web:5432/TCP"] }));
        Assert.Equal(Group.Of(Db with { Allow = [], Outgoing = [] }), After(new() { Allow = ["none"], Outgoing = ["none"] }));
        Assert.Equal(Group.Of(Db with { Members = ["db-*", "a"] }), After(new() { Members = ["a", "db-*"], RemoveMembers = ["backup"] }));
        Assert.Equal(ErrorCode.NotFound, Assert.Throws<RefusedException>(() => After(new() { RemoveOutgoing = ["web"] })).Problem.Code);

        Group After(SetGroupRequest changes) => Group.Of(group.With(changes));
    }

    [Fact]
    public async Task Simultaneous_changes_all_count_and_none_revives_a_deleted_group()
    {
        await using var node = new LoneNode();
        await node.StartAsync();
        GroupService groups = node.Get<GroupService>();
        await groups.CreateAsync(Db, updates: false, isDry: false, isAdmin: true, default);

        await Task.WhenAll(
            Enumerable.Range(0, 8).Select(i =>
                groups.ChangeAsync("db", new() { Members = [$"m{i}"] }, isDry: false, isAdmin: true, default)));

        Assert.Equal(10, node.Get<CatalogHub>().Current.Current.View.FindGroup("db").Spec.Members!.Value.Length);
        await groups.DeleteAsync("db", isDry: false, default);
        await Assert.ThrowsAsync<RefusedException>(() =>
            groups.ChangeAsync("db", new() { Members = ["late"] }, isDry: false, isAdmin: true, default));
    }

    [Fact]
    public async Task A_group_is_created_changed_and_deleted_on_one_node()
    {
        await using var node = new LoneNode();
        await node.StartAsync();
        GroupService groups = node.Get<GroupService>();

        ChangeReceipt created = await groups.CreateAsync(Db, updates: false, isDry: false, isAdmin: true, default);
        Assert.Equal(("created", "Group", "db"), (created.Verb, created.Kind, created.Name));
        Assert.Equal(
            "no firewall group or guest is called 'web' yet, so the rule web:5432 admits nobody", Assert.Single(created.Warnings!.Value));
        Assert.Equal("unchanged", (await groups.CreateAsync(Db, updates: false, isDry: false, isAdmin: true, default)).Verb);
        Assert.Equal(
            "would update", (await groups.CreateAsync(Db with { Allow = [] }, updates: true, isDry: true, isAdmin: true, default)).Verb);
        Assert.Equal(ErrorCode.AlreadyExists, (await Assert.ThrowsAsync<RefusedException>(
            () => groups.CreateAsync(Db with { Allow = [] }, updates: false, isDry: false, isAdmin: true, default))).Problem.Code);

        // The longest group still fits into an entry of the catalog.
        CreateGroupRequest longest = Db with { Members = [.. Enumerable.Range(0, 40).Select(i => new string('x', 60) + i)] };
        Assert.True(Encoding.UTF8.GetByteCount(Group.Of(longest).Text) is > 2_500 and < SettingFact.ValueBytesMax);
        Assert.Equal("updated", (await groups.CreateAsync(longest, updates: true, isDry: false, isAdmin: true, default)).Verb);
        Assert.Equal(40, node.Catalog.Current.Current.View.FindGroup("db").Spec.Members!.Value.Length);
        CreateGroupRequest tooLong = Db with { Members = [.. Enumerable.Range(0, 60).Select(i => new string('x', 60) + i)] };
        RefusedException refusal = await Assert.ThrowsAsync<RefusedException>(
            () => groups.CreateAsync(tooLong, updates: true, isDry: false, isAdmin: true, default));
        Assert.Equal(ErrorCode.InvalidArgument, refusal.Problem.Code);

        Assert.Equal("deleted", (await groups.DeleteAsync("db", isDry: false, default)).Verb);
        Assert.Empty(node.Catalog.Current.Current.View.Groups);
        Assert.Equal(ErrorCode.NotFound,
            (await Assert.ThrowsAsync<RefusedException>(() => groups.DeleteAsync("db", isDry: false, default))).Problem.Code);
    }

    [Theory]
    [InlineData("host", true)]
    [InlineData("host:22", true)]
    [InlineData("169.254.169.254:80", true)]
    [InlineData("[fd00:ec2::254]", true)]
    [InlineData("169.254.0.0/16", false)]
    [InlineData("192.0.2.50:2049", false)]
    [InlineData("any", false)]
    public async Task Only_an_admin_opens_the_hosts_or_their_credentials(string rule, bool needsAdmin)
    {
        await using var node = new LoneNode();
        await node.StartAsync();
        CreateGroupRequest request = Db with { Outgoing = [rule] };

        Exception? refusal = await Record.ExceptionAsync(
            () => node.Get<GroupService>().CreateAsync(request, updates: false, isDry: false, isAdmin: false, default));

        Assert.Equal(needsAdmin ? ErrorCode.PermissionDenied : null, (ErrorCode?)((RefusedException?)refusal)?.Problem.Code);
    }
}

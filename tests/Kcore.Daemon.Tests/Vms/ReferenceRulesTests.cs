using Kcore.Contracts;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Groups;
using Kcore.Daemon.Vms.Commands;
using Kcore.Daemon.Vms.Schedules;
using Kcore.Gossip;
using static Kcore.Daemon.Tests.Catalog.TestFacts;

namespace Kcore.Daemon.Tests.Vms;

/// <summary>The VM 'web-01' of node A on the network 'private' gets the name 'shop'.</summary>
public sealed class ReferenceRulesTests
{
    [Theory]
    [InlineData("a web-01 b", "a shop b")]
    [InlineData("web-01 shop", "shop")]
    [InlineData("web-*", "web-* shop")]
    [InlineData("web-* shop", null)]
    [InlineData("*", null)]
    [InlineData("db", null)]
    public void A_group_keeps_the_VM(string members, string? changed) =>
        Assert.Equal(changed, Rules(GroupOf(members)).Groups.Select(group => string.Join(' ', group.Members ?? [])).SingleOrDefault());

    [Theory]
    [InlineData(2, "shop")]
    [InlineData(3, "web-01 shop")]
    public void A_group_keeps_the_old_name_for_a_guest_on_another_network(int network, string changed) => Assert.Equal(
        changed, string.Join(' ', Rules(GroupOf("web-01"), Nic(A, NicFact(5, (UInt128)network, "web-01", 1))).Groups.Single().Members ?? []));

    [Fact]
    public void A_group_that_matches_only_the_new_name_is_a_warning()
    {
        Assert.Contains("group 'front' apply to the VM from now on", Assert.Single(Rules(GroupOf("sh*")).NewGroups), StringComparison.Ordinal);
        Assert.Empty(Rules(GroupOf("*")).NewGroups);
    }

    [Fact]
    public void Only_the_ports_of_the_VM_change()
    {
        (string network, ChangeNetworkRequest change) = Assert.Single(Rules().Networks);

        Assert.Equal(
            ("private", "node-a:80:web-01:8080/tcp", "node-a:80:shop:8080/tcp"),
            (network, Assert.Single(change.Unpublish ?? []), Assert.Single(change.Publish ?? [])));
    }

    [Fact]
    public void Each_reference_that_has_not_followed_names_its_command()
    {
        var spec = new CreateBackupRequest { Name = "nightly", To = "/mnt", At = "01:00", Nodes = ["node-a"], Vms = ["db", "web-01"] };
        CatalogEntry schedule = Setting(A, new BackupSchedule(spec, DateTimeOffset.UnixEpoch).Text, 3, BackupSchedule.SettingOf("nightly"));

        Assert.Equal(
            [
                "kctl set group front --member shop",
                "kctl unpublish 80/tcp --network private, then kctl publish node-a:80:shop:8080/tcp",
                "kctl set vm app --after shop",
                "kctl set schedule nightly --vm db --vm shop",
            ],
            Rules(GroupOf("web-01"), schedule, Vm(B, VmFact(8, "app") with { After = "web-01" })).Stale
                .Select(warning => warning[warning.IndexOf("kctl", StringComparison.Ordinal)..]));
    }

    [Fact]
    public void The_references_belong_to_another_VM_that_has_the_old_name()
    {
        Assert.False(Rules(Vm(A, VmFact(VmSample.Record.Id, "web-01"))).IsNameTaken);
        Assert.True(Rules(Vm(B, VmFact(8, "web-01"))).IsNameTaken);
    }

    private static CatalogEntry GroupOf(string members) =>
        Setting(A, Group.Of(new CreateGroupRequest { Name = "front", Members = [.. members.Split(' ')] }).Text, 2, Group.SettingOf("front"));

    private static ReferenceRules Rules(params CatalogEntry[] more)
    {
        var ports = new PortRules([new(TransportProtocol.Tcp, 80, "web-01", 8080) { Host = "node-a" }, new(TransportProtocol.Tcp, 81, "db", 5432)]);
        return new ReferenceRules(VmSample.Record, "shop", A, Snapshot([Claim(Created(A, "private", 1, 2, Overlay() with { Ports = ports })), .. more]));
    }
}

using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Transfers.Clones;
using Kcore.Transfers.Restores;

namespace Kcore.Ctl.Tests;

/// <summary>The firewall groups whose limits a clone or a restored VM inherits.</summary>
public sealed class GroupChoiceTests
{
    private static readonly CreateGroupRequest Ssh = new() { Name = "ssh", Members = ["db"], Allow = ["any:22"] };
    private static readonly GroupedGuest Db = new("db", []);

    [Fact]
    public void A_clone_inherits_the_groups_with_rules_that_its_name_leaves()
    {
        ImmutableArray<CreateGroupRequest> groups =
        [
            Ssh,
            new() { Name = "mute", Members = ["DB--nic2"], Outgoing = [] },
            new() { Name = "both", Members = ["db*"], Allow = [] },
            new() { Name = "plain", Members = ["db"] },
            new() { Name = "others", Members = ["web"], Allow = [] },
        ];

        Assert.Equal(
            "earlier,mute,ssh", CloneGroups.For(groups, new CreateVmRequest { Name = "db", InheritedGroups = "earlier" }, "db-2"));
        Assert.Null(CloneGroups.For(groups, new CreateVmRequest { Name = "mail" }, "db-2"));
    }

    [Fact]
    public void A_VM_that_returns_as_a_member_inherits_nothing() => Assert.Equal((null, null), Choose([Ssh], Db, "db"));

    [Fact]
    public void An_old_name_inherits_the_group_that_has_followed_the_rename() =>
        Assert.Equal(("ssh", null), Choose([Ssh with { Members = ["shop"] }], Db, "db"));

    [Theory]
    [InlineData("db", null)]
    [InlineData("copy", "closed")]
    public void A_group_that_the_original_has_left_for_another_one_does_not_open_it_again(string name, string? inherited) => Assert.Equal(
        (inherited, null), Choose([Ssh with { Members = [] }, new() { Name = "closed", Members = ["db"], Allow = [] }], Db, name));

    [Fact]
    public void A_later_group_does_not_replace_the_limits_of_another_direction() => Assert.Equal(
        ("mute,ssh", null), Choose([Ssh with { Members = [] }, new() { Name = "mute", Members = ["db"], Outgoing = [] }], Db, "copy"));

    [Fact]
    public void A_former_group_that_admits_more_now_does_not_open_the_copy()
    {
        CreateGroupRequest closed = new() { Name = "closed", Members = ["db"], Allow = [] };
        CreateGroupRequest staging = new() { Name = "staging", Members = ["db"], Outgoing = ["any:443"] };

        var choice = GroupChoice.Of([closed, staging], Db, [closed, staging with { Members = [], Allow = ["any"] }], Db, "copy");

        Assert.Equal(("closed", null), (GroupList.Write(choice.Inherited), GroupList.Write(choice.Lost)));
    }

    [Fact]
    public void A_group_that_is_missing_or_has_lost_its_rules_keeps_the_copy_off()
    {
        Assert.Equal(("ssh", "ssh"), Choose([], Db, "copy"));
        Assert.Equal(("ssh", "ssh"), Choose([Ssh with { Allow = null }], original: null, "copy"));
    }

    private static (string? Inherited, string? Lost) Choose(
        ImmutableArray<CreateGroupRequest> present, GroupedGuest? original, string name)
    {
        var choice = GroupChoice.Of([Ssh], Db, present, original, name);
        return (GroupList.Write(choice.Inherited), GroupList.Write(choice.Lost));
    }
}

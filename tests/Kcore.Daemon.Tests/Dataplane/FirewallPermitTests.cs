using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Dataplane.Firewalls;
using Kcore.Daemon.Dataplane.Observed;

namespace Kcore.Daemon.Tests.Dataplane;

/// <summary>Determines which rules Kcore adds to the firewalls of other programs, and which it removes.</summary>
public sealed class FirewallPermitTests
{
    private static readonly FirewallPermit _port = new("ufw", "allow 4789/udp comment kcore", "delete allow 4789/udp");

    [Fact]
    public void One_rule_serves_all_packets_that_it_lets_pass_and_stays_as_long_as_one_of_them_is_needed()
    {
        (ImmutableArray<AddedPermit> missing, ImmutableArray<AddedPermit> unneeded) =
            FirewallPermits.Compare([], new([Block("a"), Block("b"), Block("c") with { Permit = null }], [_port]));
        AddedPermit added = Assert.Single(missing);
        Assert.Equal("a b", string.Join(" ", added.Traffic));
        Assert.Empty(unneeded);

        Assert.Empty(FirewallPermits.Compare([added], new([], [_port])).Unneeded);
        Assert.Same(added, Assert.Single(FirewallPermits.Compare([added], new([], [])).Unneeded));
    }

    [Fact]
    public void A_rule_stays_while_the_firewall_is_off() =>
        Assert.Empty(FirewallPermits.Compare([new AddedPermit(_port, ["a"])], FirewallReview.None).Unneeded);

    [Fact]
    public void A_wider_rule_of_an_older_version_goes_although_its_packets_are_still_needed()
    {
        AddedPermit wide = new(new("ufw", "allow in on kbr-lan comment kcore", "delete allow in on kbr-lan"), ["a"]);

        Assert.Same(wide, Assert.Single(FirewallPermits.Compare([wide, new(_port, ["a"])], new([], [_port])).Unneeded));
    }

    [Theory]
    [InlineData("allow in on kbr-prod", true)]
    [InlineData("allow in on eth0.100", true)]
    [InlineData("insert rule inet a;flush ruleset", false)]
    [InlineData("allow in on $(reboot)", false)]
    [InlineData("allow in on a\nb", false)]
    public void A_name_that_a_command_might_misread_makes_no_rule(string rule, bool isPlain) => Assert.Equal(isPlain, new FirewallPermit("ufw", rule, "").IsPlain);

    private static FirewallBlock Block(string traffic) => new(
        traffic, "ip", "filter", "INPUT", "input", "policy drop", "ufw", "ufw allow 4789/udp", Remedy.Run("ufw allow 4789/udp"))
    { Permit = _port };
}

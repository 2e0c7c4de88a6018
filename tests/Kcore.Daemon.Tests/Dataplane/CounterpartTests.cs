using Kcore.Daemon.Dataplane.Firewalls;

namespace Kcore.Daemon.Tests.Dataplane;

/// <summary>Compares the firewall rules for a NIC with those for its bridge. Rules are separated by semicolons here.</summary>
public sealed class CounterpartTests
{
    private const string Ssh = "iifname 'eth0' tcp dport 22 accept", Copy = "iifname 'kbr-lan' tcp dport 22 accept";

    [Theory]
    [InlineData(Ssh, "iifname 'kbr-lan' oifname 'kbr-lan' accept", "does not apply to kbr-lan")]
    [InlineData("iifname 'eth0' tcp dport 5432 drop", $"{Ssh}; {Copy}", "does not apply to kbr-lan")]
    [InlineData("iifname 'eth*' drop", "", "does not apply to kbr-lan")]
    [InlineData("oif 'eth0' masquerade", "", "does not apply to kbr-lan")]
    [InlineData("iifname 'eth0' oifname 'eth0' drop", "", "does not apply to kbr-lan")]
    [InlineData("iifname 'wg0' oifname 'eth0' accept", "iifname 'wg0' oifname 'eth1' accept", "does not apply to kbr-lan")]
    [InlineData("iifname vmap { 'eth0' : drop, 'kbr-lan' : accept }", "", "does not apply to kbr-lan")]
    [InlineData("tcp dport . iifname { 22 . 'eth0', 80 . 'eth0', 80 . 'kbr-lan' } accept", "", "does not apply to kbr-lan")]
    [InlineData("iifname . oifname { 'wg0' . 'eth0' } accept", "", "does not apply to kbr-lan")]
    [InlineData("iifname @outside drop", "", "does not apply to kbr-lan")]
    [InlineData("iifname != 'eth0' accept", "", "does not apply to eth0")]
    [InlineData("iifname 'kb*' counter accept", "", "does not apply to eth0")]
    [InlineData("iifname 'kbr-lan' accept", "", "does not apply to eth0")]
    [InlineData(Ssh, $"drop; {Copy}", "has its counterpart for kbr-lan in another place")]
    public void A_rule_without_a_counterpart_is_named_before_and_after_the_move(string rule, string later, string fault)
    {
        string expected = $"'{rule.Replace('\'', '"')}' in inet own ufw-user-forward {fault}";

        Assert.Equal(expected, Assert.Single(Missing($"{rule}; {later}")));
        Assert.Equal(expected, Assert.Single(Missing($"{rule}; {later}", isMoved: true)));
    }

    [Theory]
    [InlineData($"{Ssh}; tcp dport 80 accept; iifname 'wg0' drop; {Copy} comment 'a copy'; drop")]
    [InlineData("iif 'eth0' counter log prefix 'a' drop; iifname 'kbr-lan' log prefix 'b' drop")]
    [InlineData("iifname { 'eth0', 'kbr-lan' } oifname != { 'eth0', 'kbr-lan' } accept")]
    [InlineData("iifname 'eth01' accept comment 'eth0'")]
    [InlineData("iifname @outside drop; iifname 'kbr-lan' drop")]
    [InlineData("iifname vmap { 'lo' : accept, 'eth0' : jump lan }; iifname 'kbr-lan' jump lan")]
    [InlineData("iifname . tcp dport vmap { 'eth0' . 22 : accept, 'eth0' . 23 : drop, 'kbr-lan' . 23 : drop, 'kbr-lan' . 22 : accept }")]
    [InlineData("iifname 'eth0' goto public; iifname 'docker0' goto docker; goto public")]
    [InlineData("type filter hook ingress device 'eth0' priority 0; iifname 'eth0' drop")]
    public void Rules_that_treat_both_alike_are_accepted(string rules) => Assert.Empty(Missing(rules));

    [Theory]
    [InlineData("inet kcore")]
    [InlineData("netdev early")]
    [InlineData("bridge own")]
    public void Tables_of_Kcore_and_those_that_still_see_the_NIC_are_ignored(string table) => Assert.Empty(Missing(Ssh, table: table));

    [Fact]
    public void A_port_may_be_opened_on_the_bridge_alone_after_the_move()
    {
        Assert.Single(Missing(Copy));
        Assert.Empty(Missing(Copy, isMoved: true));
    }

    [Theory]
    [InlineData("ufw", "route delete allow in on kbr-default out on eth0", "")]
    [InlineData("nft", "kcore: guests", " comment 'kcore: guests'")]
    public void Only_the_rules_that_Kcore_manages_need_no_counterpart(string program, string remove, string comment)
    {
        string rule = $"iifname 'kbr-default' oifname 'eth0' counter accept{comment}";
        FirewallPermit[] added = [new(program, "", remove)];

        Assert.Single(Missing(rule));
        Assert.Empty(Missing(rule, added: added));
        Assert.Single(Missing($"{rule}; iifname 'wg0' oifname 'eth0' accept", added: added));
    }

    [Theory]
    [InlineData(Ssh, true)]
    [InlineData("iifname 'eth0' accept", true)]
    [InlineData("iifname != 'eth0' drop", true)]
    [InlineData($"{Ssh}; drop; {Copy}", true)]
    [InlineData("iifname 'eth0' goto internal; iifname 'kbr-lan' goto trusted; goto public", true)]
    [InlineData("iifname 'kbr-lan' goto trusted; goto public", false)]
    [InlineData($"{Ssh}; {Copy}; iifname 'eth0' tcp dport 23 reject with tcp reset", false)]
    [InlineData("tcp dport 22 accept; oifname 'eth0' accept", false)]
    public void An_open_bridge_is_needed_while_it_hides_that_only_the_NIC_admits_a_packet(string rules, bool isNeeded) => Assert.Equal(
        isNeeded, new Counterparts("eth0", "kbr-lan", [], isMoved: true).NeedsOpenBridge(Listing($"iifname 'kbr-lan' accept; {rules}")));

    [Fact]
    public void A_chain_without_a_difference_gives_each_packet_the_same_verdict_on_both_devices()
    {
        (string Text, bool Card, bool Bridge)[] devices =
        [
            ("", true, true), ("iifname 'eth0'", true, false), ("iifname 'kbr-lan'", false, true), ("iifname != 'eth*'", false, true),
            ("iifname @outside", true, false), ("iifname { 'eth0', 'kb*' }", true, true), ("iif 'lo'", false, false),
        ];
        int accepted = 0;
        for (int seed = 0; seed < 5000; seed++)
        {
            var random = new Random(seed);
            var rules = random.GetItems(devices, random.Next(2, 7))
                .Select(on => (On: on, Port: random.Next(1, 3), Verdict: random.Next(2) == 0 ? "accept" : "drop")).ToArray();
            if (Missing(string.Join(';', rules.Select(r => $"{r.On.Text} tcp dport 0-{r.Port} {r.Verdict}"))).Length == 0)
            {
                accepted++;
                Assert.True(Enumerable.Range(1, 2).All(port => Verdict(port, false) == Verdict(port, true)), $"seed {seed}");
            }

            string? Verdict(int port, bool onBridge) =>
                Array.Find(rules, r => port <= r.Port && (onBridge ? r.On.Bridge : r.On.Card)).Verdict;
        }

        Assert.InRange(accepted, 500, 4500);
    }

    private static string[] Missing(string rules, bool isMoved = false, string table = "inet own", FirewallPermit[]? added = null) =>
        [.. new Counterparts("eth0", "kbr-lan", added ?? [], isMoved).MissingIn(Listing(rules, table))];

    private static string Listing(string rules, string table = "inet own")
    {
        const string Set = "\tset outside {\n\t\ttype ifname\n\t\telements = { 'wlan0',\n\t\t\t     'eth0' }\n\t}\n";
        string chain = $"\tchain ufw-user-forward {{\n\t\t{rules.Replace(";", "\n\t\t", StringComparison.Ordinal)}\n\t}}\n";
        return $"table {table} {{\n{Set}{chain}}}\n".Replace('\'', '"');
    }
}

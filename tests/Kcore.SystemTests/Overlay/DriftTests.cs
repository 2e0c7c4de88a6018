using System.Text.Json.Nodes;
using Kcore.Contracts;
using Kcore.SystemTests.Lab;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;

namespace Kcore.SystemTests.Overlay;

/// <summary>Manual changes of kernel state are reverted and reported once.</summary>
[Collection(DisturbedNodes.Name)]
public sealed class DriftTests(ThreeNodes three, ITestOutputHelper output) : SharedLanTest(three, output)
{
    [Trait(Durations.Bench, Durations.Reactions)]
    [Fact]
    public async Task A_hand_deleted_entry_port_address_or_table_is_back_and_logged_once()
    {
        await ReadyAsync();
        await A.RestartAsync(locksTables: false);
        await NodeLan.OneClusterAsync(Lan.Nodes, Until.Timeout);
        await using TestNetwork network = await TestNetwork.CreateAsync(Lan, Lan.Nodes, "drift", Three.NextSubnet());
        Guest far = await network.AttachAsync(B, "far");
        await network.ForwardingIsExactAsync();
        string ns = A.Namespace;

        await RepairedAsync(
            "the unicast entry of a remote NIC",
            far.Nic.Mac,
            () => Command.OutputAsync("bridge", "-n", ns, "fdb", "del", far.Nic.Mac, "dev", network.Vxlan, "dst", B.Address, "self"),
            async () => (await FdbEntry.OfAsync(ns, network.Vxlan)).Contains(new FdbEntry(far.Nic.Mac, B.Address)));
        await RepairedAsync(
            "the tunnel as port of the bridge",
            network.Vxlan,
            () => Command.OutputAsync("ip", "-n", ns, "link", "set", network.Vxlan, "nomaster"),
            async () => (await Link.FindAsync(ns, network.Vxlan))?.Master == network.Bridge);
        await RepairedAsync(
            "the gateway address",
            network.Gateway,
            () => Command.OutputAsync("ip", "-n", ns, "addr", "del", network.Gateway + "/24", "dev", network.Bridge),
            async () => (await Command.OutputAsync("ip", "-n", ns, "addr", "show", "dev", network.Bridge)).Contains($" {network.Gateway}/24 ", StringComparison.Ordinal));
        (string Family, string Name)[] tables = await OwnTablesAsync(ns);
        Assert.True(tables.Length > 0, "Expected at least one nftables table whose name starts with kcore");
        foreach ((string family, string name) in tables)
        {
            await RepairedAsync(
                $"the table {family} {name}",
                name,
                async () => (await Netns.ExecAsync(ns, "nft", "delete", "table", family, name)).OrThrow(),
                async () => (await OwnTablesAsync(ns)).Contains((family, name)));
        }

        await network.ForwardingIsExactAsync();
    }

    [Trait("Category", "slow")]
    [Fact]
    public async Task The_tables_are_there_after_a_flush_and_a_full_pass_without_changes_starts_no_process()
    {
        await ReadyAsync();
        await using TestNetwork network = await TestNetwork.CreateAsync(Lan, Lan.Nodes, "quiet", Three.NextSubnet());
        await network.AttachAsync(A, "still");
        (string Family, string Name)[] tables = await OwnTablesAsync(A.Namespace);
        Assert.NotEmpty(tables);

        // An older kernel lets the flush remove the tables, and the daemon restores them.
        // Flush before the quiet time, not after it. Three repairs of one object within ten seconds count as a conflict with another program, and the
        // repairs of other tests count too.
        (await Netns.ExecAsync(A.Namespace, "nft", "flush", "ruleset")).OrThrow();
        await Until.SeenAsync(
            "the tables are back", async () => (await OwnTablesAsync(A.Namespace)).SequenceEqual(tables) ? null : "they are not all there");

        // The first full pass after a change may start programs to read the new state. Later passes must not start any.
        await SawEverythingAsync();
        string before = ChildFaults();
        await SawEverythingAsync();
        Assert.Equal(before, ChildFaults());
    }

    /// <summary>Waits until the next full pass is over. A full pass runs every 27 to 33 s.</summary>
    private async Task SawEverythingAsync()
    {
        DateTimeOffset? last = (await A.StatusAsync()).Dataplane.LastPass;
        await Task.Delay(TimeSpan.FromSeconds(34));
        Assert.NotEqual(last, (await A.StatusAsync()).Dataplane.LastPass);
    }

    /// <summary>
    /// Page faults of ended child processes (cminflt in proc(5)). Every process that the daemon has started and waited for increases the number.
    /// </summary>
    private string ChildFaults()
    {
        string stat = File.ReadAllText($"/proc/{A.Pid}/stat");
        return stat[(stat.LastIndexOf(')') + 2)..].Split(' ')[8];
    }

    private static async Task<(string Family, string Name)[]> OwnTablesAsync(string netns)
    {
        string text = (await Netns.ExecAsync(netns, "nft", "-j", "list", "tables")).OrThrow().Stdout;
        return
        [
            .. JsonNode.Parse(text)!["nftables"]!.AsArray().Select(i => i!["table"]).Where(t => t is not null)
                .Select(t => ((string)t!["family"]!, (string)t["name"]!))
                .Where(t => t.Item2.StartsWith("kcore", StringComparison.Ordinal)),
        ];
    }

    private async Task RepairedAsync(string what, string word, Func<Task> harm, Func<Task<bool>> whole)
    {
        long before = await A.LastEventAsync();
        await harm();
        TimeSpan took = await Until.SeenAsync(what + " is back", async () => await whole() ? null : "it is still missing");
        Output.Took("repair", took);
        await Until.SeenAsync($"a DriftRepaired event names {word}", async () =>
        {
            string said = string.Join('\n', (await RepairsAsync()).Select(e => e.Message + string.Join(' ', e.Details.Values)));
            return said.Contains(word, StringComparison.Ordinal) ? null : said;
        });

        // Wait long enough to detect a second report of the same repair.
        await Task.Delay(TimeSpan.FromSeconds(1));
        EventInfo[] repairs = await RepairsAsync();
        string seen = string.Join('\n', repairs.Select(e => $"{e.Sequence} {e.Message} {string.Join(' ', e.Details)}"));
        Assert.True(
            repairs.Select(e => e.Message + string.Join(' ', e.Details.Where(d => d.Key.Contains("object", StringComparison.OrdinalIgnoreCase)))).Distinct(StringComparer.Ordinal).Count() == repairs.Length,
            $"Expected one DriftRepaired event for each object of {what}; seen:\n{seen}");

        // The three tables count as one object, and its third repair within ten seconds is a fight.
        async Task<EventInfo[]> RepairsAsync() => [.. (await A.EventsAsync(before)).Where(e => e.Type is "DriftRepaired" or "DriftFight")];
    }
}

using Kcore.Contracts;
using Kcore.SystemTests.Lab;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;
using Xunit.Abstractions;

namespace Kcore.SystemTests.Bridging;

/// <summary>A bridge network on all nodes, on a second card.</summary>
public sealed class LanNetworkTests(ThreeNodes three, ITestOutputHelper output) : SharedLanTest(three, output)
{
    private const string Network = "site";

    [SkippableFact]
    public async Task A_guest_stays_in_the_LAN_when_it_moves_and_when_the_card_is_changed_renamed_or_unplugged()
    {
        await ReadyAsync();
        (LanNode Node, string Card)[] cards = [(A, "lan1"), (B, "lan1"), (C, "lan1"), (B, "lan2")];
        foreach ((LanNode node, string card) in cards)
        {
            await Lan.AddCardAsync(node, card);
        }

        List<Guest> guests = [];
        try
        {
            KctlResult created = await A.KctlAsync("create", "network", Network, "--type", "bridge", "--all-nodes", "--uplink", "lan1", "--wait");
            Assert.All(Lan.Nodes, node => Assert.Contains($"{node.Name} (uplink: lan1) Ready", created.OrThrow().Stdout, StringComparison.Ordinal));

            guests.Add(await Lan.AttachAsync(A, Network, "pc"));
            await Until.SeenAsync("every node knows the NIC", async () => (await C.NicsAsync(Network)).Length == 1 ? null : "not yet");
            Assert.NotEqual(0, (await C.KctlAsync("attach", "nic", "pc", "--network", Network)).ExitCode);
            Guest pc = await Lan.MoveAsync(C, guests[0], B);
            guests.Add(pc);
            Assert.Equal((B.Name, guests[0].Nic.Mac), (Assert.Single(await C.NicsAsync(Network)).Node, pc.Nic.Mac));
            await Command.OutputAsync("ip", "-n", pc.Namespace, "addr", "add", "10.77.0.79/24", "dev", "eth0");
            await pc.PingAsync("10.77.0.254");

            (await C.KctlAsync("set", "network", Network, "--uplink", "lan2", "--target-node", B.Name)).OrThrow();
            await HasAsync("lan2", "Ready");
            Assert.Null((await Link.FindAsync(B.Namespace, "lan1"))!.Master);
            await pc.PingAsync("10.77.0.254");

            string file = Path.Combine(Lan.Directory, "site.yaml");
            await File.WriteAllTextAsync(file, (await C.KctlAsync("get", "networks", Network, "-o", "yaml")).OrThrow().Stdout);
            Assert.Contains($"{B.Name}: lan2", await File.ReadAllTextAsync(file), StringComparison.Ordinal);
            Assert.StartsWith("unchanged", (await C.KctlAsync("apply", "-f", file)).OrThrow().Stdout, StringComparison.Ordinal);

            await Command.OutputAsync("ip", "-n", B.Namespace, "link", "set", "lan2", "down", "name", "lan3");
            await HasAsync("lan3", "Ready");
            await pc.PingAsync("10.77.0.254");

            await Command.OutputAsync("ip", "-n", Lan.Switch, "link", "set", PortOf(B, "lan2"), "down");
            await HasAsync("lan3", "Failed");
            Assert.Contains("uplink lan3 has no carrier", (await B.KctlAsync("status")).Stdout, StringComparison.Ordinal);
            await Command.OutputAsync("ip", "-n", Lan.Switch, "link", "set", PortOf(B, "lan2"), "up");
            await HasAsync("lan3", "Ready");
        }
        finally
        {
            foreach (LanNode node in Lan.Nodes)
            {
                await node.KctlAsync("detach", "nic", "pc", "--network", Network);
            }

            await Until.SeenAsync("the network is deleted", async () =>
                await B.KctlAsync("delete", "network", Network) is { ExitCode: not (0 or 3) } refused ? refused.Stderr : null);
            foreach (Guest guest in guests)
            {
                await Lan.RemoveGuestAsync(guest);
            }

            foreach ((LanNode node, string card) in cards)
            {
                await Command.OutputAsync("ip", "-n", Lan.Switch, "link", "delete", PortOf(node, card));
            }
        }

        foreach (LanNode node in Lan.Nodes)
        {
            await Until.SeenAsync("the bridge is removed", async () => await Link.FindAsync(node.Namespace, $"kbr-{Network}") is null ? null : node.Name);
        }
    }

    private static string PortOf(LanNode node, string card) => $"{card}p{node.Address.Split('.')[^1]}";

    private Task HasAsync(string uplink, string state) => Until.SeenAsync($"the network is {state} on {uplink} of {B.Name}", async () =>
    {
        NetworkNode node = (await C.DescribeNetworkAsync(Network)).Nodes.Single(n => n.Node == B.Name);
        return (node.Uplink, node.State) == (uplink, state) ? null : node.ToString();
    });
}

using Kcore.Contracts;
using Kcore.SystemTests.Lab;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;

namespace Kcore.SystemTests.Bridging;

/// <summary>A bridge network on all nodes, on a second card.</summary>
public sealed class LanNetworkTests(ThreeNodes three, ITestOutputHelper output) : SharedLanTest(three, output)
{
    private const string Network = "site";

    [Fact]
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
            await IsLearntAsync(guests[0]);
            Guest pc = await Lan.MoveAsync(C, guests[0], B);
            guests.Add(pc);
            Assert.Equal("10.77.0.78", (await B.NicsAsync(Network)).Single(n => n.Node == B.Name).LearntAddress);
            Assert.Equal((B.Name, guests[0].Nic.Mac), (Assert.Single(await C.NicsAsync(Network)).Node, pc.Nic.Mac));
            await Command.OutputAsync("ip", "-n", pc.Namespace, "addr", "add", "10.77.0.79/24", "dev", "eth0");
            await pc.PingAsync("10.77.0.254");
            await KnowsAsync(pc, "10.77.0.79");
            guests.Add(await Lan.AttachAsync(A, Network, "twin"));
            await ConflictsAsync(guests[^1]);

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
                await node.KctlAsync("detach", "nic", "twin", "--network", Network);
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

    private async Task IsLearntAsync(Guest guest, string address = "10.77.0.78")
    {
        await Command.OutputAsync("ip", "-n", guest.Namespace, "addr", "add", $"{address}/24", "dev", "eth0");
        await KnowsAsync(guest, address);
    }

    /// <summary>The guest asks for an unused address again and again, because its node may not listen yet.</summary>
    private Task KnowsAsync(Guest guest, string? address) => Until.SeenAsync($"every node knows '{address}' for {guest.Name}", async () =>
    {
        await Command.RunAsync("ip", ["-n", guest.Namespace, "neigh", "replace", "10.77.0.77", "dev", "eth0", "use"]);
        NicInfo?[] nics = await Task.WhenAll(
            Lan.Nodes.Select(async node => (await node.NicsAsync(Network)).FirstOrDefault(n => n.Name == guest.Name)));
        return nics.All(n => n is { Address: null } && n.LearntAddress == address) ? null : string.Join<NicInfo?>(", ", nics);
    });

    private async Task ConflictsAsync(Guest twin)
    {
        const string Finding = "have the same address 10.77.0.79";
        await IsLearntAsync(twin, "10.77.0.79");
        await Until.SeenAsync("the conflict is a finding", async () =>
            (await C.KctlAsync("status")).Stdout is var status && status.Contains(Finding, StringComparison.Ordinal) ? null : status);
        Assert.Contains("10.77.0.79 (learnt)", (await C.KctlAsync("get", "nics")).Stdout, StringComparison.Ordinal);

        await Command.OutputAsync("ip", "-n", twin.Namespace, "addr", "flush", "dev", "eth0");
        await KnowsAsync(twin, null);
        await Command.OutputAsync("ip", "-n", Lan.Switch, "neigh", "flush", "10.77.0.79");
    }

    private Task HasAsync(string uplink, string state) => Until.SeenAsync($"the network is {state} on {uplink} of {B.Name}", async () =>
    {
        NetworkNode node = (await C.DescribeNetworkAsync(Network)).Nodes.Single(n => n.Node == B.Name);
        return (node.Uplink, node.State) == (uplink, state) ? null : node.ToString();
    });
}

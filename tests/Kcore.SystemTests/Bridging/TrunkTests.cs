using Kcore.Contracts;
using Kcore.SystemTests.Lab;
using Kcore.TestKit;
using Kcore.TestKit.Lan;

namespace Kcore.SystemTests.Bridging;

/// <summary>The VLANs of a guest that Kcore did not create.</summary>
public sealed class TrunkTests(ThreeNodes three, ITestOutputHelper output) : SharedLanTest(three, output)
{
    [Fact]
    public async Task The_VLANs_of_a_NIC_are_changed_from_any_node_and_move_with_it()
    {
        await ReadyAsync();
        await CreateLanAsync(Lan);
        List<Guest> guests = [];
        try
        {
            guests.Add(await Lan.AttachAsync(A, "lan", "router", "--vlans", "20 - 29", "--vlans", "10"));
            Assert.Equal("0 10 20-29", await VlansAsync(A, guests[0].Nic.Device));

            await NodeLan.OneClusterAsync(Lan.Nodes, Until.Timeout);
            Assert.Matches("VLANs: +30\n", (await C.KctlAsync("set", "nic", "router", "--vlans", "30")).OrThrow().Stdout);
            Assert.Equal("0 30", await VlansAsync(A, guests[0].Nic.Device));

            guests.Add(await Lan.MoveAsync(A, guests[0], B, "--prepare"));
            KctlResult meanwhile = await B.KctlAsync("set", "nic", "router", "--network", "lan", "--vlans", "40");
            Assert.Contains("Next: kctl move nic router --network lan --complete", meanwhile.Stderr, StringComparison.Ordinal);
            NicInfo moved = (await A.KctlAsync("move", "nic", "router", "--network", "lan", "--complete", "-o", "json")).OrThrow()
                .Read(ApiJson.Default.MovedNic).Nic;
            Assert.Equal(("30", "0 30"), (moved.Vlans, await VlansAsync(B, moved.Device)));
        }
        finally
        {
            await B.KctlAsync("detach", "nic", "router", "--network", "lan");
            await B.KctlAsync("delete", "network", "lan");
            await Task.WhenAll(guests.Select(Lan.RemoveGuestAsync));
        }
    }

    /// <summary>Creates the network <c>lan</c> on a second card of each node.</summary>
    internal static async Task CreateLanAsync(NodeLan lan)
    {
        foreach (LanNode node in lan.Nodes)
        {
            if (await Link.FindAsync(node.Namespace, "eth1") is null)
            {
                await lan.AddCardAsync(node, "eth1");
            }
        }

        (await lan.Nodes[0].KctlAsync("create", "network", "lan", "--type", "bridge", "--all-nodes", "--uplink", "eth1", "--wait")).OrThrow();
    }

    /// <summary>Returns the VLANs that the kernel allows for a port, separated by spaces. VLAN 0 is always one of them.</summary>
    internal static async Task<string> VlansAsync(LanNode node, string port) => string.Join(
        ' ',
        (await Netns.ExecAsync(node.Namespace, "nft", "list", "set", "bridge", "kcore", "port_vlans")).Stdout
            .Split($"\"{port}\" . ").Skip(1).Select(rest => rest.Split(',', ' ')[0]).Order(StringComparer.Ordinal));
}

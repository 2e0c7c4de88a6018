using Kcore.Contracts;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using static Kcore.SystemTests.Sites.SiteSteps;

namespace Kcore.SystemTests.Sites;

/// <summary>A cluster changes to the mesh, because a new host needs it.</summary>
public sealed class MeshSwitchTests(ITestOutputHelper output)
{
    [Fact]
    public Task A_LAN_with_guests_changes_to_the_mesh_on_a_command_and_back() => OnInternetAsync(output, async (lan, internet) =>
    {
        Router office = await internet.AddRouterAsync("203.0.113.88", "10.1.0", Translation.None);
        LanNode a = await internet.AddBehindAsync("node-a", office, 1), b = await internet.AddBehindAsync("node-b", office, 2);
        LanNode home = await AddHomeAsync(internet);
        await Task.WhenAll(StartAsync(a, new()), StartAsync(b, new()), StartAsync(home, Fresh with { Join = [a.Address] }));
        await NodeLan.OneClusterAsync([a, b], WaitTimeout);
        await CreateNetworkAsync(a);
        Guest left = await AttachAsync(lan, a), right = await AttachAsync(lan, b);
        int[] nics = await NicIndexesAsync(left, right);

        KctlResult refused = await InstallAsync(home, await TokenAsync(a));
        AssertRefused(refused, "kctl set cluster --mesh on");

        await UndoesItselfAsync(a, lost: b);
        await TransferAsync(left, right);

        KctlResult on = (await SetMeshAsync(a, "on")).OrThrow();
        Assert.Contains("changes from 1450 to 1370", on.Stderr, StringComparison.Ordinal);
        await NodeLan.OneClusterAsync([a, b, home], WaitTimeout);
        Assert.All((await AddressesAsync(a)).Values, address => Assert.StartsWith("198.18.", address, StringComparison.Ordinal));
        Guest far = await AttachAsync(lan, home);
        await TransferAsync(left, right);
        await TransferAsync(right, far);

        AssertRefused(await SetMeshAsync(a, "off"), "node home is behind NAT");
        await lan.DetachAsync(far);
        (await home.KctlAsync(["node", "leave"], WaitTimeout)).OrThrow();
        await NodeLan.OneClusterAsync([a, b], WaitTimeout);
        (await SetMeshAsync(a, "off")).OrThrow();
        await UseHostAddressesAsync(a, b);
        await TransferAsync(left, right);
        Assert.Equal(nics, await NicIndexesAsync(left, right));
    });

    [Fact]
    public Task A_founder_behind_NAT_invites_a_public_host() => OnInternetAsync(output, async (lan, internet) =>
    {
        LanNode home = await AddHomeAsync(internet);
        LanNode rented = await internet.AddRentedAsync("rented", "198.51.100.10");
        await internet.FilterAsync(OnlyMeshPort);
        await Task.WhenAll(StartAsync(home, Fresh), StartAsync(rented, Fresh));
        string? cluster = (await home.StatusAsync()).ClusterId;

        KctlResult installed = (await InstallAsync(rented, await TokenAsync(home, "--invite", rented.Address))).OrThrow();

        Assert.Contains("has changed to the mesh", installed.Stdout, StringComparison.Ordinal);
        await NodeLan.OneClusterAsync(lan.Nodes, WaitTimeout);
        Assert.Equal(cluster, (await rented.StatusAsync()).ClusterId);
    });

    private static async Task<LanNode> AddHomeAsync(Internet internet) =>
        await internet.AddBehindAsync("home", await internet.AddRouterAsync("203.0.113.77", "192.168.1", Translation.Masquerade));

    private static Task<KctlResult> SetMeshAsync(LanNode node, string value) =>
        node.KctlAsync(["set", "cluster", "--mesh", value], WaitTimeout);

    /// <summary>The index of a NIC changes if the NIC is created again.</summary>
    private static Task<int[]> NicIndexesAsync(params Guest[] guests) =>
        Task.WhenAll(guests.Select(async guest => (await Link.FindAsync(guest.Namespace, "eth0"))!.Index));

    /// <summary>A closed port holds the change until the node is lost. The node then returns, and must find the mesh off.</summary>
    private static async Task UndoesItselfAsync(LanNode asked, LanNode lost)
    {
        string chain = $"chain closed {{ type filter hook prerouting priority -400; udp dport {MeshPort} drop; }}";
        await Netns.NftAsync(lost.Namespace, $"table ip hold {{\n{chain}\n}}\n");
        Task<KctlResult> change = SetMeshAsync(asked, "on");
        await Until.SeenAsync(WaitTimeout, $"{lost.Name} has begun the change", async () =>
        {
            if (change.IsCompleted)
            {
                Assert.Fail($"the change was not held: {await change}");
            }

            return await Link.FindAsync(lost.Namespace, "kwg0") is null ? "it has no kwg0" : null;
        });

        await lost.KillAsync();

        AssertRefused(await change, $"undone, because node {lost.Name} was lost");
        await Netns.NftAsync(lost.Namespace, "delete table ip hold\n");
        lost.Start();
        await UseHostAddressesAsync(asked, lost);
    }

    private static async Task UseHostAddressesAsync(params LanNode[] nodes)
    {
        await NodeLan.OneClusterAsync(nodes, WaitTimeout);
        foreach (LanNode node in nodes)
        {
            await Until.SeenAsync(WaitTimeout, $"nothing of the mesh is left on {node.Name}", async () =>
                await Link.FindAsync(node.Namespace, "kwg0") is null ? null : "it has kwg0");
            Assert.Equal(MeshInfo.Off, (await node.StatusAsync()).Mesh?.State ?? MeshInfo.Off);
            Assert.Equal(nodes.ToDictionary(n => n.Name, n => n.Address), await AddressesAsync(node));
        }
    }
}

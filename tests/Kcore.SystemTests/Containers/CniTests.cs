using Kcore.Contracts;
using Kcore.SystemTests.Lab;
using Kcore.TestKit;
using Kcore.TestKit.Lan;

namespace Kcore.SystemTests.Containers;

/// <summary>Containers that a runtime connects with the CNI plugin.</summary>
public sealed class CniTests(ThreeNodes three, ITestOutputHelper output) : SharedLanTest(three, output)
{
    [Fact]
    public async Task Containers_on_two_nodes_reach_each_other_and_keep_their_address_when_they_restart()
    {
        await ReadyAsync();
        await using TestNetwork network = await TestNetwork.CreateAsync(Lan, Lan.Nodes, "pods", Three.NextSubnet());
        await using CniContainer web = await CniContainer.StartAsync(A, "web", CniContainer.On(network.Name, ",\"reuseAfter\":\"1m\""));
        await using CniContainer db = await CniContainer.StartAsync(B, "db", CniContainer.On(network.Name));
        await Until.SeenAsync("the containers reach each other", async () =>
            await web.PingAsync(db.Address) is { ExitCode: not 0 } lost ? lost.ToString() : null);
        Assert.Equal(0, (await web.CallAsync("CHECK")).ExitCode);
        Assert.Equal(0, (await web.CallAsync("STATUS")).ExitCode);

        // A restart removes the container from the network and adds it again.
        string before = web.Address;
        Assert.Equal(0, (await web.CallAsync("DEL")).ExitCode);
        Assert.NotEqual(0, (await web.CallAsync("CHECK")).ExitCode);
        Assert.DoesNotContain(await A.NicsAsync(network.Name), n => n.Name == "web");
        await web.AddAsync();
        Assert.Equal(before, web.Address);
        await Until.SeenAsync("the container answers again", async () => await db.PingAsync(web.Address) is { ExitCode: not 0 } lost ? lost.ToString() : null);

        // A second container of this name gets a part of its id.
        await using CniContainer other = await CniContainer.StartAsync(C, "web", CniContainer.On(network.Name));
        Assert.Contains(await C.NicsAsync(network.Name), n => n.Name.StartsWith("web-", StringComparison.Ordinal));
    }

    [Trait("Category", "slow")]
    [Fact]
    public async Task A_small_network_serves_many_short_lived_containers_and_other_guests_keep_theirs()
    {
        await ReadyAsync();
        string subnet = Three.NextSubnet();
        (await A.KctlAsync("create", "network", "few", "--type", "vxlan", "--gateway-ip", $"{subnet}.1/29", "--wait")).OrThrow();
        try
        {
            (await A.KctlAsync("attach", "nic", "vm", "--network", "few", "--ip", $"{subnet}.4")).OrThrow();
            HashSet<string> seen = [];
            for (int i = 0; i < 20; i++)
            {
                await using CniContainer container = await CniContainer.StartAsync(Lan.Nodes[i % 3], $"job-{i}", CniContainer.On("few", ",\"reuseAfter\":\"0s\""));
                seen.Add(container.Address);
            }

            Assert.DoesNotContain($"{subnet}.4", seen);
            Assert.InRange(seen.Count, 1, 4);
            await DetachVmAsync();
        }
        finally
        {
            await DetachVmAsync();
            await Until.SeenAsync("the network is deleted", async () =>
                await A.KctlAsync("delete", "network", "few") is { ExitCode: not (0 or 3) } refused ? refused.ToString() : null);
        }

        Task DetachVmAsync() => A.KctlAsync("detach", "nic", "vm", "--network", "few");
    }

    [Fact]
    public async Task A_reserved_address_survives_restarts_and_a_vanished_container_leaves_no_lease()
    {
        await ReadyAsync();
        await using TestNetwork network = await TestNetwork.CreateAsync(Lan, Lan.Nodes, "kept", Three.NextSubnet());
        string wanted = $"{network.Subnet}.50", configuration = CniContainer.On(network.Name, ",\"reuseAfter\":\"0s\"");
        (await A.KctlAsync("reserve", "nic", "db", "--network", network.Name, "--ip", wanted)).OrThrow();
        for (int i = 0; i < 10; i++)
        {
            await using CniContainer db = await CniContainer.StartAsync(Lan.Nodes[i % 3], "db", configuration);
            Assert.Equal(wanted, db.Address);
        }

        (await A.KctlAsync("unreserve", "nic", "db", "--network", network.Name)).OrThrow();

        CniContainer lost = await CniContainer.StartAsync(B, "lost", configuration);
        await lost.VanishAsync();
        await Until.SeenAsync(TimeSpan.FromSeconds(60), "the lease has ended", async () =>
            (await A.KctlAsync("get", "ips", "--network", network.Name, "-o", "json")).OrThrow().Read(ApiJson.Default.NetworkAddresses).Leases is { IsEmpty: false } left ? left[0].ToString() : null);
        Assert.Equal(0, (await lost.CallAsync("DEL")).ExitCode);
    }
}

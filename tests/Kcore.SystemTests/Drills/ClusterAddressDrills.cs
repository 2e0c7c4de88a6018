using Kcore.SystemTests.Lab;
using Kcore.TestKit;
using static Kcore.SystemTests.Lab.LanClient;

namespace Kcore.SystemTests.Drills;

/// <summary>People in the LAN use the web UI and a protected VM at the address of the cluster.</summary>
public sealed class ClusterAddressDrills(ITestOutputHelper output)
{
    private static readonly TimeSpan _timeout = TimeSpan.FromMinutes(3);

    [Trait("Category", "slow")]
    [Trait(Durations.Bench, Durations.Reactions)]
    [Fact]
    public Task The_host_with_the_address_and_the_VM_loses_its_power() => Drill.RunAsync(new(3), output, async drill =>
    {
        const string Guest = $"http://{ClusterAddress}:8080/";
        (await drill.A.KctlAsync(["set", "cluster", "--address", ClusterAddress, "--https", HttpsPort], _timeout)).OrThrow();

        // Any node can be the first to take the address. In maintenance mode, the two others leave it to the first one.
        await Task.WhenAll(drill.Lan.Nodes.Skip(1).Select(async node => (await node.KctlAsync("node", "drain", node.Name)).OrThrow()));
        await Until.SeenAsync(_timeout, "the first node has the address", async () =>
            (await drill.A.ClusterAsync()).Address is var address && address?.Node == drill.A.Name ? null : $"{address}");
        await Task.WhenAll(drill.Lan.Nodes.Skip(1).Select(async node => (await node.KctlAsync("node", "drain", node.Name, "--undo")).OrThrow()));
        using ServingGuest guest = await ServingGuest.CreateAsync(drill, drill.A, replica: drill.B);
        (await drill.A.KctlAsync("publish", $"8080:{Drill.Vm}:80")).OrThrow();
        LanClient client = await AddAsync(drill.Lan);
        await client.GetsWebUiAsync();
        await client.GetsAsync(Guest, _timeout);
        Assert.Equal([drill.A], await OwnersAsync(drill.Lan.Nodes));

        await drill.CutOffAsync([drill.A]);
        Task<TimeSpan> answered = client.GetsWebUiAsync();
        await drill.CutPowerAsync(drill.A);
        output.Took("address-moved", await answered);
        await client.GetsAsync(Guest, _timeout);

        await drill.ReportsFailureAsync(drill.C);
        Assert.Equal([$"kctl node remove {drill.A.Name}"], await drill.FollowAdviceAsync(drill.C));
        await guest.HasItsDataAsync();
        Assert.Equal(1, await client.CountOwnersAsync());
        await client.GetsAsync(Guest, _timeout);
    });
}

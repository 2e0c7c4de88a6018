using Kcore.Contracts;
using Kcore.TestKit.Lan;

namespace Kcore.SystemTests.Drills;

/// <summary>A host is gone, and strangers have its cluster key.</summary>
public sealed class StolenHostDrills(ITestOutputHelper output)
{
    private const string Procedure = "The cluster key";

    [Trait("Category", "slow")]
    [Trait(Drill.Procedure, Procedure)]
    [Fact]
    public Task The_remaining_hosts_get_a_new_key_and_forget_the_stolen_one() => Drill.RunAsync(new(3), output, async drill =>
    {
        using ServingGuest guest = await ServingGuest.CreateAsync(drill, drill.B, replica: drill.C);
        string stolen = await KeyAsync(drill.A);
        await drill.CutPowerAsync(drill.A);
        await drill.ReportsFailureAsync(drill.C);
        await drill.FollowAdviceAsync(drill.C);

        string[] commands = drill.Commands(Procedure, ("node-b", drill.C.Name));
        await drill.TypeAsync(drill.B, commands[0]);
        await drill.TypeAsync(drill.C, commands[0]);
        await drill.TypeAsync(drill.B, commands[1..]);
        await drill.TypeAsync(drill.C, commands[^1]);

        await NodeLan.OneClusterAsync([drill.B, drill.C], Drill.Timeout);
        await guest.HasItsDataAsync();
        await drill.AttachAsync(drill.C, "later");
        Assert.NotEqual(stolen, await KeyAsync(drill.B), StringComparer.Ordinal);
        Assert.Equal(await KeyAsync(drill.B), await KeyAsync(drill.C));
    });

    /// <summary>Returns the only key that the node accepts.</summary>
    private static async Task<string> KeyAsync(LanNode node)
    {
        ClusterKeys keys = await node.KeysAsync();
        return Assert.Single(keys.Keys).Id;
    }
}

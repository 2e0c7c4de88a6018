using Kcore.Contracts;
using Kcore.TestKit;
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

        string[] commands = drill.Commands(Procedure);
        await drill.TypeAsync(drill.B, commands[0]);
        string afterRemoval = await ChangedAsync(drill, stolen);
        await Until.SeenAsync("a further rotation begins", async () =>
            await drill.B.KctlAsync(commands[1].Split(' ')[1..]) is { ExitCode: not 0 } early ? early.ToString() : null);
        await ChangedAsync(drill, afterRemoval);

        await NodeLan.OneClusterAsync([drill.B, drill.C], Drill.Timeout);
        await guest.HasItsDataAsync();
        await drill.AttachAsync(drill.C, "later");
    });

    /// <summary>Waits until the remaining nodes have one other key, and returns it.</summary>
    private static async Task<string> ChangedAsync(Drill drill, string former)
    {
        await Until.SeenAsync(Drill.Timeout, "the remaining nodes have only a new key", async () =>
        {
            ClusterKey[] keys = [.. (await drill.B.KeysAsync()).Keys, .. (await drill.C.KeysAsync()).Keys];
            return keys.Length == 2 && keys.All(key => key.Id != former) ? null : string.Join(' ', keys.Select(key => key.Id));
        });
        return await KeyAsync(drill.B);
    }

    /// <summary>Returns the only key that the node accepts.</summary>
    private static async Task<string> KeyAsync(LanNode node)
    {
        ClusterKeys keys = await node.KeysAsync();
        return Assert.Single(keys.Keys).Id;
    }
}

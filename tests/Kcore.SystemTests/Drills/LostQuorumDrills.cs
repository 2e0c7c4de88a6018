using Xunit.Abstractions;

namespace Kcore.SystemTests.Drills;

/// <summary>Most voters are lost for good.</summary>
public sealed class LostQuorumDrills(ITestOutputHelper output)
{
    [Trait(Drill.Procedure, "The quorum")]
    [SkippableFact]
    public Task The_only_voter_of_two_hosts_is_lost() => Drill.RunAsync(2, output, async drill =>
    {
        await drill.CreateGuestAsync(drill.B);
        await drill.CutPowerAsync(drill.A);

        Assert.Equal("kctl cluster recover-finalize", (await drill.FollowAdviceAsync())[^1]);
    });

    [Trait("Category", "slow")]
    [Trait(Drill.Procedure, "The quorum")]
    [SkippableFact]
    public Task Two_voters_of_three_are_lost() => Drill.RunAsync(3, output, async drill =>
    {
        await drill.CreateGuestAsync(drill.C);
        await drill.AttachAsync(drill.A, "lost");
        await drill.CutPowerAsync(drill.A, drill.B);

        IReadOnlyList<string> commands = await drill.FollowAdviceAsync();
        Assert.Contains($"kctl node remove {drill.A.Name} --force", commands);
        Assert.Equal("kctl cluster recover-finalize", commands[^1]);
    });
}

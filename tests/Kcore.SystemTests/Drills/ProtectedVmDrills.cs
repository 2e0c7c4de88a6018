using Kcore.SystemTests.Vms;
using Xunit.Abstractions;

namespace Kcore.SystemTests.Drills;

/// <summary>A protected VM loses its host or its disk.</summary>
public sealed class ProtectedVmDrills(ITestOutputHelper output)
{
    [Trait(Drill.Procedure, "A host")]
    [SkippableFact]
    public Task A_host_dies() => Drill.RunAsync(3, output, async drill =>
    {
        await drill.CreateGuestAsync(drill.A, replica: drill.B);
        await drill.CutPowerAsync(drill.A);

        Assert.Equal([$"kctl node remove {drill.A.Name}"], await drill.FollowAdviceAsync());
        Assert.Equal(drill.B.Name, (await drill.GuestAsync()).Node);
    });

    [Trait("Category", "slow")]
    [SkippableFact]
    public Task The_site_loses_its_power_and_the_host_of_the_VM_stays_dead() => Drill.RunAsync(3, output, async drill =>
    {
        await drill.CreateGuestAsync(drill.A, replica: drill.B);
        await drill.CutPowerAsync(drill.A, drill.B, drill.C);
        await drill.BootAsync(drill.B, drill.C);

        await drill.FollowAdviceAsync();
        Assert.Equal(drill.B.Name, (await drill.GuestAsync()).Node);
    });

    [Trait("Category", "slow")]
    [Trait(Drill.Procedure, "The disk below a protected VM")]
    [SkippableFact]
    public Task The_disk_of_the_VM_is_lost() => Drill.RunAsync(3, output, async drill =>
    {
        await drill.CreateGuestAsync(drill.A, replica: drill.B);
        File.Delete(ProtectedCluster.DiskOf(drill.A, Drill.Vm));

        await drill.FollowAdviceAsync();
        Assert.Equal(drill.B.Name, (await drill.GuestAsync()).Node);
    });
}

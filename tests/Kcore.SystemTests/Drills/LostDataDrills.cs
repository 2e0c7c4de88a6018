using Kcore.TestKit;

namespace Kcore.SystemTests.Drills;

/// <summary>All hosts work, but data of a guest was overwritten or deleted. Kcore reports nothing, so the operator types what the manual says.</summary>
public sealed class LostDataDrills(ITestOutputHelper output)
{
    private const string OneFile = "A file", WholeVm = "The data of a VM";

    [Trait("Category", "slow")]
    [Trait(Drill.Procedure, OneFile)]
    [Trait(Drill.Procedure, WholeVm)]
    [Fact]
    public Task A_file_is_overwritten_and_the_VM_is_deleted() => Drill.RunAsync(new(1), output, async drill =>
    {
        using ServingGuest guest = await ServingGuest.CreateAsync(drill, drill.A);
        (await drill.A.KctlAsync("attach", "disk", Drill.Vm, "--name", "data", "--size", "16M")).OrThrow();
        await ReadsAsync(guest, "data=monday", "monday");
        await drill.CreateScheduleAsync("nightly", drill.Share, drill.A);
        await drill.TypeAsync(drill.A, $"kctl backup vm {Drill.Vm} --schedule nightly --wait");
        await ReadsAsync(guest, "data=tuesday", "tuesday");

        string[] file = drill.Commands(OneFile), vm = drill.Commands(WholeVm);
        await drill.TypeAsync(drill.A, file[0], file[1] + " --disk data");
        await ReadsAsync(guest, "restored", "monday");
        await drill.TypeAsync(drill.A, file[2..]);
        await ReadsAsync(guest, "data", "tuesday");

        await drill.TypeAsync(drill.A, vm[0]);
        await ReadsAsync(guest, "data", "monday");
        await ReadsAsync(guest, "data=wednesday", "wednesday");

        await drill.TypeAsync(drill.A, $"kctl delete vm {Drill.Vm} --force", vm[1]);
        await ReadsAsync(guest, "data", "monday");
    });

    /// <param name="query">The name of a disk. With <c>=TEXT</c>, the guest writes this text first.</param>
    private static Task<TimeSpan> ReadsAsync(ServingGuest guest, string query, string text) =>
        Until.SeenAsync(Drill.Timeout, $"the guest reads {text}", async () =>
            await guest.AskAsync($"cgi-bin/disk?{query}") is var answer && answer.Trim() == $"16 MiB: {text}" ? null : answer);
}

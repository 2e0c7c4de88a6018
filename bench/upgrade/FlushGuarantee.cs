using Kcore.TestKit;
using Kcore.TestKit.Faults;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Vms;

namespace Kcore.Bench.Upgrade;

/// <summary>
/// Upgrades a cluster below a protected VM that writes all the time. The VM keeps its hypervisor, and its flushes reach the replica afterwards:
/// all hosts lose their power, and its own host stays off.
/// </summary>
internal static class FlushGuarantee
{
    private static readonly TimeSpan Patience = TimeSpan.FromMinutes(2);

    /// <param name="released">Path of the older daemon.</param>
    /// <param name="isKilled">Whether the older daemons get SIGKILL. Then the new daemon finds the replication of the older one in the hypervisor.</param>
    /// <param name="isOwnerFirst">Whether the VM's node is upgraded before all others, or after them.</param>
    public static async Task<Findings> RunAsync(string released, bool isKilled, bool isOwnerFirst)
    {
        Findings found = new();
        GuestImage tiny = await GuestImages.TinyAsync();
        await using PowerCutSite site = await PowerCutSite.StartAsync(4, released);
        try
        {
            using ProtectionCourse course = await ProtectionCourse.CreateAsync(site, tiny.Path ?? throw new InvalidOperationException(tiny.MissingBecause));
            await UpgradeAsync(site, course, isKilled, isOwnerFirst, found);
            TakeOver cut = await course.CutSiteAsync();
            found.Seen.Add($"power cut of all hosts: {cut}");
            found.Expect(cut.HasLostCanary, "the power cut proves nothing, because a host has kept its unflushed canary; run this again");
        }
        catch (Exception e)
        {
            found.Wrong.Add($"{e.Message}\n{site.LogTails(20)}");
        }

        return found;
    }

    private static async Task UpgradeAsync(PowerCutSite site, ProtectionCourse course, bool isKilled, bool isOwnerFirst, Findings found)
    {
        LanNode owner = await course.HostAsync();
        int hypervisor = await course.HypervisorAsync();
        GuestAnswer before = await course.Watch.AskAsync();
        foreach (LanNode node in site.Lan.Nodes.OrderBy(n => n == owner != isOwnerFirst))
        {
            // The older daemon must end while it replicates.
            await (node == owner ? course.CompleteAsync() : Task.CompletedTask);
            await (isKilled ? node.KillAsync() : node.TerminateAsync());
            site.HostOf(node).Start(Binaries.Daemon);
            await node.AnswersAsync(Patience);
            await FaultCourse.VotersAsync(site.Lan, 3);
        }

        await Until.SeenAsync(Patience, $"{owner.Name} knows that all nodes are upgraded", async () =>
            (await owner.ClusterAsync()).OlderNodes is [_, ..] older ? string.Join(", ", older) : null);
        await course.CompleteAsync();
        await course.Watch.ReportsAsync(Patience);
        int now = await course.HypervisorAsync();
        found.Seen.Add($"the hypervisor was process {hypervisor} before the upgrade, and is process {now} after it; record {course.Watch.Record}");
        found.Expect(now == hypervisor, "the VM has another hypervisor");
        found.Expect((await course.Watch.AskAsync()).BootId == before.BootId, "the guest has booted");
        found.Expect(course.Watch.EndedConnections == 0, "a TCP connection of the guest ended");
    }
}

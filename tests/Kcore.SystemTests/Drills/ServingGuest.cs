using Kcore.SystemTests.Vms;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Vms;

namespace Kcore.SystemTests.Drills;

/// <summary>A tiny guest for drills that need an operating system. It is observed from the last host, which must survive.</summary>
internal sealed class ServingGuest(TestVm vm, Guest observer, GuestWatch watch, string bootId) : IDisposable
{
    /// <summary>Creates the guest, and waits until it writes.</summary>
    /// <param name="replica">Protects the VM with a replica on this node.</param>
    public static async Task<ServingGuest> CreateAsync(Drill drill, LanNode node, LanNode? replica = null)
    {
        string image = await RequiresVms.TinyAsync();
        Guest observer = await drill.AttachAsync(drill.Lan.Nodes[^1], "observer");
        TestVm vm = await TestVm.CreateAsync(node, Drill.Vm, Drill.Network, image, replica is null ? [] : ["--copy-on", replica.Name]);
        await vm.ServesAsync(observer, Drill.Timeout);
        await (replica is null ? Task.CompletedTask : ProtectedCluster.ProtectedAsync(node, Drill.Vm));
        GuestWatch watch = await GuestWatch.StartAsync(observer.Namespace, vm.Address);
        return new ServingGuest(vm, observer, watch, (await watch.AskAsync()).BootId);
    }

    /// <summary>Returns what the web server of the guest answers. Empty if it does not.</summary>
    public async Task<string> AskAsync(string path) => (await vm.GetAsync(observer, path, TimeSpan.FromSeconds(20))).Stdout;

    /// <summary>Asserts that the guest answers with all that it had flushed.</summary>
    public async Task HasItsDataAsync()
    {
        // A guest that has booted writes again only after it was asked.
        long flushed = watch.Record;
        GuestAnswer? answer = null;
        await Until.SeenAsync(Drill.Timeout, "the guest answers", async () =>
        {
            answer = await watch.AskAsync();
            return null;
        });
        await watch.ReportsAsync(Drill.Timeout);
        Assert.True(
            answer!.BootId == bootId ? watch.FailedWrites == 0 : answer.IsWhole && answer.Record >= flushed,
            $"the guest had flushed record {flushed}, {watch.FailedWrites} writes have failed, and it answers {answer}");
    }

    public void Dispose() => watch.Dispose();
}

using System.Security.Cryptography;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Vms;
using static Kcore.SystemTests.Vms.ProtectedCluster;

namespace Kcore.SystemTests.Vms;

public sealed class TpmTests(ITestOutputHelper output)
{
    private const string Vm = "win";

    [Fact]
    public Task A_counter_in_the_TPM_never_goes_back_in_a_live_move_and_a_takeover() => RunAsync(output, async c =>
    {
        Assert.SkipUnless(File.Exists(TpmGuest.Program), "needs swtpm (./dev setup installs it)");
        BootSector.WriteImage(c.Image, TpmGuest.Sector);
        await c.CreateAsync(Vm, "--os", "windows");
        await CountsOnAsync(c.A, 3);
        (await c.A.KctlAsync("snapshot", "vm", Vm, "--name", "early")).OrThrow();
        byte[] early = await File.ReadAllBytesAsync(FileOn(c.A, "snapshot-early.tpm"));

        (await c.A.KctlAsync("move", "vm", Vm, "--to", c.B.Name)).OrThrow();

        await ProtectedAsync(c.B, Vm);
        int[] moved = await CountsOnAsync(c.B, CountsOn(c.B).Length + 10);
        Assert.Equal(Enumerable.Range(1, moved.Length), moved);
        Assert.Equal(early, await File.ReadAllBytesAsync(FileOn(c.B, "snapshot-early.tpm")));

        await c.PowerOffAsync(c.B, Vm);

        // The guest may have counted once more without reporting it.
        int first = (await CountsOnAsync(c.A, 1))[0];
        Assert.InRange(first - CountsOn(c.B)[^1], 1, 2);
    });

    /// <summary>The checks of the replica alone would send about one state for each 45 counts.</summary>
    [Fact]
    public Task The_replica_follows_a_TPM_whose_guest_writes_to_no_disk() => RunAsync(output, async c =>
    {
        Assert.SkipUnless(File.Exists(TpmGuest.Program), "needs swtpm (./dev setup installs it)");
        byte[] sector = [.. TpmGuest.Sector], diskCall = [0xcd, 0x13], success = [0xf8, 0x90];
        success.CopyTo(sector, sector.AsSpan().IndexOf(diskCall));
        BootSector.WriteImage(c.Image, sector);
        await c.CreateAsync(Vm, "--os", "windows");
        int first = (await CountsOnAsync(c.A, 1)).Length;
        HashSet<string> states = [];

        await UntilAsync("the guest has counted on", () =>
        {
            states.Add(Convert.ToHexString(SHA256.HashData(File.ReadAllBytes(FileOn(c.B, "tpm.state")))));
            return CountsOn(c.A).Length >= first + 180;
        });

        output.WriteLine($"{states.Count} states");
        Assert.InRange(states.Count, 12, int.MaxValue);
    });

    private static string FileOn(LanNode node, string name) => Path.Combine(node.VmDirectory, "vms", Vm, name);

    private static int[] CountsOn(LanNode node) => FileOn(node, "console.log") is var log && File.Exists(log) ? TpmGuest.CountsIn(File.ReadAllText(log)) : [];

    private static async Task<int[]> CountsOnAsync(LanNode node, int atLeast)
    {
        await UntilAsync($"the guest has counted {atLeast} times on {node.Name}", () => CountsOn(node).Length >= atLeast);
        return CountsOn(node);
    }
}

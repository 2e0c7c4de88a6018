using Kcore.Contracts;
using Kcore.SystemTests.Bridging;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using static Kcore.SystemTests.Vms.ProtectedCluster;

namespace Kcore.SystemTests.Vms;

/// <summary>The VLANs of the NIC of a VM.</summary>
public sealed class VmTrunkTests(ITestOutputHelper output)
{
    [Trait("Category", "slow")]
    [Fact]
    public Task A_trunk_stays_through_the_life_of_its_VM_and_only_an_admin_gets_another_one() => RunAsync(output, async c =>
    {
        await TrunkTests.CreateLanAsync(c.Lan);
        await KctlAsync(c.A, $"create vm old --image {c.Image} --firmware bios --cpus 1 --memory 160M --disk 16M --stopped "
            + $"--network {Network} --network lan --vlans lan=10");
        await HasAsync(c.A, "old", "10");
        KctlResult overlay = await c.A.KctlAsync("set", "vm", "old", "--vlans", "5", "--network", Network);
        Assert.Contains("because network 'private' is of type vxlan", overlay.Stderr, StringComparison.Ordinal);

        string manifest = Path.Combine(c.Lan.Directory, "old.yaml"), backups = Directory.CreateDirectory(Path.Combine(c.Lan.Directory, "backups")).FullName;
        await File.WriteAllTextAsync(manifest, await KctlAsync(c.A, "get vm old -o yaml"));
        await KctlAsync(c.A, "set vm old --vlans 20-29");
        await HasAsync(c.A, "old", "20-29");
        await KctlAsync(c.A, $"apply -f {manifest}");
        await KctlAsync(c.A, "rename vm old gw");
        await HasAsync(c.A, "gw", "10");

        await KctlAsync(c.A, $"backup vm gw --to {backups} --new");
        await KctlAsync(c.A, $"restore vm gw --from {backups} --as restored");
        await HasAsync(c.A, "restored", "10");

        // The second request is forwarded to the node of the clone.
        TokenClient limited = await new TokenClient(c.A.Socket).CreateAsync("operator", "operator");
        foreach (LanNode node in (LanNode[])[c.A, c.B])
        {
            RawAnswer clone = await limited.SendAsync($"POST /v1/vms/gw/copy {{'name':'second','targetNode':'{node.Name}'}}");
            Assert.Contains("with the VLANs 10", clone.Text, StringComparison.Ordinal);
        }

        await KctlAsync(c.A, "start vm gw");
        await KctlAsync(c.A, $"move vm gw --to {c.C.Name}");
        await HasAsync(c.C, "gw", "10");

        await KctlAsync(c.C, "set vm gw --vlans 30");
        await KctlAsync(c.C, $"set vm gw --copy-on {c.B.Name}");
        await ProtectedAsync(c.C, "gw");
        await c.PowerOffAsync(c.C, "gw");
        await IsAsync(c.B, "gw", "Running");
        await HasAsync(c.B, "gw", "30");
    });

    private static async Task<string> KctlAsync(LanNode node, string words) => (await node.KctlAsync(words.Split(' '), WaitTimeout)).OrThrow().Stdout;

    private static async Task HasAsync(LanNode node, string vm, string vlans)
    {
        VmNicInfo nic = (await node.VmAsync(vm)).Nics.Single(n => n.Network == "lan");
        Assert.Equal(vlans, nic.Vlans);
        await Until.SeenAsync($"the port of {vm} has the VLANs {vlans}", async () =>
            await TrunkTests.VlansAsync(node, nic.Device) is var found && found == $"0 {vlans}" ? null : found);
    }
}

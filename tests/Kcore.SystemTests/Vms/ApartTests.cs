using System.Text.RegularExpressions;
using Kcore.Contracts;
using Kcore.SystemTests.Lab;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Vms;

namespace Kcore.SystemTests.Vms;

public sealed class ApartTests(ITestOutputHelper output)
{
    [Fact]
    public async Task VMs_stay_apart_through_creations_drains_and_restores_and_a_warning_separates_them_again()
    {
        RequiresVms.Hypervisor();
        await OwnLan.OnAsync(3, output, async lan =>
        {
            LanNode a = lan.Nodes[0];
            foreach (LanNode node in lan.Nodes)
            {
                node.Start(VmNodes.BiosSettings);
            }

            await NodeLan.OneClusterAsync(lan.Nodes, TimeSpan.FromSeconds(60));
            await NodeLan.SettledAsync(lan.Nodes);
            await using TestNetwork network = await TestNetwork.CreateAsync(lan, lan.Nodes, "vms", "10.97.0");
            string image = BootSector.WriteImage(Path.Combine(lan.Directory, "sector.raw"));
            string folder = Directory.CreateDirectory(Path.Combine(lan.Directory, "backups")).FullName;

            TestVm[] vms = await Task.WhenAll(
                TestVm.CreateAsync(a, "ns-1", network.Name, image, "--apart", "dns"),
                TestVm.CreateAsync(a, "ns-2", network.Name, image, "--apart", " DNS "));
            Assert.Single(vms, vm => vm.Created.Vm.Node == a.Name);

            await RunAsync($"node drain {a.Name} --move");
            await RunAsync($"node drain {a.Name} --undo");
            await ApartAsync();

            await RunAsync($"move vm ns-1 --to {a.Name}");
            await RunAsync($"move vm ns-2 --to {a.Name}");
            Match advice = Match.Empty;
            await Until.SeenAsync("another node has the remedy, without ssh", async () =>
                (await lan.Nodes[1].KctlAsync("status")).Stdout is var status
                && status.Contains("-> kctl move vm ns-2 ", StringComparison.Ordinal)
                && (advice = Regex.Match(status, @"move vm ns-2 --to [\w-]+", RegexOptions.NonBacktracking)).Success ? null : status);
            await RunAsync(advice.Value);
            await ApartAsync();

            await RunAsync($"backup vm ns-2 --to {folder} --new");
            await vms[1].DeleteAsync();
            await ApartAsync(count: 1);
            await RunAsync($"restore vm ns-2 --from {folder} --stopped");
            await ApartAsync();

            // The free node is no choice if it lacks the network.
            await RunAsync("create network trial --type nat --gateway-ip 10.98.0.1");
            await RunAsync($"restore vm ns-2 --from {folder} --as trial --network trial --stopped");
            await RunAsync("delete vm trial");
            await ApartAsync();
            foreach (string clone in (string[])["clone vm ns-1 ns-3", "create vm ns-3 --from ns-1 --apart dns"])
            {
                await RunAsync($"{clone} --stopped");
                await ApartAsync(count: 3);
                await RunAsync("delete vm ns-3");
                await ApartAsync();
            }

            KctlResult named = await RunAsync($"clone vm ns-1 beside --target-node {a.Name} --stopped -o json");
            Assert.Equal(a.Name, named.Read(ApiJson.Default.VmReceipt).Vm.Node);
            await RunAsync("delete vm beside");
            await Task.WhenAll(vms.Select(vm => vm.DeleteAsync()));

            async Task<KctlResult> RunAsync(string command) => (await a.KctlAsync(command.Split(' '), TimeSpan.FromMinutes(5))).OrThrow();

            Task ApartAsync(int count = 2) => Until.SeenAsync("each VM has its own node", async () =>
                (await RunAsync("get vms -o json")).Read(ApiJson.Default.ImmutableArrayVmSummary) is var all
                && all.Length == count && all.DistinctBy(vm => vm.Node).Count() == count ? null : string.Join('\n', all));
        });
    }
}

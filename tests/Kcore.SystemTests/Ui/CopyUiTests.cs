using Kcore.Contracts;
using Kcore.SystemTests.Vms;
using Kcore.TestKit;
using Kcore.TestKit.Vms;
using Xunit.Abstractions;

namespace Kcore.SystemTests.Ui;

/// <summary>Copies and moves of VMs in the page of <c>kctl ui</c>, with real daemons.</summary>
[Collection(PageNodes.Name)]
public sealed class CopyUiTests(VmNodes nodes, ITestOutputHelper output) : VmTest(nodes, output)
{
    [SkippableFact]
    public async Task A_VM_is_copied_to_another_node_and_both_VMs_move_although_the_tab_is_closed()
    {
        Browser.Require();
        await ReadyAsync();
        TestVm vm = await TestVm.CreateAsync(Nodes.A, "twin", VmNodes.Network, Nodes.Sector);
        await using Browser page = await Browser.OpenAsync(Nodes.A.Socket, Nodes.A.Directory);
        page.Go("vms/twin");
        await page.SeesAsync("Hypervisor");
        page.Press("Clone");
        page.Fill("name", "twin");
        page.Submit();
        await page.SeesInAsync("dialog [role=alert]", "'twin'");
        page.Fill("name", "twin-2");
        page.Fill("targetNode", Nodes.B.Name);
        page.Submit();
        await page.SeesAsync("twin-2.vms.kcore.internal");
        await page.SeesInAsync("#facts", $"Node {Nodes.B.Name}");
        await page.SeesInAsync("#events", $"on {Nodes.A.Name}, web UI)");

        page.Go($"nodes/{Nodes.B.Name}");
        page.Press("Week");
        await page.FindsAsync("#load svg[aria-label*='last week']");

        page.Go("vms");
        page.Click("[aria-label='Choose twin']");
        page.Click("[aria-label='Choose twin-2']");
        page.Press("Move");
        page.Fill("to", Nodes.C.Name);
        page.Submit();
        await page.SeesInAsync("main table", "clone VM twin to twin-2 done");
        Assert.Empty(page.Errors());
        page.CloseTab();
        await Until.SeenAsync(Browser.Patience, "both VMs run on the third node", async () =>
        {
            VmSummary[] all = [.. (await Nodes.A.KctlAsync("get", "vms", "-o", "json")).Read(ApiJson.Default.ImmutableArrayVmSummary)];
            return all.Count(v => v is { Name: "twin" or "twin-2", State: "Running" } && v.Node == Nodes.C.Name) == 2
                ? null
                : string.Join('\n', all.AsEnumerable());
        });
        (await Nodes.A.KctlAsync("delete", "vm", "twin-2", "--force")).OrThrow();
        await vm.DeleteAsync();
    }
}

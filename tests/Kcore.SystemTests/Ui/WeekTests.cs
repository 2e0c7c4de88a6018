using Kcore.Contracts;
using Kcore.SystemTests.Lab;
using Kcore.SystemTests.Seeing;
using Kcore.SystemTests.Vms;
using Kcore.TestKit;
using Kcore.TestKit.Faults;
using Kcore.TestKit.Imports;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;
using Kcore.TestKit.Vms;
using OpenQA.Selenium.Interactions;

namespace Kcore.SystemTests.Ui;

/// <summary>The work of an ordinary week on three new nodes, in a browser in their LAN. Only the first link comes from a shell.</summary>
public sealed class WeekTests(ITestOutputHelper output)
{
    private NodeLan _lan = null!;
    private Browser _page = null!;

    [Trait("Category", "slow")]
    [Fact]
    public Task A_week_needs_no_shell() => OwnLan.OnAsync(3, output, async lan =>
    {
        Chromium.Require();
        RequiresVms.Hypervisor();
        await using AlertReceivers receivers = new(lan);
        DaemonSettings settings = await receivers.StartAsync();
        foreach (LanNode node in lan.Nodes)
        {
            node.Start(settings with { Absent = [.. settings.Absent, .. VmNodes.BiosSettings.Absent] });
        }

        await FaultCourse.VotersAsync(lan, 3);
        await using Browser page = await WebCluster.EnterAsync(lan);
        (_lan, _page) = (lan, page);
        await page.SeesAsync("Welcome to Kcore");
        await ConnectLanAsync();
        await InstallFromIsoAsync();
        await CreateProtectedVmAsync();
        await ForwardPortAsync();
        await AddAlertAsync(receivers);
        await BackUpAndRestoreAsync();
        await ImportAsync();
        await page.GoAsync("overview");
        await page.FindsAsync("main:has(#counts):not(:has(#checklist))");
        foreach (string view in AppearanceTests.Lists)
        {
            await page.GoAsync(view);
            Appearance.Desktop.Show(page, $"week {view}");
            Assert.Equal((view, ""), (view, page.Text("main [role=alert]")));
        }

        await AddUserAsync();
    });

    private async Task ConnectLanAsync()
    {
        await _page.PressAsync("Connect");
        await _page.FinishAsync("Connect");
        await _page.SeesAsync("ready on 3 of 3 nodes", ".page-head");
    }

    /// <summary>The first node receives the file, and the second one runs the VM.</summary>
    private async Task InstallFromIsoAsync()
    {
        string content = Directory.CreateDirectory(Path.Combine(_lan.Directory, "iso")).FullName, iso = Path.Combine(_lan.Directory, "installer.iso");
        await File.WriteAllBytesAsync(Path.Combine(content, "sector"), BootSector.ObeysPowerButton);
        await Command.OutputAsync("xorriso", "-as", "mkisofs", "-quiet", "-b", "sector", "-no-emul-boot", "-boot-load-size", "1", "-o", iso, content);
        await BeginVmAsync("setup", iso, ("network", "lan"), ("node", _lan.Nodes[1].Name));
        await _page.FinishAsync("Create VM");
        await _page.SeesScreenAsync();
        await SwitchOffByKeyAsync("setup");
        await _page.SeesAsync($"{_lan.Nodes[1].Name} Has the VM", "#high-availability");
    }

    private async Task CreateProtectedVmAsync()
    {
        await _page.GoAsync("networks");
        await _page.PressAsync("Create network");
        await _page.FillAsync(("name", "private"));
        await _page.FinishAsync("Create");
        await _page.SeesAsync("ready on 3 of 3 nodes", ".page-head");
        await BeginVmAsync("shop", BootSector.WriteImage(Path.Combine(_lan.Directory, "shop.raw")), ("network", "private"), ("protect", "on"));
        await _page.FinishAsync("Create VM");
        await _page.SeesAsync("shop Running", ".page-head");
        await _page.SeesAsync("In sync", "#high-availability");
    }

    private async Task ForwardPortAsync()
    {
        await _page.PressAsync("Forward a port");
        await _page.FillAsync(("port", "8080"), ("to", "80"));
        await _page.FinishAsync("Forward");
        await _page.SeesAsync($"http://{_lan.Nodes[2].Address}:8080", "#access");
        await _page.SeesAsync("SSH ssh -J root@", "#access");
        Appearance.Desktop.Show(_page, "week vm");
    }

    private async Task AddAlertAsync(AlertReceivers receivers)
    {
        await _page.GoAsync("alerts");
        await _page.PressAsync("Add alert");
        await _page.FillAsync(("name", "ops"), ("to", AlertReceivers.UrlOf("ops")));
        await _page.FinishAsync("Add alert");
        await _page.SeesAsync("ops", "#alerts tbody");
        await receivers.ReceivedAsync("ops", 1);
    }

    private async Task BackUpAndRestoreAsync()
    {
        await _page.GoAsync("backups");
        await _page.PressAsync("Add schedule");
        await _page.FillAsync(("name", "nightly"), ("to", Path.Combine(_lan.Directory, "share")), ("vms", "shop"));
        await _page.PressAsync("Create schedule");
        string refusal = await NextRefusalAsync("");
        Assert.Contains("does not exist on", refusal, StringComparison.Ordinal);
        await _page.PressAsync("Create the directory");

        // Whether the directory is on the system disk depends on the machine.
        refusal = await NextRefusalAsync(refusal);
        if (refusal.Contains("is on the system disk on", StringComparison.Ordinal))
        {
            await _page.PressAsync("Use it anyway");
            refusal = await NextRefusalAsync(refusal);
        }

        Assert.Equal("", refusal);
        await _page.FindsAsync("#schedule-nightly");
        await _page.PressAsync("Restore shop");
        await _page.FinishAsync("Restore");
        await _page.SeesAsync("shop-restored Running", ".page-head");
        await _page.PressAsync("Console");
        await _page.SeesAsync(TestVm.ReadyLine, ".xterm-rows");
        await SwitchOffByKeyAsync("shop-restored");

        // The preselected VM is protected.
        await _page.GoAsync("backups");
        await _page.PressAsync("Restore shop");
        await _page.FillAsync(("how", "disk"));
        await _page.FinishAsync("Restore");
        await _page.FindsAsync("#disks tbody tr");
        Assert.Equal(2, (await _lan.Nodes[0].VmAsync("shop")).Disks.Length);
    }

    /// <summary>Waits until the dialog shows another refusal, and returns it. The text is empty if the dialog has closed.</summary>
    private async Task<string> NextRefusalAsync(string former)
    {
        const string Refusal = "dialog [role=alert]";
        await _page.UntilAsync(
            "the dialog has an outcome",
            "return !all('dialog')[0] || all(arguments[0]).some(e => textOf(e) !== arguments[1])", Refusal, former);
        return _page.Text(Refusal);
    }

    private async Task ImportAsync()
    {
        string archive = Path.Combine(_lan.Directory, "vzdump-qemu-100.vma");
        byte[] boot = new byte[2 << 20];
        BootSector.ObeysPowerButton.CopyTo(boot, 0);
        await File.WriteAllBytesAsync(archive, VmaWriter.Of(Descriptions.Proxmox, 1, ("drive-scsi1", boot), ("drive-sata1", new byte[2 << 20])));
        await _page.GoAsync("vms");
        await _page.PressAsync("Import VM");
        await _page.ChooseFileAsync(archive);
        await _page.SeesAsync("Lost:", "#consequences");
        await _page.FillAsync(("network0", "private"));
        Assert.Empty(await Appearance.Desktop.FaultsAsync(_page, "week import"));
        await _page.FinishAsync("Import");
        await _page.SeesAsync("db", "h1");
        VmDetail imported = await _lan.Nodes[0].VmAsync("db");
        Assert.Equal(Descriptions.Mac, Assert.Single(imported.Nics).Mac);
    }

    /// <summary>The new user sets a password by the link, and logs in with it on another node.</summary>
    private async Task AddUserAsync()
    {
        await _page.GoAsync("users");
        await _page.PressAsync("Add user");
        await _page.FillAsync(("name", "tom"), ("role", "viewer"));
        await _page.PressAsync("Add user");
        await _page.FindsAsync("#secret");
        _page.AssertNoErrors();
        await _page.VisitAsync(_page.Text("#secret"));
        await _page.PressAsync("Continue as tom");
        await _page.FillAsync(("password", "another long password"));
        await _page.PressAsync("Set password");
        await _page.SeesAsync("tom via", ".sidebar");

        await NodeLan.OneClusterAsync(_lan.Nodes, Browser.Timeout);
        await _page.VisitAsync(WebCluster.AddressOf(_lan.Nodes[2]));
        await _page.FillAsync(("name", "tom"), ("password", "another long password"));
        await _page.PressAsync("Log in");
        await _page.SeesAsync($"tom via {_lan.Nodes[2].Name}", ".sidebar");
        await _page.GoAsync("vms");
        await _page.SeesAsync("shop-restored", "tbody");
        await _page.MissesAsync("Create VM");
    }

    /// <summary>Types into the open console. The guest switches itself off at the first key after its boot.</summary>
    private async Task SwitchOffByKeyAsync(string vm)
    {
        _page.AssertNoErrors();
        await Until.SeenAsync(Browser.Timeout, $"{vm} receives a key", async () =>
        {
            new Actions(_page.Driver).SendKeys("x").Perform();
            return (await _lan.Nodes[0].VmAsync(vm)).Summary is { State: not "Stopped" } running ? running.ToString() : null;
        });
        await _page.PressAsync("Close");
        await _page.SeesAsync($"{vm} Stopped", ".page-head");
        await _page.SeesAsync(TestVm.ReadyLine, "#output");

        // noVNC reports each attempt to connect to a VM that is off.
        output.WriteLine($"Errors after {vm} was switched off: {string.Join('\n', _page.Errors())}");
    }

    /// <summary>Opens the dialog for a new VM, uploads a file in it, and fills its fields.</summary>
    private async Task BeginVmAsync(string name, string file, params (string, string)[] fields)
    {
        await _page.GoAsync("vms");
        await _page.PressAsync("Create VM");
        await _page.ChooseFileAsync(file);
        await _page.FillAsync([("name", name), ("cpu", "1"), ("memory", "192M"), ("disk", "64M"), ("firmware", "bios"), .. fields]);
    }
}

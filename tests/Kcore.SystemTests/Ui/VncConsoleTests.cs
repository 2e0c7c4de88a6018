using Kcore.SystemTests.Lab;
using Kcore.SystemTests.Vms;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Vms;

namespace Kcore.SystemTests.Ui;

public sealed class VncConsoleTests(ITestOutputHelper output)
{
    [Fact]
    public Task The_console_pastes_each_character_and_has_the_CD_drive_and_the_power() => OwnLan.OnAsync(1, output, async lan =>
    {
        Chromium.Require();
        RequiresVms.Hypervisor();
        LanNode node = lan.Nodes[0];
        node.Start(VmNodes.BiosSettings with { DefaultNetwork = true, Mdns = false });
        await node.AnswersAsync();
        string image = BootSector.WriteImage(Path.Combine(lan.Directory, "echo.raw"), BootSector.EchoesKeys);
        TestVm vm = await TestVm.CreateAsync(node, "web", "default", image, "--os", "linux");
        await using Browser page = await Browser.OpenAsync(node.Socket, lan.Directory);
        await page.GoAsync("screen/web");
        await page.SeesScreenAsync();
        await EchoedAsync("@");
        Assert.Empty(await Appearance.DarkPhone.FaultsAsync(page, "vnc"));
        Appearance.Desktop.Show(page, "vnc");

        await page.PressAsync("Paste…");
        await page.FillAsync(("text", "grün"));
        await page.PressAsync("Type it");
        await page.SeesAsync("no key for \"ü\"", "dialog");

        // The guest of a busy machine loses keys when its keyboard buffer is full, so each paste has few.
        string[] parts = [.. Enumerable.Range(' ', 95).Select(code => (char)code).Chunk(14).Select(part => new string(part))];
        foreach (string part in parts)
        {
            await page.FillAsync(("text", part));
            await page.FinishAsync("Type it");
            await EchoedAsync(part);
            await page.FindsAsync("canvas:focus");
            await page.PressAsync("Paste…");
        }

        await page.PressAsync("Cancel", "CD drive…");
        await page.FillAsync(("bootsIso", "on"));
        await page.FinishAsync("Change");
        Assert.Equal("iso", (await vm.DetailAsync()).Spec!.Boot);

        await page.PressAsync("Power", "Force off…");
        await page.FinishAsync("Force off");
        await page.MissesAsync("Connected.");
        await page.PressAsync("Power", "Start");
        await page.SeesAsync("Connected.", "main");

        Task EchoedAsync(string text) => Until.SeenAsync(Browser.Timeout, $"the guest writes {text}", async () =>
            await vm.ConsoleAsync() is var log && log.Contains(text, StringComparison.Ordinal) ? null : log);
    });
}

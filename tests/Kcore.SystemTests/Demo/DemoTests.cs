using Kcore.SystemTests.Lab;
using Kcore.SystemTests.Ui;
using Kcore.SystemTests.Vms;
using Kcore.TestKit;
using Kcore.TestKit.Processes;
using Kcore.TestKit.Vms;
using OpenQA.Selenium;

namespace Kcore.SystemTests.Demo;

/// <summary>The demo as a newcomer uses it. Its story checks itself.</summary>
public sealed class DemoTests(ITestOutputHelper output)
{
    private const string Terminal = ".xterm-rows";

    [Theory]
    [InlineData("demo/run --check --sty", "no flag '--sty'", "./dev demo --help")]
    [InlineData("setpriv --bounding-set=-sys_admin --inh-caps=-all demo/run --check --stay", "namespaces", "sudo ./dev demo --stay")]
    [InlineData("unshare --mount sh -c 'mount -t tmpfs none /dev/net && demo/run --check'", "/dev/net/tun", "sudo modprobe tun")]
    [InlineData("demo/power off node-d", "node-a node-b node-c", "sudo demo/power off node-b")]
    public async Task A_refusal_names_its_cause_and_the_next_command(string command, string cause, string next)
    {
        Requires.Kernel();
        CommandResult result = await RunningDemo.TryAsync(command);
        Assert.Equal(1, result.ExitCode);
        Assert.Contains(cause, result.Stderr, StringComparison.Ordinal);
        Assert.EndsWith($"\nNext: {next}\n", result.Stderr, StringComparison.Ordinal);
    }

    [Trait("Category", "slow")]
    [Fact]
    public async Task The_user_opens_a_console_cuts_the_power_sees_the_failover_and_kills_the_demo()
    {
        Chromium.Require();
        await RequiresVms.TinyAsync();
        await using RunningDemo demo = new();
        try
        {
            await using Browser page = await Browser.OpenLinkAsync(await demo.LinkAsync());
            Assert.Contains("already runs", (await RunningDemo.TryAsync("demo/run")).Stderr, StringComparison.Ordinal);
            await demo.RunPrintedAsync("demo/kctl status");
            await demo.RunPrintedAsync("demo/kctl create vm app");
            await UseConsoleAsync(page, "app");
            await page.GoAsync("map");
            await page.SeesAsync("node-b node-a Direct 198.51.100.7:", "#mesh-paths");
            page.AssertNoErrors();
            if (ReferencePage.IsRewriting)
            {
                await DemoPictures.WriteAsync(demo);
            }

            await BrowseBackupAsync(page, "app");
            await SeeFailoverAsync(demo, page);
            await page.SeesAsync("via node-a", ".sidebar");
            await RunningDemo.RunAsync("demo/power off node-a");
            await page.SeesAsync("Node node-a is dead", ".incident.bad");
            await KillAsync(demo);
        }
        finally
        {
            output.WriteLine(demo.Output);
        }
    }

    private static async Task UseConsoleAsync(Browser page, string vm)
    {
        await page.GoAsync($"vms/{vm}");
        await page.SeesAsync($"{vm} Running", ".page-head");
        await page.PressAsync("Console");
        await page.SeesAsync(TestVm.ReadyLine, Terminal);
        page.Type("echo $(hostname) reaches $(wget -qO- web)" + Keys.Enter);
        await page.SeesAsync($"{vm} reaches web", Terminal);
    }

    private static async Task BrowseBackupAsync(Browser page, string vm)
    {
        await RunningDemo.RunAsync($"demo/kctl create schedule nightly --to /var/backups --new --vm {vm}");
        await RunningDemo.RunAsync($"demo/kctl backup vm {vm} --schedule nightly --wait");

        // The page would not wait for the start of libguestfs on a busy machine.
        Assert.Contains("EFI", await RunningDemo.RunAsync($"demo/kctl backup files {vm} --schedule nightly"), StringComparison.Ordinal);
        await page.GoAsync($"vms/{vm}/backups");
        await page.PressAsync("Files", "Open EFI");
        await page.SeesAsync("/EFI", "dialog");
        await page.PressAsync("Close");
    }

    private static async Task SeeFailoverAsync(RunningDemo demo, Browser page)
    {
        await page.GoAsync("overview");
        await RunningDemo.ProtectedAsync("db");
        await demo.RunPrintedAsync("demo/power off");
        await page.SeesAsync("Node node-b is dead", ".incident.bad");
        await page.SeesAsync("db Running VM db has restarted on node", ".incident.bad");
        await UseConsoleAsync(page, "db");

        await demo.RunPrintedAsync("demo/power on");
        await page.GoAsync("overview");
        await page.SeesAsync("Nodes online 3 of 3", "#counts");
        await RunningDemo.ProtectedAsync("db");
    }

    private static async Task KillAsync(RunningDemo demo)
    {
        // Only the processes of this demo see the marker. Its devices and files exist as long as these processes do.
        string marker = $"{RunningDemo.State}/{Guid.NewGuid():N}";
        await RunningDemo.RunAsync($"touch {RunningDemo.Root}{marker}");
        string? AnyProcess() => Directory.EnumerateDirectories("/proc").FirstOrDefault(process => File.Exists($"{process}/root{marker}"));
        Assert.NotNull(AnyProcess());
        Assert.False(demo.Process.HasExited);

        demo.Process.Signal(Signal.Kill);

        await Until.SeenAsync("no process of the demo is left", () => Task.FromResult(AnyProcess()));
        await Until.SeenAsync("another demo can start", async () =>
            await RunningDemo.TryAsync("demo/run --check") is { ExitCode: not 0 } refused ? refused.Stderr : null);
        Assert.False(Directory.Exists(RunningDemo.State));
        Assert.Contains("the demo does not run", (await RunningDemo.TryAsync("demo/kctl status")).Stderr, StringComparison.Ordinal);
    }
}

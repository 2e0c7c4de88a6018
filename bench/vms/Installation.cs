using System.Diagnostics;
using Kcore.Contracts;
using Kcore.SystemTests.Ui;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;
using Kcore.TestKit.Vms;

namespace Kcore.Bench.Vms;

/// <summary>
/// Installs Debian from an ISO file as a person does: reads the screen of the VM in a browser, and types. The packages come from a repository in another guest, so no
/// packet leaves the namespaces.
/// </summary>
internal static class Installation
{
    private const string Name = "srv-01", Network = "bench", Password = "Kcore:1";

    /// <summary>Directory for screenshots, in the repository.</summary>
    private const string Pictures = "out/install";

    private static readonly TimeSpan _answer = TimeSpan.FromMinutes(3);
    private static readonly TimeSpan _boot = TimeSpan.FromMinutes(10);
    private static readonly TimeSpan _installation = TimeSpan.FromHours(2);
    private static readonly TimeSpan _pause = TimeSpan.FromSeconds(5);

    /// <summary>The questions of Debian's own installer before it loads its further parts, which the repository does not have.</summary>
    private static readonly (string Question, string Answer)[] _netboot =
    [
        ("boot:", "debian\n"),
        ("Select a language", "\n"),
        ("Select your location", "\n"),
        ("Configure the keyboard", "\n"),
        ("Please enter the hostname", "\n"),
        ("Domain name:", "\n"),
        ("Debian archive mirror country", ""),
    ];

    /// <summary>The questions of grml-debootstrap, each with the answer.</summary>
    private static readonly (string Question, string Answer)[] _dialog =
    [
        ("Do you want to continue installing", "\n"),
        ("Please enter the Debian release", "\n"),
        ("Do you want to configure Software RAID", "\n"),
        ("Please select the target partition", "\n"),
        ("Where do you want to install the bootmanager", "\n"),
        ("Please enter the hostname", $"{Name}\n"),
        ("password for the root account:", $"{Password}\n"),
        ("password for the root account again", $"{Password}\n"),
        ("Where do you want to install from", "\n"),
    ];

    public static async Task RunAsync()
    {
        GuestImage installer = await GuestImages.InstallerAsync();
        string iso = installer.Path ?? throw new InvalidOperationException($"the ISO file cannot be built: {installer.MissingBecause}");
        await using NodeLan lan = await NodeLan.CreateAsync(1);
        LanNode node = lan.Nodes[0];
        node.Start();
        await NodeLan.OneClusterAsync(lan.Nodes, _answer);
        (await node.KctlAsync("create", "network", Network, "--type", "vxlan", "--gateway-ip", "10.90.0.1", "--dhcp", "--wait")).OrThrow();

        Guest mirror = await lan.AttachAsync(node, Network, "mirror");
        string repository = Path.Combine(lan.Directory, "debian");
        await Command.OutputAsync("xorriso", "-osirrox", "on", "-indev", iso, "-extract", "/debian", repository);
        await using BackgroundProcess server = BackgroundProcess.Start(
            "ip", ["netns", "exec", mirror.Namespace, "/usr/bin/python3", "-m", "http.server", "--bind", mirror.Address, "--directory", repository, "80"], Path.Combine(lan.Directory, "mirror.log"));

        await using Browser browser = await Browser.OpenAsync(node.Socket, node.Directory);
        TestVm vm = new(node, (await node.KctlAsync(
            "create", "vm", Name, "--network", Network, "--iso", iso, "--disk", "4G", "--cpus", "1", "--memory", "1G", "-o", "json")).OrThrow().Read(ApiJson.Default.VmReceipt));
        Screen screen = new(browser, Directory.CreateDirectory(Pictures).FullName);
        await browser.GoAsync($"screen/{Name}");
        long begun = Stopwatch.GetTimestamp();
        try
        {
            await AnswerAsync(screen, _netboot);
            await mirror.PingAsync(vm.Address);
            Say("Debian's installer has configured the network, and asks for a mirror");
            (await node.KctlAsync("restart", "vm", Name, "--force")).OrThrow();

            await StartAsync(screen);
            Say("the system of the ISO file has started");
            await InstallAsync(screen, mirror);
            Say("all questions are answered");
            await screen.SeesAsync("Finished execution of grml-debootstrap", _installation, _pause);
            Say("the installation has ended");

            // The disk has a system, so the VM boots from it, although the ISO file is still in the drive.
            await screen.TypeAsync("reboot\n");
            await LogInAsync(screen);
            Say("the new system has started from the disk");

            await screen.TypeAsync("poweroff\n");
            await Until.SeenAsync(_answer, "the VM is off", async () => (await vm.SummaryAsync()).State is "Stopped" ? null : "not yet");
            (await node.KctlAsync("set", "vm", Name, "--eject")).OrThrow();
            (await node.KctlAsync("start", "vm", Name)).OrThrow();
            await LogInAsync(screen);
            await mirror.PingAsync(vm.Address);
            Say($"it has started again without the ISO file, and answers at {vm.Address}");
        }
        catch
        {
            screen.Keep();
            Console.WriteLine($"{screen.Text()}\n{(await node.KctlAsync("events")).Stdout}");
            throw;
        }

        await vm.DeleteAsync();
        void Say(string what) => Console.WriteLine($"{Stopwatch.GetElapsedTime(begun):h\\:mm\\:ss} {what}");
    }

    /// <summary>Starts the ISO file, and creates a partition for the new system.</summary>
    private static async Task StartAsync(Screen screen)
    {
        await screen.SeesAsync("boot:", _boot);
        await screen.TypeAsync("install systemd.hostname=setup\n");
        await screen.SeesAsync("root@setup:~#", _boot);
        await screen.TypeAsync("cfdisk /dev/vda\n");
        await screen.SeesAsync("Select label type", _answer);
        await screen.TypeAsync($"{OpenQA.Selenium.Keys.Down}\n");
        await screen.SeesAsync("Free space", _answer);
        await screen.TypeAsync("\n");
        await screen.SeesAsync("Partition size:", _answer);
        await screen.TypeAsync("\n");
        await screen.SeesAsync("extended", _answer);
        await screen.TypeAsync("\n");
        await screen.SeesAsync("/dev/vda1", _answer);
        await screen.TypeAsync("W");
        await screen.SeesAsync("Are you sure", _answer);
        await screen.TypeAsync("yes\n");
        await screen.SeesAsync("has been altered", _answer);
        await screen.TypeAsync("q");
    }

    private static async Task AnswerAsync(Screen screen, (string Question, string Answer)[] dialog)
    {
        foreach ((string question, string answer) in dialog)
        {
            await screen.SeesAsync(question, _boot);
            await screen.TypeAsync(answer);
        }
    }

    private static async Task InstallAsync(Screen screen, Guest mirror)
    {
        await screen.TypeAsync("grml-debootstrap\n");
        await AnswerAsync(screen, _dialog);
        await screen.SeesAsync("Please enter Debian mirror", _answer);
        await screen.TypeAsync($"{mirror.Address}\n");
        await screen.SeesAsync("Please recheck configuration", _answer);
        await screen.TypeAsync("\n");
    }

    /// <summary>Logs in with the name and the password that were typed during the installation.</summary>
    private static async Task LogInAsync(Screen screen)
    {
        await screen.SeesAsync($"{Name} login:", _boot);
        await screen.TypeAsync("root\n");
        await screen.SeesAsync("Password:", _answer);
        await screen.TypeAsync($"{Password}\n");
        await screen.SeesAsync($"root@{Name}:~#", _answer);
    }
}

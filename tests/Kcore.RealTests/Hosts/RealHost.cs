using Kcore.TestKit;
using Kcore.TestKit.Crashes;
using Kcore.TestKit.Processes;

namespace Kcore.RealTests.Hosts;

/// <summary>
/// A machine with Debian's kernel, controlled by ssh. All its cards are in the LAN: <c>eth0</c> has the address, and nothing configures <c>eth1</c> to
/// <c>eth3</c>. <c>/dev/vdb</c> is an empty disk. The disks of h1 have the serial numbers <c>h1-system</c> and <c>h1-data</c>.
/// </summary>
internal sealed class RealHost(RealLan lan, HostQemu qemu, RealImage image, int number)
{
    /// <summary>The limit for every command and wait. An emulated host is about twenty times slower than this machine.</summary>
    public static readonly TimeSpan Timeout = TimeSpan.FromMinutes(8);

    private const int Cards = 4;

    private readonly CrashRecord _crashes = new($"h{number}");
    private BackgroundProcess? _machine;

    public string Name => $"h{number}";

    public string Address => $"10.69.0.{number}";

    private string[] SshOptions =>
    [
        "-F", "/dev/null", "-i", RealImage.Key, "-oBatchMode=yes", "-oStrictHostKeyChecking=no", "-oUserKnownHostsFile=/dev/null", "-oLogLevel=ERROR",
        "-oConnectTimeout=30", "-oServerAliveInterval=15", "-oControlMaster=auto", "-oControlPersist=yes", $"-oControlPath={FileOf("ssh")}",
    ];

    /// <summary>Creates the disks and the cables of the host, and boots it.</summary>
    public async Task CreateAsync()
    {
        await Command.OutputAsync("qemu-img", "create", "-q", "-f", "qcow2", "-F", "raw", "-b", image.Disk, FileOf("system"));
        await Command.OutputAsync("qemu-img", "create", "-q", "-f", "qcow2", FileOf("data"), "20G");
        for (int card = 0; card < Cards; card++)
        {
            await lan.RunAsync($"ip tuntap add {Name}eth{card} mode tap; ip link set {Name}eth{card} master switch up");
        }

        await PowerOnAsync();
        lan.Hosts.Add(this);
    }

    public async Task PowerOnAsync()
    {
        // Without no_timer_check, the kernel panics if this machine is too busy to deliver its first timer interrupts in time.
        _machine = lan.Start(Name, [
            .. qemu.Words, "-m", "3072", "-serial", $"file:{FileOf("console")}", "-device", "virtio-rng-pci", "-kernel", image.Kernel, "-initrd", image.Initrd,
            "-append",
            $"root=/dev/vda rw console={qemu.Console} quiet mitigations=off no_timer_check net.ifnames=0 systemd.hostname={Name} "
                + $"address={Address}/24 router={RealLan.Router} {qemu.KernelOptions}",
            .. ((string[])["system", "data"]).SelectMany(disk => (string[])[
                "-drive", $"id={disk},file={FileOf(disk)},format=qcow2,if=none,cache=unsafe", "-device", $"virtio-blk-pci,drive={disk},serial={Name}-{disk}"]),
            .. Enumerable.Range(0, Cards).SelectMany(card => (string[])[
                "-netdev", $"tap,id=eth{card},ifname={Name}eth{card},script=no,downscript=no",
                "-device", $"virtio-net-pci,netdev=eth{card},romfile=,mac=52:54:00:69:{card:x2}:{number:x2}"]),
        ]);
        try
        {
            await UntilAsync("true");
        }
        catch (NotInTimeException e)
        {
            string[] logs = await Task.WhenAll(((string[])[FileOf("console"), _machine.LogPath]).Where(File.Exists).Select(f => File.ReadAllTextAsync(f)));
            throw new NotInTimeException($"{e.Message}\n{string.Join('\n', logs)}");
        }
    }

    /// <summary>The host loses everything that its kernel has not written to its disks.</summary>
    public async Task CutPowerAsync()
    {
        await ReadCrashesAsync();
        _machine!.Signal(Signal.Kill);
        await _machine.WaitForExitAsync();
        await DisconnectAsync();
    }

    public async Task RebootAsync()
    {
        const string BootId = "/proc/sys/kernel/random/boot_id";
        string before = await RunAsync($"cat {BootId}");

        // The connection may end before the answer arrives.
        await TryAsync("systemctl reboot");
        await DisconnectAsync();
        await UntilAsync($"! grep {before} {BootId}");
    }

    /// <summary>Updates the record of crashes from the journal, if the host runs.</summary>
    public async Task<CrashRecord> ReadCrashesAsync()
    {
        if (_machine is { HasExited: false })
        {
            _crashes.ReadJournal(await RunAsync(CrashRecord.Journal));
        }

        return _crashes;
    }

    /// <summary>Runs a script of bash as root. The first command that fails ends it.</summary>
    public Task<CommandResult> TryAsync(string script) => lan.TryAsync(
        ["ssh", .. SshOptions, $"root@{Address}", $"set -eo pipefail\n{script}"], Timeout);

    /// <summary>Like <see cref="TryAsync"/>, but throws if the script fails.</summary>
    /// <returns>The output without surrounding white space.</returns>
    public async Task<string> RunAsync(string script)
    {
        CommandResult result = await TryAsync(script);
        return (result with { Line = $"{Name}: {script}" }).OrThrow().Stdout.Trim();
    }

    /// <summary>Repeats a script until it succeeds.</summary>
    /// <returns>Its last output.</returns>
    public async Task<string> UntilAsync(string script, TimeSpan? within = null)
    {
        string output = "";
        await Until.SeenAsync(within ?? Timeout, $"a command succeeds on {Name}", async () =>
        {
            CommandResult result = await TryAsync(script);
            output = result.Stdout.Trim();

            // Each try takes processor time from the work that the test waits for.
            await Task.Delay(result.ExitCode == 0 ? TimeSpan.Zero : TimeSpan.FromSeconds(3));
            return result.ExitCode == 0 ? null : (result with { Line = script }).ToString();
        });
        return output;
    }

    /// <summary>Copies a file of this machine to the host. It does not use ssh, because an emulated processor decrypts only a few MiB per second.</summary>
    public async Task ReceiveAsync(string file, string path)
    {
        int port = 7100 + number;
        lan.Start($"{Name}-file", "sh", "-c", $"exec socat -u -b 1048576 - TCP4-LISTEN:{port},reuseaddr < \"$0\"", file);
        await UntilAsync($"cat < /dev/tcp/{RealLan.Router}/{port} > {path}");
    }

    /// <summary>Ends the shared connection of ssh. Otherwise, the next command would wait until ssh notices that the connection is dead.</summary>
    private Task<CommandResult> DisconnectAsync() => lan.TryAsync(["ssh", .. SshOptions, "-O", "exit", $"root@{Address}"], Timeout);

    private string FileOf(string part) => Path.Combine(lan.Directory, $"{Name}.{part}");
}

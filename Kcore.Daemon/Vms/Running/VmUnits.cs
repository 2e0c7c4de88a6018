using System.Collections.Immutable;
using System.Globalization;
using Kcore.Daemon.Hosting;
using Kcore.Daemon.Programs;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Requests;

namespace Kcore.Daemon.Vms.Running;

/// <summary>
/// Describes the programs for VMs and their networks. With systemd they are units that start in this order: bridge, DHCP server (nat only), TAP device, VM.
/// They depend on each other by Wants= and After=, never by Requires=, so that restarting one of them never stops a VM. Pure.
/// </summary>
/// <param name="Daemon">Path of kcored.</param>
/// <param name="Directories">The command lines of the units name these directories if they differ from the defaults.</param>
internal sealed record VmUnits(string Daemon, VmDirectories Directories)
{
    /// <summary>Limits of systemd for a VM that keeps failing: the number of starts within a number of seconds.</summary>
    public const int MaxStarts = 5;
    public const int StartsWithinSeconds = 300;

    /// <summary>Paths outside of the directory of a VM that its hypervisor reads, and that may be below a home directory.</summary>
    public ImmutableArray<string> Programs { get; init; } = [];

    /// <param name="options">The programs and firmware that the settings name.</param>
    public static VmUnits For(string daemon, VmDirectories directories, VmOptions options) => new(daemon, directories)
    {
        Programs =
        [
            .. new[] { daemon, options.Qemu, options.CloudHypervisor }.OfType<string>().Select(InstallationOf),
            .. new[] { options.UefiCode, options.CloudHypervisorFirmware }.OfType<string>(),
        ],
    };

    public static string NameOf(string vm) => UnitText.Name("kcore-vm", vm);

    private static string BridgeOf(string network) => UnitText.Name("kcore-bridge", network);

    private static string DhcpOf(string network) => UnitText.Name("kcore-dhcp", network);

    private static string TapOf(string vm) => UnitText.Name("kcore-tap", vm);

    /// <param name="root">The directory of the storage that has the files of the VM.</param>
    private ImmutableArray<string> Places(string root) =>
        (root, Directories.Runtime) == (VmDirectories.Usual.Data, VmDirectories.Usual.Runtime)
            ? []
            : ["--vm-data-dir", root, "--vm-runtime-dir", Directories.Runtime];

    /// <summary>A unit that succeeds when the daemon has created the bridge of the network.</summary>
    public ProgramDescription Bridge(string network) => Ensure(
        BridgeOf(network), $"Kcore network {network}", [.. Places(Directories.Data), "network", network]) with
    {
        Lifetime = UnitLifetime.StartsAtBoot,
        UnitLines = ["Wants=kcored.service", "After=kcored.service"],
    };

    /// <summary>A unit that succeeds when the daemon has created the VM's network devices.</summary>
    public ProgramDescription Tap(VmRecord vm) => Ensure(
        TapOf(vm.Name), $"Network devices of Kcore VM {vm.Name}", [.. Places(Directories.Of(vm).Root), "nics", vm.Name]) with
    {
        Lifetime = UnitLifetime.Installed,
        UnitLines =
        [
            $"Wants={string.Join(' ', vm.Nics.Select(n => BridgeOf(n.Network)))}",
            $"After={string.Join(' ', vm.Nics.SelectMany(n => (string[])[BridgeOf(n.Network), DhcpOf(n.Network)]))}",
        ],
    };

    /// <summary>The unit of the VM. kcored reads the command line of the hypervisor at each start, and then replaces itself with the hypervisor.</summary>
    public ProgramDescription Vm(VmRecord vm) => new(
        NameOf(vm.Name), $"Kcore VM {vm.Name}", Daemon, ["vm-exec", .. Places(Directories.Of(vm).Root), vm.Name])
    {
        // Only the daemon can wait for another VM.
        Lifetime = vm is { IsWanted: true, Phase: VmPhase.Ready, Spec.After: null }
            ? UnitLifetime.StartsAtBoot : UnitLifetime.Installed,
        UnitLines =
        [
            $"Wants={TapOf(vm.Name)}",
            $"After={TapOf(vm.Name)}",

            // At a shutdown, the guest then ends before a share or a network drive goes away.
            $"After={string.Join(' ', RootsOf(vm).SelectMany(UnitText.MountsAbove).Distinct())}",
            .. DeviceUnitLines.Order(vm),
            $"StartLimitIntervalSec={StartsWithinSeconds}",
            $"StartLimitBurst={MaxStarts}",

            // If the disk of the host is mounted late, the daemon starts the VM when it is there.
            .. new DiskStore(Directories).Of(vm).Attached.Reachable.Select(d => $"ConditionPathExists={UnitText.Words(d.Path)}"),

            // If the guest powers itself off while the daemon is down, the unit is still enabled at the next boot.
            .. vm.Spec.Restart == VmRestart.Always
                ? (string[])[]
                : [$"ConditionPathExists=!{UnitText.Words(Directories.Of(vm).PoweredOff)}"],
        ],
        ServiceLines =
        [
            // With a user of its own, a hypervisor cannot signal or trace the others, nor open their TAP devices and directories (GuestTaps, GuestFolders).
            "DynamicUser=yes",
            $"SupplementaryGroups=kvm {HypervisorUser.Name}",
            "UMask=0007",
            $"RuntimeDirectory={UnitText.Quote($"kcore-vm/{vm.Name}")}",
            "RuntimeDirectoryMode=0750",
            $"ExecStartPre=+{Command("vm-check", vm, CheckOptions(vm))}",
            .. vm.Devices.All(d => d.IsUsb) ? (string[])[] : [$"ExecStopPost=+{Command(UnitCommandLine.Release, vm)}"],
            $"ExecStop=+{Command("vm-shutdown", vm)}",

            // The daemon kills the guest at that time. This limit counts if the daemon does not run.
            string.Create(CultureInfo.InvariantCulture, $"TimeoutStopSec={Math.Max(DeviceUnitLines.ShortestStop(vm), vm.StopLimit.TotalSeconds)}"),
            "KillMode=mixed",
            $"Restart={(vm.Spec.Restart == VmRestart.Never ? "no" : VmRequest.NameOf(vm.Spec.Restart))}",
            "RestartSec=5",
            "Slice=kcore.slice",
            "OOMPolicy=continue",
            "ManagedOOMPreference=avoid",
            "LimitNOFILE=65536",
            "NoNewPrivileges=yes",
            "ProtectSystem=strict",
            $"ReadWritePaths={UnitText.Quote(Directories.Of(vm).Directory)}",

            // The daemon feeds the watchdog of a protected VM. If the daemon does not work, the VM must end before another node starts it.
            .. vm.Protection is null ? (string[])[] : ["NotifyAccess=main", "WatchdogSignal=SIGKILL"],

            // Hide home directories and temporary files, except those that the hypervisor needs. It can reach these even if only their owner may enter the directories
            // above.
            "ProtectHome=tmpfs",
            "PrivateTmp=yes",

            // Hide the images, the kept disks, and the names of other VMs. systemd mounts the RuntimeDirectory= again by itself.
            $"TemporaryFileSystem={UnitText.Mount(Directories.Data, "ro")} {UnitText.Mount(VmDirectories.Usual.Runtime, "ro")}",
            "ProtectProc=invisible",
            $"BindPaths={UnitText.Quote(Directories.Of(vm).Directory)}",
            .. OtherRoots(vm).Select(root => UnitText.Quote(VmDirectories.InStorage(root, vm.Name)))
                .SelectMany(folder => (string[])[$"ReadWritePaths=-{folder}", $"BindPaths=-{folder}"]),
            .. Programs.Select(p => $"BindReadOnlyPaths=-{UnitText.Quote(p)}"),
            "DevicePolicy=closed",
            "DeviceAllow=/dev/kvm rw",
            "DeviceAllow=/dev/net/tun rw",
            "DeviceAllow=/dev/vhost-net rw",
            .. DeviceUnitLines.Access(vm),

            // libusb does not start without netlink, and any running VM can get a USB device.
            "RestrictAddressFamilies=AF_UNIX AF_INET AF_NETLINK",
            "IPAddressDeny=any",
            "RestrictNamespaces=yes",
            "ProtectKernelTunables=yes",
            "ProtectKernelModules=yes",
            "ProtectControlGroups=yes",
            "CapabilityBoundingSet=",
        ],
    };

    /// <summary>Returns the storages in which the VM can have only data disks.</summary>
    private IEnumerable<string> OtherRoots(VmRecord vm) =>
        Directories.AllStorages.Where(storage => storage != vm.Storage).Select(new DiskStore(Directories).RootOf);

    private IEnumerable<string> RootsOf(VmRecord vm)
    {
        DiskStore disks = new(Directories);
        return disks.StoragesOf(vm).Select(disks.RootOf);
    }

    /// <summary>The hypervisor as a child process of the daemon, for hosts without systemd.</summary>
    /// <param name="start">Null if the description is only used to find a running hypervisor.</param>
    public ProgramDescription Child(VmRecord vm, VmStart? start)
    {
        VmFiles files = Directories.Of(vm);
        return new ProgramDescription(NameOf(vm.Name), $"Kcore VM {vm.Name}", start?.Program ?? "", start?.Arguments ?? [])
        {
            User = HypervisorUser.Name,
            Output = files.HypervisorLog,
            Recognises = line => line.Length > 0 && !Path.GetFileName(line[0]).StartsWith("setpriv", StringComparison.Ordinal)
                && Array.Exists(line, a => a.Contains(files.Control, StringComparison.Ordinal)),
        };
    }

    /// <summary>Returns the directory with a program and its libraries and data, such as <c>/opt/qemu</c> for <c>/opt/qemu/bin/qemu-system-x86_64</c>.</summary>
    private static string InstallationOf(string program)
    {
        string directory = Path.GetDirectoryName(program)!;
        return Path.GetFileName(directory) is "bin" or "sbin" ? Path.GetDirectoryName(directory)! : directory;
    }

    private ProgramDescription Ensure(string unit, string description, string[] words) => new(
        unit, description, Daemon, ["ensure", .. words])
    {
        Type = "oneshot",
        ServiceLines = ["RemainAfterExit=yes", "TimeoutStartSec=90"],
    };

    private IEnumerable<string> CheckOptions(VmRecord vm) =>
    [
        .. OtherRoots(vm).SelectMany(root => (string[])["--vm-storage", root]),
        .. DeviceUnitLines.Taken(vm).SelectMany(d => (string[])["--vm-device", d.Write()]),
    ];

    private string Command(string verb, VmRecord vm, params IEnumerable<string> options) =>
        UnitText.Command(Daemon, [verb, .. Places(Directories.Of(vm).Root), .. options, vm.Name]);
}

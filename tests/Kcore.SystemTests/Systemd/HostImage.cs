using System.Security.Cryptography;
using System.Text;
using Kcore.TestKit;
using Kcore.TestKit.Processes;

namespace Kcore.SystemTests.Systemd;

/// <summary>
/// A root directory of Debian with systemd and the dependencies of the package. It is created once and kept in a cache. Hosts never change it,
/// because each host writes to a layer of its own.
/// </summary>
internal sealed class HostImage
{
    /// <summary>Directory that overrides <c>/var/cache/kcore-test</c>.</summary>
    public const string CacheVariable = "KCORE_TEST_CACHE";

    // Increase this number after a change of the steps below, so that a new image is created.
    private const int Revision = 1;

    // One line each for systemd, the dependencies of the package, and the tools of the tests.
    private static readonly string[] Common =
    [
        "systemd", "systemd-sysv", "libpam-systemd", "dbus", "udev", "kmod", "init-system-helpers",
        "iproute2", "nftables", "dnsmasq-base", "wireguard-go", "libsqlite3-0", "libssl3", "libstdc++6", "libgcc-s1", "ca-certificates",
        "iputils-ping", "iputils-arping", "procps", "netplan.io",
    ];

    // Only the tests with Debian 12 use network software that runs beside Kcore. The lintian of Debian 13 knows all rules of the older one that still apply.
    private static readonly Dictionary<DebianRelease, string[]> Packages = new()
    {
        [DebianRelease.Bookworm] =
        [
            .. Common, "docker.io", "docker-compose", "crun", "jq", "iptables", "libvirt-daemon-system", "libvirt-clients", "wireguard-tools", "busybox-static",
            "ufw", "firewalld", "openssh-server", "curl", "podman", "containernetworking-plugins", "needrestart", "swtpm-tools",
            "keepalived",
        ],
        [DebianRelease.Trixie] =
        [
            .. Common, "wireguard-tools", "qemu-system-x86", "qemu-utils", "ovmf", "lintian", "podman", "podman-compose", "containernetworking-plugins",
            "busybox-static", "curl", "openssh-server",
        ],
    };

    // libguestfs builds its VM from the installed packages and a kernel, so it cannot be copied from this machine.
    private static readonly string[] WithGuestFish = [.. Common, "qemu-system-x86", "qemu-utils", "guestfish", "linux-image-cloud-amd64"];

    // Timers, terminals and mounts that a short-lived host does not need.
    private static readonly string[] Masked =
    [
        "apt-daily.timer", "apt-daily-upgrade.timer", "e2scrub_all.timer", "e2scrub_reap.service", "fstrim.timer",
        "dpkg-db-backup.timer", "logrotate.timer", "man-db.timer", "console-getty.service", "getty@.service",
        "getty-static.service", "dev-hugepages.mount", "sys-kernel-debug.mount", "sys-kernel-tracing.mount",
        "sys-fs-fuse-connections.mount",

        // Only one test each needs them, and unmasks them.
        "docker.service", "docker.socket", "containerd.service", "libvirtd.service", "libvirtd.socket", "libvirtd-ro.socket", "libvirtd-admin.socket",
        "virtlogd.service", "virtlogd.socket", "virtlogd-admin.socket", "virtlockd.service", "virtlockd.socket", "virtlockd-admin.socket", "libvirt-guests.service",
        "ufw.service", "firewalld.service", "ssh.service", "podman.service", "podman.socket", "podman-restart.service", "podman-auto-update.service", "podman-auto-update.timer",
    ];

    private HostImage(string root) => Root = root;

    public string Root { get; }

    /// <summary>Returns the cached image, or creates it. That takes half a minute and is the only step that needs a Debian mirror.</summary>
    /// <param name="hasGuestFish">Whether the image has QEMU and libguestfs instead of the tools of other tests.</param>
    public static async Task<HostImage> PrepareAsync(DebianRelease release, bool hasGuestFish = false)
    {
        string[] packages = hasGuestFish ? WithGuestFish : Packages[release];
        string cache = Environment.GetEnvironmentVariable(CacheVariable) is { Length: > 0 } chosen
            ? chosen
            : "/var/cache/kcore-test";
        Directory.CreateDirectory(cache);

        // If two test runs start at the same time, the second one waits and uses the image of the first.
        await using FileStream held = await LockAsync(Path.Combine(cache, "lock"));
        string directory = Path.Combine(cache, NameOf(release, packages));
        if (!Directory.Exists(directory))
        {
            string unfinished = directory + ".new";
            await RemoveAsync(unfinished);
            await BakeAsync(unfinished, release, packages);
            string[] current =
            [
                .. Packages.SelectMany(image => (string[])[NameOf(image.Key, image.Value), NameOf(image.Key, WithGuestFish)]),
                Path.GetFileName(unfinished),
            ];
            foreach (string old in Directory.EnumerateDirectories(cache, "image-*").Where(d => !current.Contains(Path.GetFileName(d), StringComparer.Ordinal)))
            {
                await RemoveAsync(old);
            }

            Directory.Move(unfinished, directory);
        }

        return new HostImage(directory);
    }

    private static string NameOf(DebianRelease release, string[] packages)
    {
        string key = $"{Revision}\n{release}\n{string.Join('\n', packages)}\n{string.Join('\n', Masked)}";
        return $"image-{Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(key)))[..12]}";
    }

    private static async Task BakeAsync(string root, DebianRelease release, string[] packages)
    {
        string[] arguments =
        [
            "--quiet", "--variant=important", $"--include={string.Join(',', packages)}", release.ToString().ToLowerInvariant(), root,
            .. DebianMirror.Arguments,
        ];
        Dictionary<string, string> environment = new(StringComparer.Ordinal) { ["DEBIAN_FRONTEND"] = "noninteractive" };
        (await Command.RunAsync("mmdebstrap", arguments, environment, limit: TimeSpan.FromMinutes(25))).OrThrow();

        // An empty file, not a missing one: each host gets its own id, and does not treat its boot as the first one of an installation.
        await File.WriteAllTextAsync(Path.Combine(root, "etc/machine-id"), "");
        File.Delete(Path.Combine(root, "etc/hostname"));
        File.Delete(Path.Combine(root, "etc/resolv.conf"));
        Directory.CreateDirectory(Path.Combine(root, "var/log/journal"));
        string units = Path.Combine(root, "etc/systemd/system");
        foreach (string unit in Masked)
        {
            File.CreateSymbolicLink(Path.Combine(units, unit), "/dev/null");
        }

        // Every /sys shows all devices of the machine. Replay only the events of network devices.
        string trigger = Path.Combine(units, "systemd-udev-trigger.service.d");
        Directory.CreateDirectory(trigger);
        await File.WriteAllTextAsync(
            Path.Combine(trigger, "net-only.conf"),
            "[Service]\nExecStart=\nExecStart=-udevadm trigger --type=devices --action=add --subsystem-match=net\n");
    }

    private static async Task<FileStream> LockAsync(string path)
    {
        while (true)
        {
            try
            {
                return new FileStream(path, FileMode.OpenOrCreate, FileAccess.ReadWrite, FileShare.None);
            }
            catch (IOException) when (File.Exists(path))
            {
                await Task.Delay(TimeSpan.FromMilliseconds(200));
            }
        }
    }

    // Directory.Delete fails on the links and device nodes of an unpacked Debian, so use rm.
    private static async Task RemoveAsync(string directory) =>
        (await Command.RunAsync("rm", ["-rf", "--one-file-system", directory])).OrThrow();
}

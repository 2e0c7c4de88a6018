using Kcore.TestKit.Processes;

namespace Kcore.TestKit.Vms;

/// <summary>The disk image of a test guest.</summary>
/// <param name="Path">Null when this machine cannot build it.</param>
/// <param name="MissingBecause">The reason why this machine cannot build it, or null.</param>
public sealed record GuestImage(string? Path, string? MissingBecause);

/// <summary>
/// Disk images that <c>tests/guests/build</c> creates. They are cached outside of the repository, so only the first test on a machine waits for one.
/// <c>./dev test</c> starts the build before the other layers.
/// </summary>
public static class GuestImages
{
    /// <summary>Exit code of the build if this machine cannot build the image.</summary>
    private const int Cannot = 77;

    /// <summary>A busy machine needs ten times as long for Debian as an idle one.</summary>
    private static readonly TimeSpan _timeout = TimeSpan.FromMinutes(15);

    private static readonly Lazy<Task<GuestImage>> _tiny = new(() => BuildAsync("tiny"));
    private static readonly Lazy<Task<GuestImage>> _debian = new(() => BuildAsync("debian"));
    private static readonly Lazy<Task<GuestImage>> _cloud = new(() => BuildAsync("cloud"));
    private static readonly Lazy<Task<GuestImage>> _settled = new(() => BuildAsync("settled"));
    private static readonly Lazy<Task<GuestImage>> _generic = new(() => BuildAsync("generic"));
    private static readonly Lazy<Task<GuestImage>> _installer = new(() => BuildAsync("installer"));

    /// <summary>
    /// A small raw image that boots in seconds. The guest reads its seed, answers pings, serves its host name by HTTP, and reacts to the power
    /// button.
    /// </summary>
    public static Task<GuestImage> TinyAsync() => _tiny.Value;

    /// <summary>Debian 12 with its own cloud-init, as qcow2.</summary>
    public static Task<GuestImage> DebianAsync() => _debian.Value;

    /// <summary>Like Debian 13's generic cloud image: qcow2, UEFI with GRUB, all modules of cloud-init, and no guest agent.</summary>
    public static Task<GuestImage> CloudAsync() => _cloud.Value;

    /// <summary>A raw image with udev, whose guest depends on the names of its card and its second disk, and seals a secret in its TPM.</summary>
    public static Task<GuestImage> SettledAsync() => _settled.Value;

    /// <summary>
    /// A raw image with Debian's generic kernel. The guest configures its first virtio NIC by DHCP, and runs the body of a POST to <c>/cgi-bin/run</c> as a
    /// script. Drivers for other devices than virtio need <c>modprobe</c>.
    /// </summary>
    public static Task<GuestImage> GenericAsync() => _generic.Value;

    /// <summary>An ISO file that installs Debian 12. Its directory <c>debian</c> is a repository with the kernel and the boot loader.</summary>
    public static Task<GuestImage> InstallerAsync() => _installer.Value;

    /// <summary>Writes an ISO file that boots the tiny guest by UEFI, as an installer would boot. The program xorriso must be installed.</summary>
    /// <param name="tiny">The disk image of the guest, whose first partition has everything that boots.</param>
    /// <param name="directory">A directory for the file.</param>
    /// <returns>The path of the file.</returns>
    public static async Task<string> MakeIsoAsync(string tiny, string directory)
    {
        const int Mebibyte = 1 << 20, PartitionMebibytes = 40;
        string content = Path.Combine(directory, "iso"), iso = Path.Combine(directory, "install.iso");
        Directory.CreateDirectory(content);
        using (FileStream disk = File.OpenRead(tiny))
        using (FileStream boot = File.Create(Path.Combine(content, "boot.img")))
        {
            byte[] block = new byte[Mebibyte];
            disk.Position = Mebibyte;
            for (int i = 0; i < PartitionMebibytes; i++)
            {
                await disk.ReadExactlyAsync(block);
                await boot.WriteAsync(block);
            }
        }

        // The boot menu of an installer has a countdown. Without one, the key that Kcore presses for Windows could open a menu that waits.
        string settings = Path.Combine(directory, "loader.conf");
        await File.WriteAllTextAsync(settings, "timeout 1\n");
        await Command.OutputAsync("mcopy", "-o", "-i", Path.Combine(content, "boot.img"), settings, "::loader/");

        // The catalogue has no room for the size of this boot image. Firmware then reads to the end of the file.
        await Command.OutputAsync("xorriso", "-as", "mkisofs", "-quiet", "-V", "INSTALL", "-e", "boot.img", "-no-emul-boot", "-boot-load-size", "1", "-o", iso, content);
        return iso;
    }

    private static async Task<GuestImage> BuildAsync(string guest)
    {
        CommandResult built = await Command.RunAsync(Path.Combine(Repository.Root, "tests/guests/build"), [guest], limit: _timeout);
        return built.ExitCode == Cannot ? new GuestImage(null, built.Stderr.Trim().Split('\n')[^1]) : new GuestImage(built.OrThrow().Stdout.Trim(), null);
    }
}

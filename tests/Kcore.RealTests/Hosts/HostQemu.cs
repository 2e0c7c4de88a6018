using System.Collections.Immutable;
using Kcore.TestKit.Processes;

namespace Kcore.RealTests.Hosts;

/// <summary>The QEMU that runs hosts. Its processor can run virtual machines, so KVM works inside the hosts.</summary>
/// <param name="Words">The program and its first arguments.</param>
/// <param name="Console">The name of the serial line in the kernel of a host.</param>
internal sealed record HostQemu(ImmutableArray<string> Words, string Console = "ttyS0")
{
    /// <summary>Emulates an arm64 machine without KVM. This processor has no pointer authentication, which is slow to emulate.</summary>
    public static HostQemu Arm64 { get; } =
        new(["qemu-system-aarch64", "-nodefaults", "-display", "none", "-machine", "virt", "-cpu", "cortex-a72"], "ttyAMA0");

    /// <summary>More words for the command line of the kernel.</summary>
    public string KernelOptions { get; init; } = "";

    /// <summary>Uses the KVM of this machine if it allows nested virtualisation and works. Otherwise emulates a processor with AMD-V.</summary>
    /// <param name="trixie">Provides QEMU 10, because QEMU 7.2 of Debian 12 ends when a guest of its emulated guest starts.</param>
    public static async Task<HostQemu> ChooseAsync(RealImage trixie)
    {
        string libraries = $"{trixie.Root}/usr/lib/x86_64-linux-gnu";
        ImmutableArray<string> qemu =
        [
            $"{libraries}/ld-linux-x86-64.so.2", "--library-path", libraries, $"{trixie.Root}/usr/bin/qemu-system-x86_64",
            "-L", $"{trixie.Root}/usr/share/qemu", "-L", $"{trixie.Root}/usr/share/seabios", "-nodefaults", "-display", "none", "-machine", "pc",
        ];
        HostQemu nested = new([.. qemu, "-accel", "kvm", "-cpu", "host"]);
        return AllowsNesting() && await nested.BootsAsync(trixie) ? nested : new([.. qemu, "-accel", "tcg,tb-size=512", "-cpu", "EPYC,+svm,+npt"]);
    }

    /// <summary>Returns this QEMU with another model of processor, which lacks the instructions for AES.</summary>
    public HostQemu WithOlderProcessor() => this with { Words = [.. Words[..^1], $"{Words[^1]},model=8,-aes"] };

    private static bool AllowsNesting() => ((string[])["kvm_intel", "kvm_amd"])
        .Select(module => $"/sys/module/{module}/parameters/nested")
        .Any(file => File.Exists(file) && File.ReadAllText(file).Trim() is "Y" or "1");

    /// <summary>Some machines have a <c>/dev/kvm</c> that runs no guest. A kernel without a disk panics at the end of its start, which ends QEMU.</summary>
    private async Task<bool> BootsAsync(RealImage image)
    {
        string[] arguments = [.. Words[1..], "-no-reboot", "-serial", "stdio", "-kernel", image.Kernel, "-append", "console=ttyS0 panic=-1"];
        try
        {
            CommandResult result = await Command.RunAsync(Words[0], arguments, limit: TimeSpan.FromSeconds(30));
            return result.Stdout.Contains("Unable to mount root fs", StringComparison.Ordinal);
        }
        catch (TimeoutException)
        {
            return false;
        }
    }
}

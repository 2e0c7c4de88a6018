using System.Collections.Immutable;
using System.Runtime.InteropServices;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Vms.Records;

namespace Kcore.Daemon.Vms.Drivers;

/// <summary>The hypervisor for a new VM.</summary>
/// <param name="Warnings">Warnings for the user about this choice.</param>
internal sealed record HypervisorChoice(HypervisorKind Kind, ImmutableArray<string> Warnings)
{
    /// <summary>Name of Cloud Hypervisor in requests.</summary>
    public const string CloudHypervisor = "cloud-hypervisor";

    public const string Qemu = "qemu";

    /// <summary>The first version with the option <c>image_type=</c>. Older versions guess the format of a disk.</summary>
    public static readonly Version OldestCloudHypervisor = new(51, 0);

    /// <summary>Chooses QEMU, with KVM if the host has it. Cloud Hypervisor is experimental, so it is used only on request.</summary>
    /// <param name="asked"><c>cloud-hypervisor</c>, <c>qemu</c>, or null for QEMU.</param>
    /// <exception cref="RefusedException">
    /// FailedPrecondition: the requested hypervisor cannot run on this host. InvalidArgument: its name is unknown.
    /// </exception>
    public static HypervisorChoice Choose(HostCapabilities host, string? asked)
    {
        switch (asked?.Trim().ToLowerInvariant())
        {
            case null or "" or Qemu:
                return WithQemu(host);
            case CloudHypervisor:
                return CloudHypervisorFault(host) is { } fault
                    ? throw Errors.Precondition(
                        $"Cloud Hypervisor cannot run here: {fault}",
                        Remedy.Declare("kctl create vm --help"),
                        [
                            .. host.Faults,
                            "--hypervisor qemu selects another one",
                            "the section vms of /etc/kcore/kcored.yaml names the programs",
                        ])
                    : WithCloudHypervisor();
            default:
                throw Errors.Invalid($"unknown hypervisor '{asked}'", $"known: {CloudHypervisor}, {Qemu}");
        }
    }

    /// <summary>Returns the hypervisor of a VM that comes from another node. The VM keeps Cloud Hypervisor if this host can run it.</summary>
    /// <exception cref="RefusedException">FailedPrecondition: the VM needs QEMU, which cannot run on this host.</exception>
    public static HypervisorKind ForArrival(HypervisorKind last, HostCapabilities host) =>
        last == HypervisorKind.CloudHypervisor && CloudHypervisorFault(host) is null ? last : WithQemu(host).Kind;

    /// <summary>Returns the hypervisor with which an existing VM starts now. The host may have got or lost KVM since the last start.</summary>
    public static HypervisorKind ForStart(HypervisorKind last, HostCapabilities host) => last == HypervisorKind.CloudHypervisor ? last : QemuOn(host);

    /// <summary>The command that installs QEMU and its firmware on Debian and Ubuntu.</summary>
    public static Remedy InstallQemu(Architecture architecture) => architecture == Architecture.Arm64
        ? Remedy.Run("apt-get install qemu-system-arm qemu-efi-aarch64")
        : Remedy.Run("apt-get install qemu-system-x86 ovmf");

    private static HypervisorKind QemuOn(HostCapabilities host) => host.HasKvm ? HypervisorKind.QemuKvm : HypervisorKind.QemuTcg;

    private static HypervisorChoice WithCloudHypervisor() =>
        new(HypervisorKind.CloudHypervisor, ["Cloud Hypervisor is experimental in Kcore: --hypervisor qemu avoids it"]);

    private static HypervisorChoice WithQemu(HostCapabilities host)
    {
        if (host.Qemu is null && CloudHypervisorFault(host) is null)
        {
            throw Errors.Precondition(
                "QEMU is not installed",
                InstallQemu(host.Architecture),
                [
                    .. host.Faults,
                    $"Cloud Hypervisor is experimental in Kcore, so a new VM gets it only with --hypervisor {CloudHypervisor}",
                ]);
        }

        if (host.Qemu is null)
        {
            throw Errors.Precondition("no hypervisor is installed", InstallQemu(host.Architecture), [.. host.Faults]);
        }

        if (host.Uefi is null && host.Architecture == Architecture.Arm64)
        {
            throw Errors.Precondition("no UEFI firmware for QEMU is installed", InstallQemu(host.Architecture), [.. host.Faults]);
        }

        List<string> warnings = [];
        if (host.KvmFault is { } fault)
        {
            warnings.Add($"no KVM, so the VM runs 10 to 30 times slower ({fault})");
        }

        if (host.Uefi is null)
        {
            warnings.Add($"no UEFI firmware, so the VM boots by BIOS ({InstallQemu(host.Architecture)})");
        }

        return new HypervisorChoice(QemuOn(host), [.. warnings]);
    }

    private static string? CloudHypervisorFault(HostCapabilities host) => host switch
    {
        { CloudHypervisor: null } => "it is not installed",
        { CloudHypervisor.Version: var version } when version < OldestCloudHypervisor => $"version {version} is older than {OldestCloudHypervisor}",
        { KvmFault: { } fault } => $"it needs KVM ({fault})",
        { CloudHypervisorFirmware: null } => $"its firmware {CloudHypervisorCommand.FirmwareName(host.Architecture)} is missing",
        _ => null,
    };
}

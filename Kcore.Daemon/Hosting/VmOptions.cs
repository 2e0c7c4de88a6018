using System.ComponentModel.DataAnnotations;
using Kcore.Contracts;

namespace Kcore.Daemon.Hosting;

/// <summary>Settings for the virtual machines of this node.</summary>
internal sealed class VmOptions
{
    public const string Section = "Vms";

    /// <remarks>
    /// It cannot be a subdirectory of the node's, because only root may enter that, and hypervisors run as another user.
    /// </remarks>
    [Setting(
        "Directory for disks and images",
        Flag = "--vm-data-dir",
        Otherwise = "the node's `dataDir` with `-vm` appended: `/var/lib/kcore-vm`")]
    [RegularExpression("^/.*", ErrorMessage = "vms.dataDir: an absolute path")]
    public string? DataDir { get; set; }

    [Setting("Path of QEMU", Otherwise = "`qemu-system-x86_64` or `qemu-system-aarch64` in `PATH`")]
    [RegularExpression("^/.*", ErrorMessage = "vms.qemu: an absolute path")]
    public string? Qemu { get; set; }

    [Setting(
        "UEFI firmware for QEMU. Set it together with `uefiVariables`",
        Otherwise = "a file of the package `ovmf` or `qemu-efi-aarch64`")]
    [RegularExpression("^/.*", ErrorMessage = "vms.uefiCode: an absolute path")]
    public string? UefiCode { get; set; }

    [Setting("Template of the UEFI variables", Otherwise = "a file of the same package")]
    [RegularExpression("^/.*", ErrorMessage = "vms.uefiVariables: an absolute path")]
    public string? UefiVariables { get; set; }

    [Setting("Path of Cloud Hypervisor", Otherwise = "`cloud-hypervisor` in `PATH`")]
    [RegularExpression("^/.*", ErrorMessage = "vms.cloudHypervisor: an absolute path")]
    public string? CloudHypervisor { get; set; }

    [Setting(
        "UEFI firmware for Cloud Hypervisor",
        Otherwise =
            "`/usr/share/cloud-hypervisor/CLOUDHV.fd` or the same file in `/usr/share/cloudhv-efi-x86-64`, on arm64 "
                + "`CLOUDHV_EFI.fd`")]
    [RegularExpression("^/.*", ErrorMessage = "vms.cloudHypervisorFirmware: an absolute path")]
    public string? CloudHypervisorFirmware { get; set; }

    [Setting(
        "Bandwidth of each backup, clone, migration, live move of a disk and new replica of a VM of this node, "
            + "such as `100M` or `1Gbit`; at least `1M`",
        Otherwise = "no limit")]
    [Rate(ErrorMessage = "vms.copyLimit: a rate of at least 1M, such as 100M or 1Gbit")]
    public string? CopyLimit { get; set; }
}

[AttributeUsage(AttributeTargets.Property)]
internal sealed class RateAttribute : ValidationAttribute
{
    public override bool IsValid(object? value) => value is null || (value is string text && TransferRate.Read(text) >= ByteSize.MiB);
}

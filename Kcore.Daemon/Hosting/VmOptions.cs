using System.ComponentModel.DataAnnotations;
using Kcore.Contracts;

namespace Kcore.Daemon.Hosting;

/// <summary>Settings for the virtual machines of this node.</summary>
internal sealed class VmOptions
{
    public const string Section = "Vms";

    /// <summary>
    /// Directory of disks and images. Null selects <see cref="NodeOptions.DataDir"/> with <c>-vm</c> appended. It cannot be a subdirectory, because
    /// only root may enter the data directory and hypervisors run as another user.
    /// </summary>
    [RegularExpression("^/.*", ErrorMessage = "vms.dataDir: an absolute path")]
    public string? DataDir { get; set; }

    /// <summary>Path of QEMU. If null, the daemon searches PATH.</summary>
    [RegularExpression("^/.*", ErrorMessage = "vms.qemu: an absolute path")]
    public string? Qemu { get; set; }

    /// <summary>
    /// UEFI firmware for QEMU and the template of its variables. Set both or neither. If null, the daemon searches the directories that distributions
    /// use.
    /// </summary>
    [RegularExpression("^/.*", ErrorMessage = "vms.uefiCode: an absolute path")]
    public string? UefiCode { get; set; }

    [RegularExpression("^/.*", ErrorMessage = "vms.uefiVariables: an absolute path")]
    public string? UefiVariables { get; set; }

    /// <summary>Path of Cloud Hypervisor. If null, the daemon searches PATH.</summary>
    [RegularExpression("^/.*", ErrorMessage = "vms.cloudHypervisor: an absolute path")]
    public string? CloudHypervisor { get; set; }

    /// <summary>UEFI firmware for Cloud Hypervisor. Null selects <c>/usr/share/cloud-hypervisor/CLOUDHV.fd</c>.</summary>
    [RegularExpression("^/.*", ErrorMessage = "vms.cloudHypervisorFirmware: an absolute path")]
    public string? CloudHypervisorFirmware { get; set; }

    /// <summary>The rate at which this node reads a VM for a backup, a move or a new copy, unless the command names one. Null is no limit.</summary>
    [Rate(ErrorMessage = "vms.copyLimit: a rate of at least 1M, such as 100M or 1Gbit")]
    public string? CopyLimit { get; set; }
}

[AttributeUsage(AttributeTargets.Property)]
internal sealed class RateAttribute : ValidationAttribute
{
    public override bool IsValid(object? value) => value is null || (value is string text && TransferRate.Read(text) >= ByteSize.MiB);
}

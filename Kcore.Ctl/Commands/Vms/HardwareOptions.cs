using System.CommandLine;
using Kcore.Contracts;

namespace Kcore.Ctl.Commands.Vms;

/// <summary>The options of <c>kctl set vm</c> for the hardware of a stopped VM. The daemon validates the values.</summary>
internal sealed class HardwareOptions
{
    private readonly Option<string?> _forDisk = new("--for-disk") { Description = "change --controller for this disk instead", HelpName = "DISK" };

    private readonly Option<string?> _bootDisk = new("--boot-disk") { Description = "the disk that the firmware tries first", HelpName = "DISK" };

    private readonly Option<string?> _tpm = new("--tpm")
    {
        Description = "none, tis or crb, which keep the state of the TPM; new gives it an empty state, and saves the old one",
        HelpName = "TPM",
    };

    public Option<string?> NicModel { get; } = new("--nic-model")
    {
        Description = "model of the NICs of a stopped VM: virtio, e1000, e1000e, rtl8139, vmxnet3, pcnet or ne2k_pci",
        HelpName = "MODEL",
    };

    public Option[] OfImported => [_forDisk, _bootDisk, _tpm];

    public SetVmRequest Read(ParseResult parsed) => new()
    {
        ForDisk = parsed.GetValue(_forDisk),
        BootDisk = parsed.GetValue(_bootDisk),
        NicModel = parsed.GetValue(NicModel),
        Tpm = parsed.GetValue(_tpm),
    };
}

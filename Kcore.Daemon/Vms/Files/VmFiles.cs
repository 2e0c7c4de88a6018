using System.Collections.Immutable;
using System.Globalization;
using Kcore.Daemon.Vms.Records;

namespace Kcore.Daemon.Vms.Files;

/// <summary>The paths of a VM's files. They contain the name of the VM, which has no slashes and dots.</summary>
/// <param name="Directory">Directory of durable files, such as <c>/var/lib/kcore-vm/vms/web-01</c>.</param>
/// <param name="Sockets">Directory of the hypervisor's sockets, such as <c>/run/kcore-vm/web-01</c>.</param>
internal sealed record VmFiles(string Directory, string Sockets)
{
    public const string IsoExtension = ".iso";
    public const string DiskName = "disk0.raw";

    /// <summary>The name of the VM.</summary>
    public string Name => Path.GetFileName(Directory);

    /// <summary>The storage that has <see cref="Directory"/>, as in <see cref="VmDisk.Storage"/>.</summary>
    public string? Storage { get; init; }

    /// <summary>The directory of <see cref="Storage"/>.</summary>
    public string Root => Path.GetDirectoryName(Path.GetDirectoryName(Directory))!;

    /// <summary>Gets the disks of the VM that a user keeps. It is in the same storage, so that nothing is copied.</summary>
    public string Kept => VmDirectories.KeptIn(Root);

    public string Disk => Path.Combine(Directory, DiskName);

    /// <summary>Names the VM that the disk belongs to (<see cref="DiskLabel"/>).</summary>
    public string Label => Path.Combine(Directory, "disk0.json");

    public string Seed => Path.Combine(Directory, "seed.iso");

    public string FirmwareVariables => Path.Combine(Directory, "uefi-vars.fd");

    public string ConsoleLog => Path.Combine(Directory, "console.log");

    /// <summary>The secrets of the VM's TPM.</summary>
    public string Tpm => Path.Combine(Directory, "tpm.state");

    public FirmwareFiles Firmware => new(FirmwareVariables, Tpm);

    /// <summary>An ISO file that the VM finds in one of its CD drives.</summary>
    /// <param name="sha256">The digest of the file, as 64 hexadecimal digits.</param>
    public string Iso(string sha256) => Path.Combine(Directory, sha256 + IsoExtension);

    /// <summary>Files that move with the VM, besides the disk and the UEFI variables. Their order is part of the format (<see cref="Disks.DiskStream"/>).</summary>
    public ImmutableArray<string> Others => [Seed, ConsoleLog, ConsoleLog + ".1", Tpm];

    /// <summary>Output of the hypervisor on hosts without systemd, whose journal would store it.</summary>
    public string HypervisorLog => Path.Combine(Directory, "hypervisor.log");

    /// <summary>The command line of the hypervisor and its requirements (<see cref="Running.VmStart"/>).</summary>
    public string Start => Path.Combine(Directory, "start.json");

    /// <summary>Exists if the guest has powered itself off since the last start (<see cref="Running.VmEnds"/>).</summary>
    public string PoweredOff => Path.Combine(Directory, "powered-off");

    /// <summary>Socket on which the disk of a running guest can be read (<see cref="Monitors.DiskExports"/>).</summary>
    public string Reading => Path.Combine(Directory, "reading");

    /// <summary>Socket on which a disk that no hypervisor uses can be read.</summary>
    public string ReadingFile => Reading + "-file";

    /// <summary>Socket on which the hypervisor reads a disk with a <see cref="VmDisk.BackupFile"/>.</summary>
    public string BackupOf(VmDisk disk) => string.Create(CultureInfo.InvariantCulture, $"{Reading}-{disk.Port}");

    /// <summary>What the guest has overwritten since the disk began to be read. The names of data disks are behind that of this file.</summary>
    public string Overwritten => Path.Combine(Directory, "overwritten.tmp");

    /// <summary>The checksums of the last comparison of a disk with its replica (<see cref="HighAvailability.StoredSums"/>).</summary>
    public string SumsOf(VmDisk disk) => Path.Combine(Directory, $"compared-{disk.Name}.sums");

    public string Control => Path.Combine(Sockets, VmSockets.Control);

    /// <summary>The control socket for pressing the power button while the daemon uses <see cref="Control"/>.</summary>
    public string PowerOf(HypervisorKind hypervisor) => Path.Combine(Sockets, VmSockets.PowerOf(hypervisor));

    public string Console => Path.Combine(Sockets, VmSockets.Console);

    /// <summary>Socket of the screen. Only VMs with a <see cref="VmRecord.Os"/> have one.</summary>
    public string Screen => Path.Combine(Sockets, VmSockets.Screen);

    /// <summary>Socket of the guest's agent (<see cref="Monitors.GuestAgent"/>).</summary>
    public string Agent => Path.Combine(Sockets, VmSockets.Agent);

    /// <summary>Socket on which QEMU writes the copy of a disk. With the name of the disk, the path could be too long for a socket.</summary>
    public string MirrorOf(VmDisk disk) => Path.Combine(Sockets, disk.IsBoot ? "mirror" : string.Create(CultureInfo.InvariantCulture, $"mirror-{disk.Port}"));

    /// <summary>As <see cref="MirrorOf"/>, for a move to the node of the replica.</summary>
    public string MovingOf(VmDisk disk) => SocketOf(disk.IsBoot ? "disk" : disk.Port.ToString(CultureInfo.InvariantCulture));

    /// <summary>A socket for the disk or the memory of a guest that moves while it runs (<see cref="Replication.PeerConnection"/>).</summary>
    public string SocketOf(string connection) => Path.Combine(Sockets, "moving-" + connection);
}

using System.Collections.Immutable;
using System.Globalization;
using Kcore.Daemon.Hosting;
using Kcore.Daemon.Vms.Records;

namespace Kcore.Daemon.Vms.Files;

/// <summary>The paths of a VM's files. They contain the name of the VM, which has no slashes and dots.</summary>
/// <param name="Directory">Directory of durable files, such as <c>/var/lib/kcore-vm/vms/web-01</c>.</param>
/// <param name="Sockets">Directory of the hypervisor's sockets, such as <c>/run/kcore-vm/web-01</c>.</param>
internal sealed record VmFiles(string Directory, string Sockets)
{
    public const string IsoExtension = ".iso";

    /// <summary>The name of the VM.</summary>
    public string Name => Path.GetFileName(Directory);

    public string Disk => Path.Combine(Directory, "disk0.raw");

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

    /// <summary>A socket for the disk or the memory of a guest that moves while it runs (<see cref="Copies.PeerConnection"/>).</summary>
    public string SocketOf(string connection) => Path.Combine(Sockets, "moving-" + connection);
}

/// <summary>The parent directories of all VMs' directories.</summary>
/// <param name="Data">Durable data, by default <c>/var/lib/kcore-vm</c>.</param>
/// <param name="Runtime">Sockets, which disappear at a reboot. By default <c>/run/kcore-vm</c>.</param>
internal sealed record VmDirectories(string Data, string Runtime)
{
    public static VmDirectories Usual { get; } = new("/var/lib/kcore-vm", "/run/kcore-vm");

    /// <summary>
    /// Returns the configured directories. By default they are beside those of the daemon, because hypervisors have no access to the daemon's directories.
    /// </summary>
    public static VmDirectories For(DaemonOptions options) => new(
        options.VmData,
        Path.GetDirectoryName(Path.GetFullPath(options.Node.Socket)) + "-vm")
    {
        Storages = options.Storages,
    };

    /// <summary>Further directories for disks, by the names that users write.</summary>
    public ImmutableSortedDictionary<string, string> Storages { get; init; } = ImmutableSortedDictionary<string, string>.Empty;

    /// <summary>Tells which of these directories other nodes use too.</summary>
    public ISharedRoots Sharing { get; init; } = NoSharedRoots.Instance;

    /// <summary>Directory of the image cache.</summary>
    public string Images => Path.Combine(Data, "images");

    /// <summary>Directory of disks that users kept when they deleted a VM.</summary>
    public string Kept => KeptIn(Data);

    /// <summary>Directory with one directory for each VM.</summary>
    public string OfVms => Path.Combine(Data, "vms");

    /// <summary>Exists while units must not start VMs (<see cref="Protection.StartGate"/>). Names of VMs have no dots.</summary>
    public string StartsWait => Path.Combine(Runtime, "starts.wait");

    /// <summary>Exists from the stop of a VM to the start that was requested with it (<see cref="Running.DueStart"/>).</summary>
    public string StartDue(string vm) => Path.Combine(Runtime, vm + ".start-due");

    /// <summary>
    /// Lists the devices that a VM has taken from the host. A hypervisor can change the directories of its VM, and its unit hides the rest of
    /// <see cref="Runtime"/> also from the commands that run as root.
    /// </summary>
    public string TakenDevices(string vm) => Path.Combine(Runtime + "-devices", vm + ".devices");

    public VmFiles Of(string vm) => new(Path.Combine(OfVms, vm), Path.Combine(Runtime, vm));

    /// <param name="root"><see cref="Data"/>, or the directory of a storage.</param>
    public static string KeptIn(string root) => Path.Combine(root, "kept");

    /// <summary>Returns the directory for the disks of a VM in a storage.</summary>
    /// <param name="storage">The directory of the storage.</param>
    public static string InStorage(string storage, string vm) => Path.Combine(storage, "vms", vm);
}

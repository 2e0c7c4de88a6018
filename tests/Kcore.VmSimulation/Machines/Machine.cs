using System.Collections.Immutable;
using Kcore.Daemon.Hosting;
using Kcore.Daemon.Vms.Files;
using Kcore.VmSimulation.Qemu;
using Kcore.VmSimulation.Runtime;

namespace Kcore.VmSimulation.Machines;

/// <summary>A host with its file systems and processes.</summary>
internal sealed class Machine
{
    public const string Storage = "fast";

    /// <summary>A storage that only the stopped VM of <see cref="Workload.Fault.DeadArchive"/> uses.</summary>
    public const string ArchiveStorage = "archive";

    /// <summary>The directory that the host shows while <see cref="Data"/> is not mounted.</summary>
    private readonly Volume _mountPoint;

    public Machine(Scheduler scheduler, string name, IGuestObserver? observer)
    {
        (Scheduler, Name, Observer) = (scheduler, name, observer);
        (Data, _mountPoint) = (new Volume(scheduler, Directories.Data), new Volume(scheduler, Directories.Data));
        Volumes = [Data, new Volume(scheduler, Directories.Storages[Storage]), _mountPoint];
        Archive = new Volume(scheduler, Directories.Storages[ArchiveStorage]);
        SystemDrive = new Volume(scheduler, new NodeOptions().DataDir);
        Systemd = scheduler.OneIn(4) ? null : new SimulatedSystemd(this);
        SharesBlocks = scheduler.OneIn(2);
        ClockRate = scheduler.IsSteady ? 1 : 0.99 + (0.02 * scheduler.Random.NextDouble());
    }

    public static VmDirectories Directories { get; } = new("/data", "/run/vm")
    {
        Storages = ImmutableSortedDictionary<string, string>.Empty.Add(Storage, "/fast").Add(ArchiveStorage, "/archive"),
    };

    public Scheduler Scheduler { get; }

    public string Name { get; }

    /// <summary>Null if the guests write nothing.</summary>
    public IGuestObserver? Observer { get; }

    public Version QemuVersion { get; init; } = new(7, 2, 0);

    public double ClockRate { get; }

    public bool LacksMemory { get; set; }

    public bool SharesBlocks { get; }

    public Volume Data { get; }

    /// <summary>The file systems that running guests and replicas can use, mounted or not. Only their faults excuse a guest.</summary>
    public Volume[] Volumes { get; }

    public Volume Archive { get; }

    /// <summary>Stands for the drive of the database and the Raft log, which are no simulated files.</summary>
    public Volume SystemDrive { get; }

    public bool IsDataMounted => Mounts[0] == Data;

    /// <summary>The first one whose root begins a path has the path.</summary>
    public List<Volume> Mounts { get; private set; } = [];

    /// <summary>Null if hypervisors are children of the daemon.</summary>
    public SimulatedSystemd? Systemd { get; }

    public bool IsOn { get; private set; }

    public TimeSpan BootedAt { get; private set; }

    public int LastPid { get; set; }

    public List<SimulatedProcess> Processes { get; } = [];

    public List<SimulatedQemu> Hypervisors { get; } = [];

    public Dictionary<Inode, SimulatedListener> Listeners { get; } = [];

    public string[] Devices { get; set; } = [];

    /// <summary>Called when a guard or the watchdog of systemd kills a hypervisor.</summary>
    public Action? GuardKills { get; set; }

    /// <summary>Called when a guest gets the error of a bad sector.</summary>
    public Action<SimulatedQemu>? ReadFails { get; set; }

    public void Note(string what) => Scheduler.Note($"{Name} {what}");

    public Volume VolumeOf(string path) => Mounts.Find(v => path.StartsWith(v.Root, StringComparison.Ordinal)) ?? Mounts[^1];

    /// <summary>An unused mount point belongs to the root file system.</summary>
    public ulong FileSystemOf(string path) => (ulong)Mounts.IndexOf(VolumeOf(path) == _mountPoint ? Mounts[^1] : VolumeOf(path));

    /// <summary>Returns the own files of a VM, in the storage that has their label.</summary>
    public VmFiles FilesOf(string vm) => Directories.In(Find(Directories.In(Storage, vm).Label) is null ? null : Storage, vm);

    public Inode? Find(string path) => VolumeOf(path).Names.TryGetValue(path, out Inode? file) ? file : null;

    public void Boot(bool mountsData = true)
    {
        (IsOn, BootedAt, Devices) = (true, Scheduler.Now, []);
        Mounts = [mountsData ? Data : _mountPoint, Volumes[1], Archive, SystemDrive, new Volume(Scheduler, "/")];
        var init = new SimulatedProcess(this, "init");
        init.Files.CreateDirectory("/proc");
        init.Files.WriteDurably("/proc/cpuinfo", "vendor_id : Simulated\nflags : sse\n"u8);
        Systemd?.Boot(init);
    }

    /// <summary>Mounts <see cref="Data"/> after the boot, unless this would hide disks that were stored below the mount point.</summary>
    public bool TryMountData()
    {
        if (_mountPoint.Names.Keys.Any(path => path.Contains(".raw", StringComparison.Ordinal)))
        {
            return false;
        }

        Note("mounts its file system");
        Mounts[0] = Data;
        return true;
    }

    /// <param name="isOrderly">Whether the file systems are flushed.</param>
    public void PowerOff(bool isOrderly)
    {
        IsOn = false;
        Array.ForEach([.. Processes], process => process.Exit());
        Array.ForEach(Volumes, isOrderly ? volume => volume.FlushAll() : volume => volume.CutPower());
    }
}

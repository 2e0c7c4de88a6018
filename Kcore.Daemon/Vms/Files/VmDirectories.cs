using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Hosting;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Vms.Records;

namespace Kcore.Daemon.Vms.Files;

/// <summary>The parent directories of all VMs' directories.</summary>
/// <param name="Data">Durable data, by default <c>/var/lib/kcore-vm</c>.</param>
/// <param name="Runtime">Sockets, which disappear at a reboot. By default <c>/run/kcore-vm</c>.</param>
internal sealed record VmDirectories(string Data, string Runtime)
{
    public static VmDirectories Usual { get; } = new("/var/lib/kcore-vm", "/run/kcore-vm");

    /// <summary>
    /// Returns the configured directories. By default they are beside those of the daemon, because hypervisors have no access to
    /// the daemon's directories.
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

    /// <summary>Exists while units must not start VMs (<see cref="HighAvailability.StartGate"/>). Names of VMs have no dots.</summary>
    public string StartsWait => Path.Combine(Runtime, "starts.wait");

    /// <summary>Exists from the stop of a VM to the start that was requested with it (<see cref="Running.DueStart"/>).</summary>
    public string StartDue(string vm) => Path.Combine(Runtime, vm + ".start-due");

    /// <summary>
    /// Lists the devices that a VM has taken from the host. A hypervisor can change the directories of its VM, and its unit hides the
    /// rest of <see cref="Runtime"/> also from the commands that run as root.
    /// </summary>
    public string TakenDevices(string vm) => Path.Combine(Runtime + "-devices", vm + ".devices");

    /// <summary>Returns null for the usual directory, and then the names of all storages.</summary>
    public IEnumerable<string?> AllStorages => Storages.Keys.Prepend<string?>(null);

    public VmFiles Of(VmRecord vm) => In(vm.Storage, vm.Name);

    /// <summary>Searches the storages for the files of a VM that has no record. The default is the usual directory.</summary>
    public VmFiles Of(string vm) => Found(vm).FirstOrDefault() ?? In(storage: null, vm);

    /// <summary>Returns the directories of this name that have a boot disk, a snapshot or their label. Skips shared storages.</summary>
    public IEnumerable<VmFiles> Found(string vm) =>
        from storage in AllStorages
        let files = In(storage, vm)
        where Host.Files.Exists(files.Label) || (storage is null ? OwnFiles.HasData(files) : Host.Files.Exists(files.Disk))
        where storage is null || !Sharing.IsForeign(vm, storage)
        select files;

    /// <param name="storage">If the configuration has lost it, the result names files that do not exist.</param>
    public VmFiles In(string? storage, string vm)
    {
        string root = storage is null ? Data : Storages.GetValueOrDefault(storage, $"/nonexistent/{storage}");
        return new VmFiles(InStorage(root, vm), Path.Combine(Runtime, vm)) { Storage = storage };
    }

    /// <summary>Returns a storage as in <see cref="VmDisk.Storage"/>. It may not exist.</summary>
    /// <param name="text">As a user has typed it.</param>
    /// <param name="otherwise">The result if the user has named none.</param>
    public string? StorageNamed(string? text, string? otherwise = null)
    {
        if (string.IsNullOrWhiteSpace(text))
        {
            return otherwise;
        }

        string name = text.Trim().ToLowerInvariant();
        return name == StorageUsage.Default && !Storages.ContainsKey(name) ? null : name;
    }

    /// <summary>Whether Kcore has put a file among the disks that users kept.</summary>
    public bool IsKept(string? file) => Storages.Values.Append(Data).Any(root => Path.GetDirectoryName(file) == KeptIn(root));

    /// <param name="root"><see cref="Data"/>, or the directory of a storage.</param>
    public static string KeptIn(string root) => Path.Combine(root, "kept");

    /// <summary>Returns the directory for the disks of a VM in a storage.</summary>
    /// <param name="storage">The directory of the storage.</param>
    public static string InStorage(string storage, string vm) => Path.Combine(storage, "vms", vm);
}

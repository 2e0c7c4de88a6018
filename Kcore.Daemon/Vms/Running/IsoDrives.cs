using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Validation;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Drivers;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Images;
using Kcore.Daemon.Vms.Monitors;
using Kcore.Daemon.Vms.Records;

namespace Kcore.Daemon.Vms.Running;

/// <summary>
/// Puts ISO files into the CD drives of VMs. The directory of a VM has the files under the names of their digests, so a VM still starts after its image was deleted from the
/// cache.
/// </summary>
internal sealed class IsoDrives(VmDirectories directories, ImageStore images)
{
    /// <summary>Pulls ISO files into the image cache, and adds them to the directory of the VM.</summary>
    /// <returns>The same files with their digests.</returns>
    /// <exception cref="RefusedException">A file cannot be pulled, or is no ISO file.</exception>
    public async Task<ImmutableArray<VmImage>> FetchAsync(
        VmRecord vm, ImmutableArray<VmImage> isos, Action<TransferProgress>? progress, CancellationToken token)
    {
        var fetched = ImmutableArray.CreateBuilder<VmImage>();
        foreach (VmImage iso in isos)
        {
            CachedImage image = await images.EnsureAsync(ImageRequest.Of(iso), progress, token);
            if (!image.IsIso())
            {
                throw NoIso(iso, vm.Name);
            }

            await AddAsync(directories.Of(vm), image, token);
            fetched.Add(iso with { Sha256 = image.Sha256, Source = image.Source });
        }

        return fetched.ToImmutable();
    }

    /// <summary>The refusal of another file in a drive.</summary>
    public static RefusedException NoIso(VmImage file, string vm) => Errors.Invalid(
        $"{file.Asked} is no ISO file, so it does not fit into the CD drive of VM '{vm}'",
        Remedy.Declare("kctl create vm --help"), "--image starts a VM from the image of a disk");

    /// <summary>The refusal of an ISO file as the image of a disk. People who give one want to install from it.</summary>
    public static RefusedException NoDisk(VmImage iso, CreateVmRequest asked) => Errors.Invalid(
        $"image {iso.Asked} is an ISO file, from which a system is installed on a disk",
        KctlCommand.Of(asked with { Disks = null, Isos = asked.Disks, Hypervisor = null, TargetNode = null }),
        "--disk sets the size of this disk");

    /// <summary>
    /// Finds a requested file among those that a VM has already. They need not be read again: the original may be deleted, or this user may be unable to read it.
    /// </summary>
    public VmImage? Find(VmRecord vm, VmImage asked) => vm.Isos.FirstOrDefault(iso =>
        asked.Names(iso) && iso.Sha256 is { } sha256 && Host.Files.Exists(directories.Of(vm).Iso(sha256)));

    /// <summary>Returns the paths for the next start. Null if a file is missing, so that the VM starts with an empty drive.</summary>
    public static ImmutableArray<string?> PathsIn(VmFiles files, VmRecord vm) =>
        [.. vm.Isos.Select(iso => iso.Sha256 is { } sha256 && files.Iso(sha256) is var path && Host.Files.Exists(path) ? path : null)];

    /// <inheritdoc cref="PathsIn"/>
    public ImmutableArray<string?> PathsOf(VmRecord vm) => PathsIn(directories.Of(vm), vm);

    /// <summary>Returns how the VM can boot from its CD drives.</summary>
    public BootWays BootWaysOf(VmRecord vm) => PathsOf(vm).OfType<string>().Aggregate(BootWays.Unknown, (ways, path) => ways | (IsoFile.Read(path) ?? BootWays.Unknown));

    /// <summary>Changes the content of the drives of a running VM.</summary>
    /// <param name="before">The files that are in the drives now.</param>
    /// <exception cref="IOException">The hypervisor refuses. The VM finds the files at its next start.</exception>
    public async Task InsertAsync(VmRecord vm, ImmutableArray<VmImage> before, QmpMonitor monitor, CancellationToken token)
    {
        ImmutableArray<string?> paths = PathsOf(vm);
        for (int drive = 0; drive < GuestHardware.Drives; drive++)
        {
            if (before.ElementAtOrDefault(drive)?.Sha256 != vm.Isos.ElementAtOrDefault(drive)?.Sha256)
            {
                await GuestDevices.InsertAsync(monitor, drive, paths.ElementAtOrDefault(drive), token);
            }
        }
    }

    /// <summary>Deletes the files that were in the drives of a VM and are in none of them now.</summary>
    public void DeleteUnused(VmRecord vm, ImmutableArray<VmImage> before)
    {
        foreach (string sha256 in before.Select(iso => iso.Sha256).OfType<string>().Except(vm.Isos.Select(iso => iso.Sha256).OfType<string>(), StringComparer.Ordinal))
        {
            OwnFiles.Delete(directories.Of(vm).Iso(sha256));
        }
    }

    private static async Task AddAsync(VmFiles files, CachedImage image, CancellationToken token)
    {
        string path = files.Iso(image.Sha256);
        if (Host.Files.Exists(path))
        {
            return;
        }

        // A second name for the file needs no space. It belongs to root, so the hypervisor cannot change the image that other VMs use.
        VmDisks.MakeDirectory(files);
        if (!Host.Files.TryLink(image.Path, path))
        {
            // The cache is on another file system.
            string unfinished = path + ".part";
            OwnFiles.Delete(unfinished);
            await ImageStore.CreateDiskAsync(image, unfinished, image.SizeBytes, progress: null, token);
            HypervisorUser.Find()?.Share(unfinished);
            Host.Files.Move(unfinished, path, overwrite: true);
        }

        Host.Files.FlushDirectory(files.Directory);
    }
}

using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Events;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Images;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Requests;
using Kcore.Daemon.Vms.Running;

namespace Kcore.Daemon.Vms.Commands;

/// <summary>Finds in advance what only the steps of a creation or a change would refuse. A dry run performs no such steps, and must give the same answer.</summary>
internal sealed class VmPrechecks(
    VmTable table, VmDirectories directories, VmDisks disks, ImageStore images, VmAdmission admission, AddressPrecheck addresses)
{
    private readonly DiskStore _store = new(directories);

    /// <summary>Checks a new VM. A real run needs this only if an earlier VM has left a disk, which a mistyped image must not set aside.</summary>
    /// <remarks>It also needs it for an operator, because the steps of a creation do not know the user.</remarks>
    /// <exception cref="RefusedException">The VM cannot be created.</exception>
    public async Task CheckNewAsync(CreateVmRequest body, VmRequest request, ApplyOptions options, CancellationToken token)
    {
        if (!options.IsDryRun && !OwnFiles.HasData(directories.Of(request.Name)) && EventActors.Current is not { IsLimited: true })
        {
            return;
        }

        await CheckIsosAsync(request.Name, request.Isos, options.Pulls, token);
        if (!options.IsDiskPlanned && !request.Image.IsNone && !disks.Continues(request.Name, request.Image, request.DiskBytes)
            && await IsIsoAsync(request.Image, request.DiskBytes, options.Pulls, token) is true)
        {
            throw IsoDrives.NoDisk(request.Image, body);
        }

        // A restore and a clone take other addresses if these are in use.
        foreach (VmNic nic in options.IsDryRun && (!options.IsDiskPlanned || options.AreAddressesPlanned) ? request.Nics : [])
        {
            await addresses.CheckAsync(nic.NameIn(request.Name), nic, token);
        }
    }

    /// <summary>Checks the changes that a manifest makes to a VM of this node.</summary>
    /// <param name="nics">The NICs of the manifest, as far as their networks exist already.</param>
    /// <exception cref="RefusedException">A change is impossible.</exception>
    public async Task CheckChangeAsync(VmRecord vm, VmRequest request, IEnumerable<VmNic> nics, CancellationToken token)
    {
        VmBuilder.CheckGrowth(vm, VmDisk.SizeFor(request.DiskBytes, vm.DiskBytes));
        foreach (VmDisk disk in request.Disks)
        {
            if (vm.Disks.FirstOrDefault(d => d.Name == disk.Name) is { } present)
            {
                SparseFile.CheckGrowth(present.Bytes, VmDisk.SizeFor(disk.Bytes, present.Bytes).Value);
            }
            else
            {
                VmDisk.CheckPossible(vm);
                _store.CheckStorageFor(vm, directories.StorageNamed(disk.Storage, vm.Storage), table.Current.Current);
            }
        }

        foreach (VmNic nic in nics.ExceptBy(vm.Nics.Select(n => n.Key), n => n.Key))
        {
            await admission.AwaitElectionAsync(token);
            admission.CheckNic(vm, nic);
            await addresses.CheckAsync(nic.NameIn(vm.Name), nic, token);
        }

        await CheckIsosAsync(
            vm.Name, request.Isos.Where(iso => !vm.Isos.Any(iso.Names)), pulls: false, token);
    }

    /// <summary>Replaces a SHA-512 that the record of a VM lacks by the SHA-256 of the same file, if this node knows it.</summary>
    public async Task<VmRequest> WithStoredDigestAsync(VmRequest request, CancellationToken token) =>
        request.Image.Sha512 is not null && table.Current.Current.Find(request.Name) is { Image.Sha512: null }
        && await images.Sha256OfAsync(ImageRequest.Of(request.Image), token) is { } sha256
            ? request with { Image = request.Image with { Sha256 = sha256, Sha512 = null } }
            : request;

    private Task<bool?> IsIsoAsync(VmImage image, long? diskBytes, bool pulls, CancellationToken token) => pulls
        ? images.PullAndCheckAsync(ImageRequest.Of(image), diskBytes, token)
        : images.CheckAsync(ImageRequest.Of(image), diskBytes, token);

    private async Task CheckIsosAsync(string vm, IEnumerable<VmImage> isos, bool pulls, CancellationToken token)
    {
        foreach (VmImage iso in isos)
        {
            if (await IsIsoAsync(iso, diskBytes: null, pulls, token) is false)
            {
                throw IsoDrives.NoIso(iso, vm);
            }
        }
    }
}

using Kcore.Client;
using Kcore.Contracts;
using Kcore.Transfers.Disks;
using Kcore.Transfers.Formats;

namespace Kcore.Transfers.Imports;

/// <summary>A VM whose description names files: a domain of libvirt, a configuration of Proxmox, or an appliance.</summary>
internal sealed class FileSource : IImportSource
{
    private readonly TransferContext _context;
    private readonly SourceDisks _disks;
    private readonly SourceFiles _files;
    private readonly FirmwareState _firmware;

    /// <summary>Null for an empty disk.</summary>
    private readonly LocalDisk?[] _contents;

    /// <param name="unpacked">Null for a preview, in which a compressed disk counts as empty.</param>
    /// <exception cref="ProblemException">A file is missing, in use or damaged.</exception>
    public FileSource(TransferContext context, ForeignVm vm, SourceFiles files, SourceDisks disks, UnpackedFiles? unpacked)
    {
        (_context, Vm, _files, _disks) = (context, vm, files, disks);
        _contents = [.. vm.Disks.Select(disk => disk.File is { Location: null, Bytes: not null } ? null : OpenDisk(disk.File, unpacked))];
        Sizes = [.. vm.Disks.Zip(_contents, (disk, content) => content?.Nbd.Size ?? disk.File.Bytes ?? 0)];
        _firmware = FirmwareState.FromVolumes(
            vm.Variables is { } variables ? ReadVolume(variables, Find(variables)) : [], vm.TpmState is { } tpm ? ReadTpm(tpm) : []);

        // If libvirt chooses the firmware at each start, only the variables tell which one it was.
        vm.Hardware = vm.Hardware with { UefiLayout = _firmware.Layout };
        vm.Firmware = _firmware.HasPlatformKey ? ForeignVm.SecureBoot : vm.Firmware;
    }

    public ForeignVm Vm { get; }

    public IReadOnlyList<long> Sizes { get; }

    public IEnumerable<long> DataBytes() => _contents.Select(content => content is null ? 0 : new ServedContent(content.Nbd).DataBytes());

    public int? Inspect()
    {
        _files.Verify(_context.Token);
        return FirmwareState.TpmVersionIn(_firmware.Tpm);
    }

    public FirmwareState CopyTo(DiskUpload upload, SendingPace? pace, Action<int> checkTpm)
    {
        foreach ((int index, LocalDisk? content) in _contents.Index())
        {
            IEnumerable<(long At, ReadOnlyMemory<byte> Data)> pieces = content is null ? [] : PiecesOf(Vm.Disks[index].File, content);
            IEnumerable<long> blocks = content?.Nbd.DataBlocks(0, Sizes[index]) ?? [];
            upload.Write(
                ImportPlan.DiskName(index),
                Sizes[index],
                empty => DiskPieces.WriteTo(empty, pieces.Watched(_context, Vm.Disks[index].File.Key, blocks, Sizes[index], pace)));
        }

        return _firmware;
    }

    /// <summary>Reports errors of the source as damage. They would otherwise look like errors of the node.</summary>
    private static IEnumerable<(long At, ReadOnlyMemory<byte> Data)> PiecesOf(ForeignFile file, LocalDisk disk)
    {
        using IEnumerator<(long At, ReadOnlyMemory<byte> Data)> pieces = disk.ReadBlocks(disk.Nbd.DataBlocks(0, disk.Nbd.Size)).GetEnumerator();
        while (Advance())
        {
            yield return pieces.Current;
        }

        bool Advance()
        {
            try
            {
                return pieces.MoveNext();
            }
            catch (Exception e) when (e is InvalidDataException or IOException)
            {
                throw ProblemException.Invalid($"{file.Key} is damaged or incomplete: {e.Message}");
            }
        }
    }

    private FilePart Find(ForeignFile file)
    {
        FilePart found = _files.Find(file);
        Vm.Paths[file.Key] = found.Length is null ? found.Path : found.Name;
        return found;
    }

    private LocalDisk? OpenDisk(ForeignFile file, UnpackedFiles? unpacked)
    {
        FilePart found = Find(file);
        return !file.IsCompressed ? Open(file, found) : unpacked is null ? null : Open(file, unpacked.Unpack(found));
    }

    private LocalDisk Open(ForeignFile file, FilePart found)
    {
        // The user may have converted a file that --file names.
        string detected = DiskHead.Of(found.Head(DiskHead.Bytes)).Format;
        LocalDisk disk = _disks.Open(found, _files.IsChosen(file) && detected != file.Format ? null : file.Format);
        return detected == DiskHead.Raw && disk.Nbd.Size < file.Bytes
            ? throw ProblemException.Invalid($"{found.Name} is damaged or incomplete: it has {disk.Nbd.Size} of {file.Bytes} bytes")
            : disk;
    }

    private byte[] ReadVolume(ForeignFile file, FilePart found)
    {
        LocalDisk disk = Open(file, found);
        byte[] volume = FirmwareState.NewVolume(file.Key, disk.Nbd.Size);
        foreach ((long at, ReadOnlyMemory<byte> data) in PiecesOf(file, disk))
        {
            data.CopyTo(volume.AsMemory((int)at));
        }

        return volume;
    }

    private byte[] ReadTpm(ForeignFile file)
    {
        FilePart found = Find(file);
        var nearby = new EnumerationOptions { RecurseSubdirectories = true, MaxRecursionDepth = 1 };
        string path = !Directory.Exists(found.Path) ? found.Path
            : Directory.GetFiles(found.Path, "tpm*.permall", nearby) is [var only] ? only
            : throw ProblemException.Invalid(
                $"{found.Path} does not have the state of one TPM, or only root may read it", Remedy.Run("kctl help import vm"));
        return Path.GetExtension(path) == ".permall" ? FirmwareState.TpmVolumeOf(new FilePart(path, path).Head(NbdClient.PieceMax)) : ReadVolume(file, found);
    }
}

using System.Collections.Immutable;
using System.Text;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Transfers.Disks;
using Kcore.Transfers.Formats;

namespace Kcore.Transfers.Imports;

/// <summary>A backup of Proxmox VE. It is a stream that mixes its disks, so the node receives all of them at the same time.</summary>
internal sealed class VmaSource : IImportSource
{
    private const string Configuration = "qemu-server.conf";

    private readonly TransferContext _context;
    private readonly VmaReader _archive;
    private readonly FileStream? _file;

    /// <param name="file">The file that the archive reads. Null for a pipe.</param>
    public VmaSource(TransferContext context, VmaReader archive, ImportChoices choices, FileStream? file)
    {
        (_context, _archive, _file) = (context, archive, file);
        Vm = archive.Files.TryGetValue(Configuration, out ReadOnlyMemory<byte> text)
            ? ForeignVm.Read(Encoding.UTF8.GetString(text.Span).TrimEnd('\0'))
            : throw ProblemException.Invalid($"the backup has no {Configuration}");
        if (choices.Files.Values.Any(path => path != ImportChoices.None))
        {
            throw ProblemException.Invalid(
                "a backup contains its disks, so --file can only leave one out", Remedy.Run("kctl help import vm"));
        }

        Vm.Lost.AddRange(
            archive.Files.Keys.Where(name => name != Configuration).Select(name => name == "qemu-server.fw" ? "the rules of the firewall" : name));
        Vm.Lost.AddRange(archive.Devices.Except(Vm.Files.Select(DeviceOf)).Select(unused => $"{unused!.Name} in the backup"));
        choices.ApplyTo(Vm, isInBackup: named => DeviceOf(named) is not null);
        if (Vm.Disks is [var boot, ..] && DeviceOf(boot.File) is null)
        {
            throw ProblemException.Invalid($"the backup lacks {boot.File.Key}, from which the VM boots", null, "Proxmox leaves out disks with backup=0");
        }

        foreach (ForeignFile missing in Vm.Files.Where(f => DeviceOf(f) is null).ToArray())
        {
            Vm.LeaveOut(missing, "it is not in the backup");
        }

        Sizes = [.. Vm.Disks.Select(disk => DeviceOf(disk.File)!.Bytes)];
    }

    public ForeignVm Vm { get; }

    public IReadOnlyList<long> Sizes { get; }

    public IEnumerable<long>? DataBytes() => null;

    /// <summary>Reads the file up to the state of the TPM.</summary>
    public int? Inspect()
    {
        if (_file is null || Vm.TpmState is null || Vm.Hardware.TpmVersion == "1.2")
        {
            return null;
        }

        using FileStream file = File.OpenRead(_file.Name);
        using ImportInput input = new ImportInput(file).Unpacked();
        var again = new VmaReader(input);
        foreach ((VmaDevice device, _, ReadOnlyMemory<byte> data) in again.Pieces())
        {
            _context.Token.ThrowIfCancellationRequested();
            _context.Report.Activity($"looking for the state of the TPM: {ByteSize.Text(again.BytesDone)}");
            if (TpmVersionIn(device, data.Span) is { } version)
            {
                return version;
            }
        }

        return null;
    }

    public FirmwareState CopyTo(DiskUpload upload, SendingPace? pace, Action<int> checkTpm)
    {
        Dictionary<VmaDevice, byte[]> volumes = [];
        byte[] VolumeOf(ForeignFile? file) =>
            file is not null && DeviceOf(file) is { } device ? volumes[device] = FirmwareState.NewVolume(file.Key, device.Bytes) : [];

        void OpenRest(ImmutableDictionary<VmaDevice, NbdClient> open)
        {
            if (Vm.Disks.ElementAtOrDefault(open.Count) is { } disk)
            {
                upload.Write(ImportPlan.DiskName(open.Count), Sizes[open.Count], empty => OpenRest(open.Add(DeviceOf(disk.File)!, empty)));
                return;
            }

            Distribute(open, volumes, pace, checkTpm);
        }

        (byte[] variables, byte[] tpm) = (VolumeOf(Vm.Variables), VolumeOf(Vm.TpmState));
        OpenRest(ImmutableDictionary<VmaDevice, NbdClient>.Empty);
        return FirmwareState.FromVolumes(variables, tpm);
    }

    private VmaDevice? DeviceOf(ForeignFile file) =>
        _archive.Devices.FirstOrDefault(d => d.Name == $"drive-{file.Key}" || d.Name == $"drive-{file.Key}-backup");

    private int? TpmVersionIn(VmaDevice device, ReadOnlySpan<byte> piece) =>
        Vm.TpmState is { } tpm && device == DeviceOf(tpm) ? FirmwareState.TpmVersionIn(piece) : null;

    private void Distribute(ImmutableDictionary<VmaDevice, NbdClient> disks, Dictionary<VmaDevice, byte[]> volumes, SendingPace? pace, Action<int> checkTpm)
    {
        // The archive does not say how much data its disks have, so only the position in its file predicts the remaining time.
        long? total = _file?.Length;
        long copied = 0;
        foreach ((VmaDevice device, long at, ReadOnlyMemory<byte> data) in _archive.Pieces())
        {
            _context.Token.ThrowIfCancellationRequested();
            if (disks.TryGetValue(device, out NbdClient? disk))
            {
                disk.WriteAhead(at, data.Span);
            }
            else if (volumes.TryGetValue(device, out byte[]? volume))
            {
                data.CopyTo(volume.AsMemory((int)at));
                if (_file is null && TpmVersionIn(device, data.Span) is { } version)
                {
                    checkTpm(version);
                }
            }

            pace?.WaitAsync(data.Length, _context.Token).GetAwaiter().GetResult();
            copied += data.Length;
            _context.Report.Progress(TransferProgress.Expecting("backup", _file?.Position ?? copied, total));
        }

        foreach (NbdClient disk in disks.Values)
        {
            disk.Flush();
        }
    }
}

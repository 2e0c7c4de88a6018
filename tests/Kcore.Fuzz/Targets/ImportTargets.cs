using System.Text;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Fuzz.Mutators;
using Kcore.TestKit.Imports;
using Kcore.Transfers.Imports;

namespace Kcore.Fuzz.Targets;

/// <summary>Everything that <c>kctl import vm</c> reads.</summary>
internal static class ImportTargets
{
    public static readonly Func<FuzzTarget>[] All =
    [
        () => Description("import-proxmox", $"{Descriptions.Proxmox}machine: q35\nbios: ovmf\nefidisk0: a:b,efitype=4m\ntpmstate0: a:c\n[old]\n"),
        () => Description("import-proxmox-devices", Descriptions.Proxmox + Descriptions.ProxmoxDevices),
        () => Description("import-libvirt-devices", Descriptions.LibvirtWithDevices),
        () => Target("import-tpm-version", [0, 3, 0xAB, 0x36, 0x47, 0x23, 0, 3], bytes => FirmwareState.TpmVersionIn(bytes)),
        () => Description("import-libvirt", Descriptions.Libvirt),
        () => Description("import-ovf", Descriptions.Ovf),
        Archive,
        () => Target("import-tpm-directory", [2, 1, 0, 10, 0, 0, 0, 0, 0, 11, 7], bytes => FirmwareState.FromVolumes([], FirmwareState.TpmVolumeOf(bytes))),
        () => Target("import-tpm", FirmwareState.TpmVolumeOf([2, 1, 0, 10, 0, 0, 0, 0, 0, 11, 7]), bytes => FirmwareState.FromVolumes([], bytes)),
        Variables,
        () => Target("import-disk-head", [.. "KDMV"u8, .. Enumerable.Repeat((byte)1, 100)], bytes => DiskHead.Of(bytes)),
        () => Target("import-manifest", [.. "SHA1 (a.ovf) = 00\r\nSHA256(d)= 2f0c\n"u8], bytes => Appliance.DigestIn(Encoding.UTF8.GetString(bytes), "d")),
    ];

    /// <summary>The length of the header of the sample. One extent follows it.</summary>
    private const int HeaderBytes = 12800;

    private static FuzzTarget Target(string name, byte[] sample, Func<byte[], object?> read) =>
        new(name, new ByteMutator(isBigEndian: true, lengthMax: 24 * 1024), [sample], read)
        {
            IsRefusal = exception => exception is ProblemException,

            // The header of a backup and a piece of a disk have up to 1 MiB each.
            AllocationBase = 3 << 20,
            Cost = 10,
        };

    private static FuzzTarget Description(string name, string sample) => Target(name, Encoding.UTF8.GetBytes(sample), bytes =>
    {
        var vm = ForeignVm.Read(Encoding.UTF8.GetString(bytes));
        new ImportChoices().ApplyTo(vm);
        return vm.IsAppliance && vm.Files.Any(f => f.Location?.Contains('/', StringComparison.Ordinal) == true)
            ? throw new FuzzFailureException("An appliance names a file in another directory.", bytes)
            : new ImportPlan(vm, new ImportChoices(), [.. vm.Disks.Select(_ => ByteSize.GiB)], devices: []);
    });

    private static FuzzTarget Variables() => Target(
        "import-variables", [.. new byte[34], 2, .. new byte[5], .. "_FVH"u8], head => FirmwareState.FromVolumes([.. head, .. new byte[131_028]], []));

    private static FuzzTarget Archive() => Target("import-vma", VmaWriter.Of("name: a", 1, ("a", [1, .. new byte[200_000]]), ("b", new byte[512])), bytes =>
    {
        // Most changes would otherwise only make a checksum wrong.
        if (bytes.Length >= HeaderBytes + 512)
        {
            VmaWriter.Seal(bytes.AsSpan(0, HeaderBytes), 32);
            VmaWriter.Seal(bytes.AsSpan(HeaderBytes, 512), 24);
        }

        using var input = new ImportInput(new MemoryStream(bytes));
        var reader = new VmaReader(input);
        return reader.Pieces().All(piece => piece.At >= 0 && piece.At + piece.Data.Length <= piece.Device.Bytes)
            ? reader
            : throw new FuzzFailureException("A piece is outside of its disk.", bytes);
    });
}

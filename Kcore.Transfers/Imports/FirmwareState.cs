using System.Buffers.Binary;
using System.IO.Compression;
using System.Numerics;
using Kcore.Client;
using Kcore.Contracts;

namespace Kcore.Transfers.Imports;

/// <summary>The UEFI variables and the TPM state of a VM, as the files of a node have them. Each is empty if the VM has none. Pure.</summary>
internal sealed record FirmwareState(byte[] Variables, byte[] Tpm)
{
    /// <summary>The largest volume for one of them. Storages round its size up.</summary>
    public const int VolumeMax = 64 << 20;

    // EFI_FIRMWARE_VOLUME_HEADER, and the lengths of the volume in the two builds of OVMF.
    private const int LengthAt = 32, SignatureAt = 40, SmallVariables = 131_072, LargeVariables = 540_672;

    // swtpm's single file (swtpm_nvstore_linear.h) lists 15 parts, each with its offset, its length and the length of its space. Numbers are little-endian.
    private const int VersionAt = 8, HeaderLengthAt = 10, PartsAt = 12, PartBytes = 12, TpmHeaderBytes = PartsAt + (15 * PartBytes);

    /// <inheritdoc cref="Contracts.VmHardware.UefiLayout"/>
    public string? Layout => Variables.Length switch { SmallVariables => "2m", LargeVariables => "4m", _ => null };

    /// <summary>Whether the variables have PK, which enables Secure Boot. Its name follows the GUID EFI_GLOBAL_VARIABLE.</summary>
    public bool HasPlatformKey => Variables.AsSpan().IndexOf([.. new Guid("8be4df61-93ca-11d2-aa0d-00e098032b8c").ToByteArray(), .. "P\0K\0\0\0"u8]) >= 0;

    private static ReadOnlySpan<byte> TpmMagic => "nilmptws"u8;

    /// <summary>Removes the padding of the volumes. A volume of a VM that never ran has only zeros.</summary>
    /// <exception cref="ProblemException">One of them is damaged.</exception>
    public static FirmwareState FromVolumes(ReadOnlySpan<byte> variables, ReadOnlySpan<byte> tpm) => new(
        variables.ContainsAnyExcept((byte)0) ? variables[..LengthOfVariables(variables)].ToArray() : [],
        tpm.ContainsAnyExcept((byte)0) ? tpm[..LengthOfTpm(tpm)].ToArray() : []);

    /// <summary>Converts the file <c>permall</c> of a directory of swtpm to its single file. The other files matter only to a suspended guest.</summary>
    /// <exception cref="ProblemException">The file is damaged.</exception>
    public static byte[] TpmVolumeOf(ReadOnlySpan<byte> permanent)
    {
        // The file begins with two versions, the length of its header, flags, and its own length, which is big-endian.
        if (permanent.Length < 10 || BinaryPrimitives.ReadUInt32BigEndian(permanent[6..]) != permanent.Length)
        {
            throw DamagedTpm();
        }

        int space = (int)BitOperations.RoundUpToPowerOf2((uint)permanent.Length);
        byte[] volume = new byte[TpmHeaderBytes + space];
        TpmMagic.CopyTo(volume);
        volume[VersionAt] = 1;
        BinaryPrimitives.WriteUInt16LittleEndian(volume.AsSpan(HeaderLengthAt), TpmHeaderBytes);
        BinaryPrimitives.WriteInt32LittleEndian(volume.AsSpan(PartsAt), TpmHeaderBytes);
        BinaryPrimitives.WriteInt32LittleEndian(volume.AsSpan(PartsAt + 4), permanent.Length);
        BinaryPrimitives.WriteInt32LittleEndian(volume.AsSpan(PartsAt + 8), space);
        permanent.CopyTo(volume.AsSpan(TpmHeaderBytes));
        return volume;
    }

    /// <summary>Finds the version of libtpms's persistent state, which precedes PERSISTENT_ALL_MAGIC (src/tpm2/NVMarshal.c in its sources).</summary>
    /// <returns>Null if the bytes have no such header, as those of a TPM 1.2.</returns>
    public static int? TpmVersionIn(ReadOnlySpan<byte> state) => state.IndexOf((ReadOnlySpan<byte>)[0xAB, 0x36, 0x47, 0x23]) is >= sizeof(ushort) and var at
        ? BinaryPrimitives.ReadUInt16BigEndian(state[(at - sizeof(ushort))..])
        : null;

    /// <summary>Returns one of the two in the form of the API.</summary>
    public static byte[] Packed(byte[] content)
    {
        using var packed = new MemoryStream();
        if (content.Length > 0)
        {
            using var pack = new GZipStream(packed, CompressionLevel.Optimal);
            pack.Write(content);
        }

        return packed.ToArray();
    }

    /// <summary>Returns the memory for a volume.</summary>
    /// <exception cref="ProblemException">It is too large.</exception>
    public static byte[] NewVolume(string key, long bytes) =>
        new byte[bytes <= VolumeMax ? bytes : throw ProblemException.Invalid($"{key} is larger than {VolumeMax >> 20} MiB")];

    private static int LengthOfVariables(ReadOnlySpan<byte> volume) =>
        volume.Length > SignatureAt && volume[SignatureAt..].StartsWith("_FVH"u8)
        && BinaryPrimitives.ReadInt64LittleEndian(volume[LengthAt..]) is (SmallVariables or LargeVariables) and var length && length <= volume.Length
            ? (int)length
            : throw ProblemException.Invalid(
                "the UEFI variables are damaged, or are not those of OVMF", Remedy.Run("kctl help import vm"),
                "--file can leave them out");

    private static int LengthOfTpm(ReadOnlySpan<byte> volume)
    {
        long end = volume.Length >= TpmHeaderBytes && volume.StartsWith(TpmMagic) ? TpmHeaderBytes : throw DamagedTpm();
        for (int at = PartsAt; at < TpmHeaderBytes; at += PartBytes)
        {
            end = Math.Max(end, (long)BinaryPrimitives.ReadUInt32LittleEndian(volume[at..]) + BinaryPrimitives.ReadUInt32LittleEndian(volume[(at + 8)..]));
        }

        return end <= volume.Length ? (int)end : throw DamagedTpm();
    }

    private static ProblemException DamagedTpm() =>
        ProblemException.Invalid(
            "the state of the TPM is damaged, or is not that of swtpm", Remedy.Run("kctl help import vm"), "--file can leave it out");
}

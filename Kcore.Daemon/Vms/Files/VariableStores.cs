using System.Buffers.Binary;

namespace Kcore.Daemon.Vms.Files;

/// <summary>
/// Converts UEFI variables from the 2 MB build of OVMF to the 4 MB build. Both files begin with the header of a firmware volume and the header of the store,
/// which the variables follow. Only the sizes differ (OvmfPkg/Include/Fdf/VarStore.fdf.inc in the sources of EDK II). Pure.
/// </summary>
internal static class VariableStores
{
    public const int SmallBytes = 0x20000;
    public const int LargeBytes = 0x84000;

    /// <summary>The header of the store begins with a GUID that names the format of the variables. The size of the store follows.</summary>
    private const int StoreOffset = 0x48;
    private const int SizeOffset = StoreOffset + 16;
    private const int VariablesOffset = 0x64;

    /// <summary>The value of erased flash memory.</summary>
    private const byte Free = 0xFF;

    /// <summary>Returns the variables in the layout of the template, without those of the template. Null if a file has another layout.</summary>
    public static byte[]? Enlarge(ReadOnlySpan<byte> small, ReadOnlySpan<byte> template)
    {
        if (small.Length < SmallBytes || template.Length != LargeBytes)
        {
            return null;
        }

        long used = EndOfStore(small), room = EndOfStore(template);
        if (used is < VariablesOffset or > SmallBytes || room is < SmallBytes or > LargeBytes)
        {
            return null;
        }

        byte[] large = template.ToArray();
        large.AsSpan(VariablesOffset..(int)room).Fill(Free);
        small[StoreOffset..SizeOffset].CopyTo(large.AsSpan(StoreOffset));
        small[VariablesOffset..(int)used].CopyTo(large.AsSpan(VariablesOffset));
        return large;
    }

    private static long EndOfStore(ReadOnlySpan<byte> file) => StoreOffset + (long)BinaryPrimitives.ReadUInt32LittleEndian(file[SizeOffset..]);
}

namespace Kcore.Transfers.Imports;

/// <summary>What the first bytes of a disk file say. QEMU must not find it out, because it would open the files that a foreign header names. Pure.</summary>
/// <param name="Format">The name of the format in QEMU.</param>
/// <param name="NeedsOthers">Whether the disk has a backing file, a parent, or its data in other files.</param>
internal readonly record struct DiskHead(string Format, bool NeedsOthers)
{
    /// <summary>QEMU searches this much of a vmdk file for the name of a parent (block/vmdk.c).</summary>
    public const int Bytes = 21 * 512;

    public const string Raw = "raw";

    public static DiskHead Of(ReadOnlySpan<byte> beginning)
    {
        // QEMU reads zeros beyond the end of a file.
        Span<byte> head = new byte[Bytes];
        beginning[..Math.Min(beginning.Length, Bytes)].CopyTo(head);
        return head switch
        {
            // The offset of the backing file, and from version 3 the bit for an external data file (docs/interop/qcow2.txt).
            [(byte)'Q', (byte)'F', (byte)'I', 0xFB, ..] => new("qcow2", IsSet(head[8..16]) || (head[7] > 2 && (head[79] & 4) != 0)),

            // Without a capacity, the file only lists others. Without a descriptor, it is one of several parts.
            _ when head.StartsWith("KDMV"u8) => new("vmdk", !IsSet(head[12..20]) || !IsSet(head[28..36]) || head.IndexOf("parentFileNameHint"u8) >= 0),
            _ when head.StartsWith("# Disk DescriptorFile"u8) || head.StartsWith("COWD"u8) => new("vmdk", NeedsOthers: true),

            // Type 4 has only the differences from a parent. QEMU itself refuses such disks in the other two formats.
            _ when head.StartsWith("conectix"u8) => new("vpc", head[63] == 4),
            _ when head.StartsWith("vhdxfile"u8) => new("vhdx", NeedsOthers: false),
            _ when head[0x40..] is [0x7F, 0x10, 0xDA, 0xBE, ..] => new("vdi", NeedsOthers: false),
            _ => new(Raw, NeedsOthers: false),
        };
    }

    private static bool IsSet(ReadOnlySpan<byte> number) => number.ContainsAnyExcept((byte)0);
}

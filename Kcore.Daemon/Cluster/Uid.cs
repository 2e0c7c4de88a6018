using System.Buffers.Binary;
using Kcore.Daemon.Platform;

namespace Kcore.Daemon.Cluster;

/// <summary>Ids that are unique without any coordination.</summary>
internal static class Uid
{
    /// <summary>Returns 128 random bits.</summary>
    public static UInt128 NewRandom()
    {
        Span<byte> bytes = stackalloc byte[16];
        Host.Current.FillRandom(bytes);
        return BinaryPrimitives.ReadUInt128BigEndian(bytes);
    }

    /// <summary>Returns the 16 bytes of an id in the order in which it is printed.</summary>
    public static byte[] Bytes(UInt128 id)
    {
        byte[] bytes = new byte[16];
        BinaryPrimitives.WriteUInt128BigEndian(bytes, id);
        return bytes;
    }
}

using System.Buffers;
using System.Diagnostics;
using System.Text;
using MessagePack;
using static MessagePack.MessagePackPrimitives;

namespace Kcore.Gossip.Wire;

/// <summary>
/// Writes MessagePack (https://github.com/msgpack/msgpack/blob/master/spec.md). Every value is written in its shortest form.
/// Equal values therefore have equal bytes, and digests can be computed over the encoded form.
/// </summary>
public readonly ref struct MessagePackWriter(ArrayBufferWriter<byte> output)
{
    /// <summary>Room for any number or header.</summary>
    private Span<byte> Next => output.GetSpan(MaxUInt64Length);

    public void WriteNil() => WriteRaw([MessagePackCode.Nil]);

    public void WriteBoolean(bool value) => Advance(TryWriteBoolean(Next, value, out int size), size);

    public void WriteUInt64(ulong value) => Advance(TryWriteUInt64(Next, value, out int size), size);

    public void WriteInt64(long value) => Advance(TryWriteInt64(Next, value, out int size), size);

    public void WriteDouble(double value) => Advance(TryWriteDouble(Next, value, out int size), size);

    public void WriteString(scoped ReadOnlySpan<char> value)
    {
        int bytes = Encoding.UTF8.GetByteCount(value);
        Advance(TryWriteStringHeader(Next, bytes, out int size), size);
        output.Advance(Encoding.UTF8.GetBytes(value, output.GetSpan(bytes)));
    }

    public void WriteBinary(scoped ReadOnlySpan<byte> value)
    {
        Advance(TryWriteBinHeader(Next, value.Length, out int size), size);
        WriteRaw(value);
    }

    public void WriteArrayHeader(int count)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(count);
        Advance(TryWriteArrayHeader(Next, count, out int size), size);
    }

    public void WriteMapHeader(int count)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(count);
        Advance(TryWriteMapHeader(Next, count, out int size), size);
    }

    /// <summary>Copies bytes that are already encoded, for example fields written by a newer version.</summary>
    public void WriteRaw(scoped ReadOnlySpan<byte> encoded) => output.Write(encoded);

    /// <summary>Returns everything that the output contains.</summary>
    public ReadOnlyMemory<byte> Finish() => output.WrittenMemory;

    private void Advance(bool isWritten, int size)
    {
        Debug.Assert(isWritten, "Next has room for the token.");
        output.Advance(size);
    }
}

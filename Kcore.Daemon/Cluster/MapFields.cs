using System.Buffers;
using System.Buffers.Binary;
using System.Net;
using System.Net.NetworkInformation;
using Kcore.Gossip;
using Kcore.Gossip.Wire;

namespace Kcore.Daemon.Cluster;

/// <summary>Lists the fields of a type, in the order of their keys.</summary>
/// <param name="value">The object to write; null while reading.</param>
/// <returns>An object with the values of these fields.</returns>
internal delegate T FieldList<T>(ref MapFields fields, T? value)
    where T : class;

/// <summary>
/// Reads or writes a MessagePack map with small integer keys. Each method takes the key of a field and its value in the object to write, and returns the value
/// that the field has. A single list of calls therefore serves both directions. Keys are in ascending order. Newer versions can add higher keys, and older
/// versions skip them. Facts and most messages between nodes use this format.
/// </summary>
internal ref struct MapFields
{
    private const int TextBytes = 512;
    private const int EndpointBytes = 64;
    private const int FieldLimit = 32;

    private readonly bool _isWriting;
    private readonly ReadOnlyMemory<byte> _bytes;
    private MessagePackReader _reader;
    private MessagePackWriter _writer;

    // The number of fields written so far, or the number of fields that have not been read.
    private int _count;

    // The key before the current position of the reader; null if the next value is a key.
    private ulong? _key;

    private MapFields(ReadOnlyMemory<byte> bytes)
    {
        _bytes = bytes;
        _reader = new MessagePackReader(bytes);
        _count = _reader.ReadMapHeader(FieldLimit);
    }

    private MapFields(ArrayBufferWriter<byte> output)
    {
        _isWriting = true;
        _writer = new MessagePackWriter(output);
    }

    /// <exception cref="WireFormatException">The bytes are not an object of this type.</exception>
    public static T Read<T>(ReadOnlyMemory<byte> bytes, FieldList<T> list)
        where T : class
    {
        var fields = new MapFields(bytes);
        T value = list(ref fields, null);
        fields.Find(ulong.MaxValue);
        return value;
    }

    /// <summary>Reads a message. Its keys can have any order, because released versions do not sort those of all messages.</summary>
    /// <exception cref="WireFormatException">The bytes are not a message of this type.</exception>
    public static T ReadMessage<T>(ReadOnlyMemory<byte> bytes, FieldList<T> list)
        where T : class
    {
        var reader = new MessagePackReader(bytes);
        var fields = new (ulong Key, ReadOnlyMemory<byte> Bytes)[reader.ReadMapHeader(FieldLimit)];
        bool isSorted = true;
        for (int i = 0; i < fields.Length; i++)
        {
            int start = reader.Position;
            ulong key = reader.ReadUInt64();
            reader.Skip();
            fields[i] = (key, bytes[start..reader.Position]);
            isSorted &= i == 0 || fields[i - 1].Key < key;
        }

        if (isSorted)
        {
            return Read(bytes, list);
        }

        var sorted = new MessagePackWriter(new ArrayBufferWriter<byte>(bytes.Length));
        sorted.WriteMapHeader(fields.Length);
        foreach ((_, ReadOnlyMemory<byte> field) in fields.OrderBy(f => f.Key))
        {
            sorted.WriteRaw(field.Span);
        }

        return Read(sorted.Finish(), list);
    }

    public static ReadOnlyMemory<byte> Write<T>(T value, FieldList<T> list)
        where T : class
    {
        var fields = new MapFields(new ArrayBufferWriter<byte>(128));
        list(ref fields, value);
        ReadOnlyMemory<byte> body = fields._writer.Finish();
        var whole = new MessagePackWriter(new ArrayBufferWriter<byte>(body.Length + 3));
        whole.WriteMapHeader(fields._count);
        whole.WriteRaw(body.Span);
        return whole.Finish();
    }

    public string Text(ulong key, string? value, int maxBytes = WireLimits.NameBytes) => OptionalText(key, value, maxBytes) ?? throw Missing(key);

    public string? OptionalText(ulong key, string? value, int maxBytes = TextBytes)
    {
        if (!_isWriting)
        {
            return Find(key) ? _reader.ReadString(maxBytes) : null;
        }

        if (value is not null)
        {
            Begin(key);
            _writer.WriteString(value);
        }

        return value;
    }

    public ulong Number(ulong key, ulong? value, ulong max = ulong.MaxValue) => NumberOrNull(key, value ?? 0, max) ?? 0;

    /// <summary>A number that can be missing. Null is omitted.</summary>
    public ulong? NumberOrNull(ulong key, ulong? value, ulong max = ulong.MaxValue)
    {
        if (!_isWriting)
        {
            return Find(key) ? _reader.ReadUInt64(max) : null;
        }

        if (value is { } number)
        {
            Begin(key);
            _writer.WriteUInt64(number);
        }

        return value;
    }

    /// <summary>A number that is omitted if it is 0.</summary>
    public ulong OptionalNumber(ulong key, ulong? value, ulong max = ulong.MaxValue) => _isWriting && value is null or 0 ? 0 : Number(key, value, max);

    public bool Flag(ulong key, bool? value)
    {
        if (!_isWriting)
        {
            return Find(key) && _reader.ReadBoolean();
        }

        Begin(key);
        _writer.WriteBoolean(value == true);
        return value == true;
    }

    /// <summary>A flag that is omitted if it is false.</summary>
    public bool OptionalFlag(ulong key, bool? value) => (!_isWriting || value == true) && Flag(key, value);

    public UInt128 Id(ulong key, UInt128? value) => OptionalId(key, value) ?? throw Missing(key);

    public UInt128? OptionalId(ulong key, UInt128? value)
    {
        if (!_isWriting)
        {
            return Find(key) ? ReadId(ref _reader) : null;
        }

        if (value is { } id)
        {
            Begin(key);
            WriteId(ref _writer, id);
        }

        return value;
    }

    /// <summary>The id of a cluster, and its epoch with the next key. Null is omitted.</summary>
    public ClusterRef? Cluster(ulong key, ClusterRef? value)
    {
        UInt128? id = OptionalId(key, value?.Id);
        uint epoch = (uint)(NumberOrNull(key + 1, value?.Epoch, uint.MaxValue) ?? 0);
        return id is { } known ? new ClusterRef(known, epoch) : null;
    }

    /// <summary>Bytes that are omitted if there are none.</summary>
    public ReadOnlyMemory<byte> Bytes(ulong key, ReadOnlyMemory<byte>? value, int maxBytes)
    {
        if (!_isWriting)
        {
            return Find(key) ? _reader.ReadBinary(maxBytes).ToArray() : default;
        }

        if (value is { IsEmpty: false } bytes)
        {
            Begin(key);
            _writer.WriteBinary(bytes.Span);
        }

        return value ?? default;
    }

    public IPAddress Address(ulong key, IPAddress? value) => OptionalAddress(key, value) ?? throw Missing(key);

    public IPAddress? OptionalAddress(ulong key, IPAddress? value) => Value(
        key,
        value,
        static (ref writer, address) => writer.WriteBinary(address.GetAddressBytes()),
        static (ref reader) => reader.ReadBinary(16) is { Length: 4 or 16 } bytes ? new IPAddress(bytes) : throw new WireFormatException("not an IP address"));

    /// <summary>An address and a port as text. Null is omitted, and any other text is read as null.</summary>
    public IPEndPoint? OptionalEndpoint(ulong key, IPEndPoint? value)
    {
        string? text = OptionalText(key, value?.ToString(), EndpointBytes);
        return text is not null && IPEndPoint.TryParse(text, out IPEndPoint? endpoint) && endpoint.Port > 0 ? endpoint : null;
    }

    public PhysicalAddress Mac(ulong key, PhysicalAddress? value) => Value(
        key,
        value,
        static (ref writer, mac) => writer.WriteBinary(mac.GetAddressBytes()),
        static (ref reader) => reader.ReadBinary(6) is { Length: 6 } bytes ? new PhysicalAddress(bytes.ToArray()) : throw new WireFormatException("not a MAC address"))
        ?? throw Missing(key);

    /// <summary>An object with fields of its own. Null is omitted.</summary>
    public T? Map<T>(ulong key, T? value, FieldList<T> list)
        where T : class
    {
        if (!_isWriting)
        {
            if (!Find(key))
            {
                return null;
            }

            int start = _reader.Position;
            _reader.Skip();
            return Read(_bytes[start.._reader.Position], list);
        }

        if (value is not null)
        {
            Begin(key);
            _writer.WriteRaw(Write(value, list).Span);
        }

        return value;
    }

    /// <summary>A value with an encoding of its own. Null is omitted.</summary>
    public T? Value<T>(ulong key, T? value, Writer<T> write, Reader<T> read)
        where T : class
    {
        if (!_isWriting)
        {
            return Find(key) ? read(ref _reader) : null;
        }

        if (value is not null)
        {
            Begin(key);
            write(ref _writer, value);
        }

        return value;
    }

    /// <summary>A list. Null is omitted. Returns null while writing.</summary>
    public T[]? List<T>(ulong key, IReadOnlyCollection<T>? values, int max, Writer<T> write, Reader<T> read)
    {
        if (!_isWriting)
        {
            return Find(key) ? ReadList(ref _reader, max, read) : null;
        }

        if (values is not null)
        {
            Begin(key);
            WriteList(ref _writer, values, write);
        }

        return null;
    }

    public static void WriteList<T>(ref MessagePackWriter writer, IReadOnlyCollection<T> values, Writer<T> write)
    {
        writer.WriteArrayHeader(values.Count);
        foreach (T value in values)
        {
            write(ref writer, value);
        }
    }

    public static T[] ReadList<T>(ref MessagePackReader reader, int max, Reader<T> read)
    {
        var values = new T[reader.ReadArrayHeader(max)];
        for (int i = 0; i < values.Length; i++)
        {
            values[i] = read(ref reader);
        }

        return values;
    }

    public static void WriteId(ref MessagePackWriter writer, UInt128 value)
    {
        Span<byte> bytes = stackalloc byte[16];
        BinaryPrimitives.WriteUInt128BigEndian(bytes, value);
        writer.WriteBinary(bytes);
    }

    public static UInt128 ReadId(ref MessagePackReader reader) =>
        reader.ReadBinary(16) is { Length: 16 } bytes ? BinaryPrimitives.ReadUInt128BigEndian(bytes) : throw new WireFormatException("not a 128-bit id");

    public delegate void Writer<in T>(ref MessagePackWriter writer, T value);

    public delegate T Reader<out T>(ref MessagePackReader reader);

    private static WireFormatException Missing(ulong key) => new($"field {key} is missing");

    private void Begin(ulong key)
    {
        _writer.WriteUInt64(key);
        _count++;
    }

    /// <summary>Moves to the value of a field, and skips all fields with lower keys. Returns false if there is no such field.</summary>
    private bool Find(ulong key)
    {
        while (true)
        {
            if (_key is null)
            {
                if (_count == 0)
                {
                    return false;
                }

                _key = _reader.ReadUInt64();
                _count--;
            }

            if (_key >= key)
            {
                bool isHere = _key == key;
                _key = isHere ? null : _key;
                return isHere;
            }

            _reader.Skip();
            _key = null;
        }
    }
}

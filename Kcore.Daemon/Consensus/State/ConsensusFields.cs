using System.Net;
using System.Net.NetworkInformation;
using System.Net.Sockets;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Gossip;
using Kcore.Raft;

namespace Kcore.Daemon.Consensus.State;

/// <summary>Lists the fields of a row.</summary>
/// <param name="row">The row to write. While reading it is null or zero, and ignored.</param>
/// <returns>A row with the values of these fields, or null if they contradict each other.</returns>
internal delegate T? RowFields<T>(ref ConsensusFields fields, T? row);

/// <summary>
/// Reads or writes the fields of commands, results and tables one after the other. Each method takes the value to write and returns the value of the field. A
/// single list of calls therefore serves both directions. Numbers are little endian, addresses are in network order.
/// </summary>
internal ref struct ConsensusFields
{
    private readonly FieldWriter? _writer;
    private FieldReader _reader;

    /// <summary>Writes.</summary>
    public ConsensusFields(FieldWriter writer) => _writer = writer;

    /// <summary>Reads untrusted bytes. The first invalid field makes all later ones zero or empty.</summary>
    public ConsensusFields(ReadOnlySpan<byte> bytes) => _reader = new FieldReader(bytes);

    public readonly bool IsValid => _writer is not null || _reader.IsValid;

    /// <summary>True if all bytes were read and every field was valid.</summary>
    public readonly bool IsAtValidEnd => _reader.IsAtValidEnd;

    /// <summary>Makes the input invalid, because a field has a value that is not allowed.</summary>
    public void Fail() => _reader.Fail();

    public byte U8(byte? value)
    {
        if (_writer is null)
        {
            return _reader.U8();
        }

        _writer.U8(value.GetValueOrDefault());
        return value.GetValueOrDefault();
    }

    public bool Flag(bool? value)
    {
        if (_writer is null)
        {
            return _reader.Flag();
        }

        _writer.Flag(value == true);
        return value == true;
    }

    public uint U32(uint? value)
    {
        if (_writer is null)
        {
            return _reader.U32();
        }

        _writer.U32(value.GetValueOrDefault());
        return value.GetValueOrDefault();
    }

    public ulong U64(ulong? value)
    {
        if (_writer is null)
        {
            return _reader.U64();
        }

        _writer.U64(value.GetValueOrDefault());
        return value.GetValueOrDefault();
    }

    public UInt128 Id(UInt128? value)
    {
        if (_writer is null)
        {
            return _reader.Id();
        }

        _writer.Id(value.GetValueOrDefault());
        return value.GetValueOrDefault();
    }

    public NodeId Node(NodeId? value) => new(Id(value?.Value));

    public NetworkUid Network(NetworkUid? value) => new(Id(value?.Value));

    public AttachmentId Attachment(AttachmentId? value) => new(Id(value?.Value));

    public MoveId Move(MoveId? value) => new(Id(value?.Value));

    public MemberId Member(MemberId? value) => new(Id(value?.NodeUid), Id(value?.StoreId));

    /// <summary>A hash. Its halves are little endian, unlike an id.</summary>
    public UInt128 Hash(UInt128? value)
    {
        ulong upper = U64((ulong?)(value >> 64));
        return new UInt128(upper, U64((ulong?)(value & ulong.MaxValue)));
    }

    public Cluster.Trust.PublicNodeKey NodeKey(Cluster.Trust.PublicNodeKey? value) => new(Id(value?.First), Id(value?.Second));

    public string Text(string? value, int maxBytes = CommandCodec.NameBytesMax)
    {
        if (_writer is null)
        {
            return _reader.Text(maxBytes);
        }

        _writer.Text(value!);
        return value!;
    }

    /// <exception cref="ArgumentException">The address to write is not IPv4.</exception>
    public IPAddress Address(IPAddress? value)
    {
        if (_writer is null)
        {
            return Ipv4.ToAddress(_reader.Take(4) is [var a, var b, var c, var d] ? ((uint)a << 24) | ((uint)b << 16) | ((uint)c << 8) | d : 0);
        }

        uint number = value!.AddressFamily == AddressFamily.InterNetwork ? Ipv4.ToNumber(value) : throw new ArgumentException($"{value} is no IPv4 address.", nameof(value));
        _writer.Raw([(byte)(number >> 24), (byte)(number >> 16), (byte)(number >> 8), (byte)number]);
        return value!;
    }

    /// <exception cref="ArgumentException">The MAC to write does not have six bytes.</exception>
    public PhysicalAddress Mac(PhysicalAddress? value)
    {
        if (_writer is null)
        {
            return new PhysicalAddress(_reader.Take(6).ToArray());
        }

        byte[] bytes = value!.GetAddressBytes();
        _writer.Raw(bytes.Length == 6 ? bytes : throw new ArgumentException("A MAC has six bytes.", nameof(value)));
        return value;
    }

    /// <summary>The rows of a table.</summary>
    /// <param name="add">Adds a row that was read. Returns false if it contradicts the rows before it, which makes the input invalid.</param>
    public void Rows<T>(IReadOnlyCollection<T> rows, int max, int rowBytesMin, RowFields<T> fields, Func<T, bool> add)
    {
        if (_writer is not null)
        {
            Write(rows, fields);
            return;
        }

        for (int left = _reader.Count(max, rowBytesMin); left > 0; left--)
        {
            if (fields(ref this, default) is not { } row || !_reader.IsValid || !add(row))
            {
                Fail();
                return;
            }
        }
    }

    /// <summary>A list of values. While writing, the result is empty.</summary>
    public T[] List<T>(IReadOnlyCollection<T>? values, int max, int valueBytesMin, RowFields<T> fields)
    {
        if (_writer is not null)
        {
            Write(values ?? [], fields);
            return [];
        }

        var read = new T[_reader.Count(max, valueBytesMin)];
        for (int i = 0; i < read.Length; i++)
        {
            if (fields(ref this, default) is not { } value)
            {
                Fail();
                return [];
            }

            read[i] = value;
        }

        return read;
    }

    private void Write<T>(IReadOnlyCollection<T> rows, RowFields<T> fields)
    {
        _writer!.U32((uint)rows.Count);
        foreach (T row in rows)
        {
            fields(ref this, row);
        }
    }
}

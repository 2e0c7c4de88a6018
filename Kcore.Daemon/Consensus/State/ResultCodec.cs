using System.Diagnostics.CodeAnalysis;
using Kcore.Contracts;
using Kcore.Raft;

namespace Kcore.Daemon.Consensus.State;

/// <summary>Binary encoding of a <see cref="ConsensusResult"/>. The leader sends it to a node that forwarded a command.</summary>
public static class ResultCodec
{
    /// <summary>Maximum length of the text of a refusal, in bytes of UTF-8.</summary>
    public const int TextBytesMax = 4096;

    private const byte Version = 1;

    /// <summary>Stands for a refusal that an upgrade resolves.</summary>
    private const byte UpgradeNeeded = 7;

    /// <summary>The codes of refusals. Their numbers, from 1, are part of the format.</summary>
    private static readonly ErrorCode[] Codes =
    [
        ErrorCode.InvalidArgument, ErrorCode.NotFound, ErrorCode.AlreadyExists, ErrorCode.FailedPrecondition, ErrorCode.ResourceExhausted, ErrorCode.Unavailable,
    ];

    public static byte[] Encode(ConsensusResult result)
    {
        var writer = new FieldWriter();
        var fields = new ConsensusFields(writer);
        fields.U8(Version);
        Fields(
            fields.U8(result switch
            {
                ConsensusResult.Granted => 2,
                ConsensusResult.Refused => 3,
                ConsensusResult.Hashed => 4,
                ConsensusResult.Parked => 5,
                _ => 1,
            }),
            ref fields,
            result);
        return writer.ToArray();
    }

    /// <summary>Returns false if the bytes are not a result of this version.</summary>
    public static bool TryDecode(ReadOnlySpan<byte> bytes, [NotNullWhen(true)] out ConsensusResult? result)
    {
        var fields = new ConsensusFields(bytes);
        ConsensusResult? read = fields.U8(null) == Version ? Fields(fields.U8(null), ref fields, null) : null;
        result = fields.IsAtValidEnd ? read : null;
        return result is not null;
    }

    private static ConsensusResult? Fields(byte kind, ref ConsensusFields f, ConsensusResult? result) => kind switch
    {
        1 => ConsensusResult.Done.Instance,
        2 => Fields(ref f, (ConsensusResult.Granted?)result),
        3 => Fields(ref f, (ConsensusResult.Refused?)result),
        4 => Fields(ref f, (ConsensusResult.Hashed?)result),
        5 => Fields(ref f, (ConsensusResult.Parked?)result),
        _ => null,
    };

    private static ConsensusResult.Granted Fields(ref ConsensusFields f, ConsensusResult.Granted? r) => new(f.Address(r?.Address), f.U8((byte?)r?.PrefixLength), f.Address(r?.Gateway));

    private static ConsensusResult.Hashed Fields(ref ConsensusFields f, ConsensusResult.Hashed? r) => new(f.U64(r?.Index), f.Hash(r?.Hash));

    private static ConsensusResult.Parked Fields(ref ConsensusFields f, ConsensusResult.Parked? r) => new(
        f.Id(r?.Holder),
        [.. f.List<ParkedAddress>(r?.Addresses, ReserveLimits.PerNodeMax, 12, static (ref fields, row) => new ParkedAddress(fields.Address(row?.Address), fields.U64(row?.GrantIndex)))]);

    private static ConsensusResult.Refused? Fields(ref ConsensusFields f, ConsensusResult.Refused? r)
    {
        byte number = f.U8(r is null ? null : r.IsUpgradeNeeded ? UpgradeNeeded : (byte)(Array.IndexOf(Codes, r.Code) + 1));
        string text = f.Text(r?.Text, TextBytesMax);
        return number == UpgradeNeeded ? ConsensusResult.Refused.UpgradeNeeded(text)
            : number > 0 && number <= Codes.Length ? new ConsensusResult.Refused(Codes[number - 1], text)
            : null;
    }
}

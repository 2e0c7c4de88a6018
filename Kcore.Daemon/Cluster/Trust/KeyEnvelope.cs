using System.Buffers.Binary;
using System.Security.Cryptography;
using Kcore.Gossip.Wire;
using Kcore.Gossip.Wire.Sealing;

namespace Kcore.Daemon.Cluster.Trust;

/// <summary>A question with its datagram.</summary>
internal sealed record SealedQuestion(KeyQuestion Question, byte[] Datagram)
{
    /// <summary>The header of the answer has this number.</summary>
    public ulong Id => KeyEnvelope.IdOf(Datagram);
}

/// <summary>
/// Seals a <see cref="KeyQuestion"/> and its <see cref="KeyAnswer"/> with HPKE (RFC 9180); docs/decisions/invitations.md has the reasons.
/// A datagram has the mark of Kcore (1 byte), its type (1), a number (8), the encapsulated secret (32) and the ciphertext. The number of a
/// question is the tag of the receiver's key. That of an answer is the start of the question's encapsulated secret.
/// </summary>
internal static class KeyEnvelope
{
    public const int BytesMax = 1024;

    private const byte QuestionType = 0x82, AnswerType = 0x83;
    private const int HeaderSize = 10, SecretSize = 32, TagSize = 16;

    private static ReadOnlySpan<byte> QuestionInfo => "kcore-key-question-v1"u8;

    private static ReadOnlySpan<byte> AnswerInfo => "kcore-key-answer-v1"u8;

    public static bool IsQuestion(ReadOnlySpan<byte> datagram) => Is(QuestionType, datagram);

    public static bool IsAnswer(ReadOnlySpan<byte> datagram) => Is(AnswerType, datagram);

    public static ulong NumberOf(ReadOnlySpan<byte> datagram) => BinaryPrimitives.ReadUInt64BigEndian(datagram[2..]);

    public static ulong IdOf(ReadOnlySpan<byte> question) => BinaryPrimitives.ReadUInt64BigEndian(question[HeaderSize..]);

    /// <exception cref="CryptographicException">The key is no valid point.</exception>
    public static SealedQuestion Seal(KeyQuestion question, PublicNodeKey receiver)
    {
        byte[] header = HeaderOf(QuestionType, receiver.Tag());
        using Hpke key = Hpke.ImportEncapsulationKey(NodeKeyPair.Suite, receiver.ToBytes());
        key.Seal(question.Encode().Span, out byte[] secret, out byte[] ciphertext, header, QuestionInfo);
        return new SealedQuestion(question, [.. header, .. secret, .. ciphertext]);
    }

    /// <summary>Returns null unless the datagram is a question for this node. The input is untrusted.</summary>
    public static SealedQuestion? OpenQuestion(byte[] datagram, NodeKeyPair own)
    {
        if (!IsQuestion(datagram))
        {
            return null;
        }

        try
        {
            using Hpke key = own.Open();
            byte[] plaintext = key.Open(
                SecretOf(datagram), CiphertextOf(datagram), associatedData: datagram.AsSpan(0, HeaderSize), info: QuestionInfo);
            return new SealedQuestion(KeyQuestion.Decode(plaintext), datagram);
        }
        catch (Exception e) when (e is CryptographicException or WireFormatException)
        {
            return null;
        }
    }

    /// <exception cref="CryptographicException">The key in the question is no valid point.</exception>
    public static byte[] Seal(KeyAnswer answer, SealedQuestion asked)
    {
        byte[] header = HeaderOf(AnswerType, asked.Id);
        using Hpke key = Hpke.ImportEncapsulationKey(NodeKeyPair.Suite, asked.Question.Key.ToBytes());
        using HpkeSender sender = key.CreatePskSender(asked.Question.AnswerKey.Span, header, out byte[] secret, AnswerInfo);
        return [.. header, .. secret, .. sender.Seal(answer.Encode().Span, header)];
    }

    /// <summary>Returns null unless the receiver of the question has sealed the datagram. The input is untrusted.</summary>
    public static KeyAnswer? OpenAnswer(ReadOnlySpan<byte> datagram, SealedQuestion asked, NodeKeyPair own)
    {
        if (!IsAnswer(datagram) || NumberOf(datagram) != asked.Id)
        {
            return null;
        }

        try
        {
            ReadOnlySpan<byte> header = datagram[..HeaderSize];
            using Hpke key = own.Open();
            using HpkeRecipient recipient = key.CreatePskRecipient(SecretOf(datagram), asked.Question.AnswerKey.Span, header, AnswerInfo);
            return KeyAnswer.Decode(recipient.Open(CiphertextOf(datagram), header));
        }
        catch (Exception e) when (e is CryptographicException or WireFormatException)
        {
            return null;
        }
    }

    private static bool Is(byte type, ReadOnlySpan<byte> datagram) =>
        datagram.Length is > HeaderSize + SecretSize + TagSize and <= BytesMax && datagram.StartsWith([DatagramHeader.Magic, type]);

    private static ReadOnlySpan<byte> SecretOf(ReadOnlySpan<byte> datagram) => datagram.Slice(HeaderSize, SecretSize);

    private static ReadOnlySpan<byte> CiphertextOf(ReadOnlySpan<byte> datagram) => datagram[(HeaderSize + SecretSize)..];

    private static byte[] HeaderOf(byte type, ulong number)
    {
        byte[] header = new byte[HeaderSize];
        (header[0], header[1]) = (DatagramHeader.Magic, type);
        BinaryPrimitives.WriteUInt64BigEndian(header.AsSpan(2), number);
        return header;
    }
}

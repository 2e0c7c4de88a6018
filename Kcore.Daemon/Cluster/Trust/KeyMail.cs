using System.Collections.Immutable;
using System.Threading.Channels;
using Kcore.Gossip;
using Kcore.Gossip.Wire.Sealing;

namespace Kcore.Daemon.Cluster.Trust;

/// <summary>A question that has arrived.</summary>
/// <param name="Receiver">This node, or the member that it is for.</param>
/// <param name="Reply">Sends a datagram back on the same way. Thread-safe.</param>
internal sealed record KeyLetter(NodeId Receiver, byte[] Datagram, Action<byte[]> Reply);

/// <summary>
/// Takes the datagrams of <see cref="KeyEnvelope"/> from the threads of the sockets, and queues those that are expected. Anybody can send
/// them, so this class does no cryptography, and limits how many it passes on. Thread-safe.
/// </summary>
internal sealed class KeyMail(NodeIdentity identity, PeerKeys peers, TimeProvider time)
{
    private const int PerSecond = 50, Waiting = 100;

    private readonly Lock _counting = new();
    private readonly TokenBucket _budget = new(Waiting, PerSecond);
    private readonly long _started = time.GetTimestamp();
    private readonly ulong _ownTag = identity.KeyPair.Public.Tag();
    private readonly Channel<KeyLetter> _questions = Channel.CreateBounded<KeyLetter>(Waiting);
    private readonly Channel<byte[]> _answers = Channel.CreateBounded<byte[]>(Waiting);

    public ChannelReader<KeyLetter> Questions => _questions.Reader;

    public ChannelReader<byte[]> Answers => _answers.Reader;

    /// <summary>The ids of the questions that this node has sent.</summary>
    public ImmutableHashSet<ulong> Expected { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); } = [];

    public static bool IsMail(ReadOnlySpan<byte> datagram) => KeyEnvelope.IsQuestion(datagram) || KeyEnvelope.IsAnswer(datagram);

    /// <param name="reply">Null if the socket accepts only answers.</param>
    public void Deliver(ReadOnlySpan<byte> datagram, Action<byte[]>? reply)
    {
        if (KeyEnvelope.IsAnswer(datagram) && Expected.Contains(KeyEnvelope.NumberOf(datagram)) && TrySpend())
        {
            _answers.Writer.TryWrite(datagram.ToArray());
        }
        else if (reply is not null && KeyEnvelope.IsQuestion(datagram))
        {
            ulong tag = KeyEnvelope.NumberOf(datagram);
            NodeId? receiver = tag == _ownTag ? identity.Id : peers.OwnerOf(tag);
            if (receiver is not null && TrySpend())
            {
                _questions.Writer.TryWrite(new KeyLetter(receiver.Value, datagram.ToArray(), reply));
            }
        }
    }

    private bool TrySpend()
    {
        using Lock.Scope one = _counting.EnterScope();
        return _budget.TryTake(time.GetElapsedTime(_started));
    }
}

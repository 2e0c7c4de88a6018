using System.Buffers.Binary;
using System.Net.Sockets;
using Kcore.Netlink.Interop;
using Kcore.Netlink.Messages;
using Kcore.Netlink.Namespaces;
using Kcore.Netlink.Route;

namespace Kcore.Netlink.Nftables;

/// <summary>
/// Reads the ruleset generation and the element counters of nftables, and sends transactions, in the network namespace in which the socket was opened.
/// Requires CAP_NET_ADMIN.
/// </summary>
/// <remarks>The socket can be used from any thread, but only by one caller at a time.</remarks>
public sealed partial class NftablesSocket : IDisposable
{
    private const int SendBytes = 512;
    private const int BufferBytesWanted = 1024 * 1024;
    private const int DumpTriesMax = 16;

    private static readonly TimeSpan AnswerLimit = TimeSpan.FromSeconds(30);

    private readonly SafeSocketHandle _handle;
    private uint _sequence;

    private NftablesSocket(SafeSocketHandle handle) => _handle = handle;

    internal delegate bool Answer(scoped in NetlinkMessage message);

    /// <summary>Opens a socket in the namespace of the calling thread.</summary>
    /// <exception cref="NetlinkException">The kernel does not support nfnetlink.</exception>
    public static NftablesSocket Open()
    {
        SafeSocketHandle handle = NetlinkHandle.Open(NetlinkHandle.ProtocolNetfilter, [], BufferBytesWanted);
        try
        {
            NetlinkHandle.SetOption(handle, LibC.SOL_NETLINK, LibC.NETLINK_CAP_ACK, 1, "ask for short acknowledgements");
            NetlinkHandle.SetTimeouts(handle, AnswerLimit);
            return new NftablesSocket(handle);
        }
        catch
        {
            handle.Dispose();
            throw;
        }
    }

    /// <summary>Opens a socket in another namespace.</summary>
    public static NftablesSocket Open(NetworkNamespace ns) => ns.Run(Open);

    /// <summary>
    /// Returns the generation of the namespace's ruleset. Every committed transaction increments it, by any program and for any table, and it skips 0. As long
    /// as the generation is unchanged, tables, chains, rules, sets and manually added set elements are unchanged. Packets do not increment it. Therefore it
    /// does not cover counters, elements with a timeout, and sets to which rules add elements.
    /// </summary>
    /// <remarks>See <c>base_seq</c> in <c>nf_tables_commit</c> and <c>nf_tables_getgen</c> (net/netfilter/nf_tables_api.c).</remarks>
    /// <exception cref="NetlinkException">EPERM if the process lacks CAP_NET_ADMIN. Other errors mean that the kernel does not support nftables.</exception>
    public uint ReadGeneration()
    {
        uint? generation = null;
        Ask("read the generation of nftables", NftablesMessages.GetGeneration, 0, (ref _) => { }, (scoped in message) =>
        {
            generation = NftablesMessages.GenerationOf(message);
            return generation is not null;
        });
        return generation ?? throw NetlinkException.Malformed("the answer contains no nftables generation");
    }

    /// <summary>Returns the counters of all elements in a set that have one.</summary>
    /// <param name="family">NFPROTO_*: 1 inet, 7 bridge.</param>
    /// <exception cref="NetlinkException">ENOENT if the set does not exist. EAGAIN if the set changed during every attempt to read it.</exception>
    public IReadOnlyList<ElementCount> DumpCounts(byte family, string table, string set)
    {
        for (int attempt = 0; attempt < DumpTriesMax; attempt++)
        {
            List<ElementCount> counts = [];
            bool interrupted = Ask(
                "read the elements of a set",
                NftablesMessages.GetSetElements,
                Nlm.Dump,
                (ref writer) =>
                {
                    writer.PutString(NftablesMessages.ListTable, table);
                    writer.PutString(NftablesMessages.ListSet, set);
                },
                (scoped in message) =>
                {
                    NftablesMessages.ReadCounts(message, counts);
                    return false;
                },
                family);
            if (!interrupted)
            {
                return counts;
            }
        }

        throw new NetlinkException("read the elements of a set", new NetlinkError(Errno.EAGAIN, "it changes faster than it can be read"));
    }

    public void Dispose() => _handle.Dispose();

    internal delegate void RequestBody(ref MessageWriter writer);

    /// <summary>
    /// Sends one request and reads answers until the last one. The last answer is an acknowledgement, the end of a dump, or the message for which
    /// <paramref name="answer"/> returns true. Returns true if the ruleset changed during a dump (NLM_F_DUMP_INTR).
    /// </summary>
    internal bool Ask(string operation, ushort type, ushort flags, RequestBody body, Answer answer, byte family = 0)
    {
        Span<byte> buffer = stackalloc byte[SendBytes];
        var writer = new MessageWriter(buffer, type, (ushort)(flags | Nlm.Request));
        writer.Take(NftablesMessages.BodyBytes)[0] = family;
        body(ref writer);
        writer.Finish();
        uint sequence = ++_sequence;
        BinaryPrimitives.WriteUInt32LittleEndian(buffer[8..], sequence);
        NetlinkHandle.Send(_handle, buffer[..writer.Length]);
        bool interrupted = false;
        NetlinkException? failure = null;
        using var answers = ReceiveBuffer.Rent();
        while (true)
        {
            int received = NetlinkHandle.Receive(_handle, answers.Bytes);
            var reader = new MessageReader(answers.Bytes.AsSpan(0, received));
            while (reader.TryRead(out NetlinkMessage message))
            {
                if (message.Sequence != sequence)
                {
                    continue;
                }

                interrupted |= (message.Flags & Nlm.DumpInterrupted) != 0;
                if (message.Type is Nlm.Error or Nlm.Done)
                {
                    return (failure, ErrorDecoder.Decode(message)) switch
                    {
                        ({ } malformed, _) => throw malformed,
                        (_, { } error) => throw new NetlinkException(operation, error),
                        _ => interrupted,
                    };
                }

                try
                {
                    if (answer(message))
                    {
                        return interrupted;
                    }
                }
                catch (NetlinkException e)
                {
                    // Continue to read, because the kernel rejects the next dump while this one is incomplete.
                    failure ??= e;
                }
            }
        }
    }
}

using System.Buffers.Binary;
using Kcore.Netlink.Interop;
using Kcore.Netlink.Messages;
using Kcore.Netlink.Route;

namespace Kcore.Netlink.Nftables;

public sealed partial class NftablesSocket
{
    /// <summary>Returns the port id by which notifications name this socket.</summary>
    /// <inheritdoc cref="ReadGeneration" path="/exception"/>
    public int ReadPort()
    {
        int port = 0;
        Ask("read the generation of nftables", NftablesMessages.GetGeneration, 0, (ref _) => { }, (scoped in message) =>
        {
            port = message.Port;
            return true;
        });
        return port;
    }

    /// <summary>Returns whether a socket owns the table, and whether the table outlives it. Null if there is no such table.</summary>
    /// <param name="family">NFPROTO_*: 1 inet, 7 bridge.</param>
    /// <inheritdoc cref="ReadGeneration" path="/exception"/>
    public TableHold? ReadHold(byte family, string table)
    {
        TableHold? hold = null;
        try
        {
            Ask("read a table of nftables", NftablesMessages.GetTable, 0, (ref writer) => writer.PutString(NftablesMessages.TableName, table), Read, family);
            return hold;
        }
        catch (NetlinkException e) when (e.Errno == Errno.ENOENT)
        {
            return null;
        }

        bool Read(scoped in NetlinkMessage message)
        {
            ReadOnlySpan<byte> flags = NftablesMessages.Find(message.Attributes(NftablesMessages.BodyBytes), NftablesMessages.TableFlags);
            hold = flags.Length == 4 ? (TableHold)BinaryPrimitives.ReadInt32BigEndian(flags) & TableHold.Locked : TableHold.None;
            return true;
        }
    }

    /// <summary>Applies a transaction. This socket owns the tables that get <see cref="TableHold.Owner"/>, until it is closed.</summary>
    /// <exception cref="NetlinkException">The kernel refused the transaction and changed nothing.</exception>
    public void Commit(NftablesBatch batch) => Send(batch, commits: true);

    /// <summary>Asks the kernel whether it would accept a transaction. Changes nothing.</summary>
    /// <exception cref="NetlinkException">The kernel would refuse the transaction.</exception>
    public void Check(NftablesBatch batch) => Send(batch, commits: false);

    /// <summary>The kernel handles the batch before <c>sendto</c> returns, and answers only with errors (net/netfilter/nfnetlink.c).</summary>
    private void Send(NftablesBatch batch, bool commits)
    {
        ArgumentNullException.ThrowIfNull(batch);
        byte[] bytes = batch.ToBytes(commits);
        NetlinkHandle.RaiseBuffer(_handle, LibC.SO_SNDBUFFORCE, LibC.SO_SNDBUF, Math.Max(bytes.Length, BufferBytesWanted));
        using var answers = ReceiveBuffer.Rent();
        Discard();
        NetlinkHandle.Send(_handle, bytes);
        try
        {
            var reader = new MessageReader(answers.Bytes.AsSpan(0, NetlinkHandle.TryReceive(_handle, answers.Bytes)));
            if (reader.TryRead(out NetlinkMessage message) && ErrorDecoder.Decode(message) is { } error)
            {
                throw new NetlinkException("change the tables of nftables", error);
            }
        }
        finally
        {
            Discard();
        }

        void Discard()
        {
            Span<byte> start = stackalloc byte[MessageWriter.HeaderBytes];
            while (NetlinkHandle.TryDiscard(_handle, start))
            {
            }
        }
    }
}

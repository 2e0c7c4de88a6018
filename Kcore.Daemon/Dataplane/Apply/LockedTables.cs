using System.Collections.Frozen;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Dataplane.Observed;
using Kcore.Daemon.Programs;
using Kcore.Netlink;
using Kcore.Netlink.Nftables;
using Kcore.Transfers.Programs;

namespace Kcore.Daemon.Dataplane.Apply;

/// <summary>
/// Keeps the tables of Kcore through a <c>flush ruleset</c> of another program. The kernel skips tables that a netlink socket owns, and accepts changes
/// only from this socket. So nft only compiles the changes, and this class sends them. Where the kernel cannot lock tables, nft writes them.
/// See docs/decisions/locked-tables.md.
/// </summary>
/// <param name="isWanted">False if the operator has switched locking off.</param>
internal sealed class LockedTables(HomeNamespace home, NftProcess nft, bool isWanted) : INftables, IDisposable
{
    /// <summary>Makes the skeleton differ from every wanted one, because only a replacement changes the flags of a table.</summary>
    public const string OtherFlags = "tables with other flags";

    private const string Probe = "table inet kcore_probe {\n}\ndelete table inet kcore_probe\ntable inet kcore_probe {\n}\n";

    private NftablesSocket? _socket;
    private volatile int _port;
    private volatile Locking _locking = isWanted ? Locking.Unknown : Locking.Off;

    /// <summary>Thread-safe.</summary>
    public Locking Locking => _locking;

    private NftablesSocket Socket
    {
        get
        {
            if (_socket is null)
            {
                _socket = home.Run(NftablesSocket.Open);
                _port = _socket.ReadPort();
            }

            return _socket;
        }
    }

    /// <summary>True if a transaction from this netlink port is one of this daemon. Thread-safe.</summary>
    public bool IsOwn(int port) => (port != 0 && port == _port) || nft.IsOwn(port);

    /// <summary>
    /// Locks the tables that an earlier daemon has left, without a change of their content. This must precede every listing, because nft 1.0.6 prints invalid
    /// JSON for such a table until it has an owner again.
    /// </summary>
    public void Adopt()
    {
        NftablesBatch batch = new();
        foreach (string family in NftSkeleton.Families.Where(f => HoldOf(f) == TableHold.Persist))
        {
            batch.AddTable(NftSkeleton.Protocol(family), NftSkeleton.TableName, TableHold.Locked);
        }

        try
        {
            Commit(batch);
        }
        catch (DataplaneException)
        {
            // The next read finds that the flags differ, and the pass replaces the tables or reports why it cannot.
        }
    }

    public async Task<NftTables?> ReadAsync(CancellationToken cancellationToken)
    {
        Adopt();
        if (await nft.ReadAsync(cancellationToken) is not { } tables)
        {
            return null;
        }

        TableHold wanted = await LocksAsync(cancellationToken) ? TableHold.Locked : TableHold.None;
        return NftSkeleton.Families.All(f => (HoldOf(f) ?? wanted) == wanted) ? tables : tables with { Skeleton = tables.Skeleton.Add(OtherFlags) };
    }

    public Task<ForeignRuleset> ReadForeignAsync(CancellationToken cancellationToken) => nft.ReadForeignAsync(cancellationToken);

    public async Task ReplaceAsync(NftTables? tables, NftTables? before, CancellationToken cancellationToken)
    {
        try
        {
            if (await LocksAsync(cancellationToken))
            {
                await ReplaceLockedAsync(tables, before, cancellationToken);
            }
        }
        catch (DataplaneException) when (_locking == Locking.UnknownNft)
        {
            // Nothing was sent, and nft writes the tables itself from now on.
        }

        if (_locking != Locking.On)
        {
            await ReplaceByNftAsync(tables, before, cancellationToken);
        }
    }

    public async Task ChangeAsync(
        IEnumerable<(string Set, string Element)> gone, IEnumerable<(string Set, string Element)> added, CancellationToken cancellationToken)
    {
        if (!await LocksAsync(cancellationToken))
        {
            await nft.ChangeAsync(gone, added, cancellationToken);
            return;
        }

        await ChangeLockedAsync(extension: "", [.. gone], [.. added], cancellationToken);
    }

    /// <summary>The tables stay in the kernel without an owner.</summary>
    public void Dispose()
    {
        ForkLock.Hold(() => _socket?.Dispose());
        (_socket, _port) = (null, 0);
    }

    private async Task ReplaceLockedAsync(NftTables? tables, NftTables? before, CancellationToken cancellationToken)
    {
        if (tables is null || before is null || !await TryChangeAsync(before, tables, cancellationToken))
        {
            // Only nft can write an element with its counter.
            (string Set, string Element)[] elements = [.. tables?.Elements.SelectMany(s => s.Value, (s, e) => (s.Key, e)) ?? []];
            Encoded[] direct = Encode(elements.Where(e => before?.Counts.ContainsKey(e) != true));
            string text = NftText.Removal(present: [])
                + NftText.Definition(tables, before?.Counts, direct.Select(e => e.Text).ToHashSet());
            await SendAsync([], text, direct, cancellationToken);
        }
    }

    private async Task<bool> TryChangeAsync(NftTables before, NftTables tables, CancellationToken cancellationToken)
    {
        if (NftText.Difference(before, tables) is not var (extension, gone))
        {
            return false;
        }

        try
        {
            await ChangeLockedAsync(extension, gone, [.. tables.Except(before)], cancellationToken);
            return true;
        }
        catch (DataplaneException)
        {
            return false;
        }
    }

    private Task ChangeLockedAsync(
        string extension, (string Set, string Element)[] old, (string Set, string Element)[] wanted, CancellationToken cancellationToken)
    {
        Encoded[] deleted = Encode(old), created = Encode(wanted);
        string rest = NftText.Change(old.Except(deleted.Select(e => e.Text)), wanted.Except(created.Select(e => e.Text)));
        return SendAsync(deleted, extension + rest, created, cancellationToken);
    }

    private Task ReplaceByNftAsync(NftTables? tables, NftTables? before, CancellationToken cancellationToken)
    {
        string[] locked = [.. NftSkeleton.Families.Where(f => HoldOf(f) is not (null or TableHold.None))];
        if (locked.Length == 0)
        {
            return nft.ReplaceAsync(tables, before, cancellationToken);
        }

        // An earlier daemon has locked the tables. nft may replace them once they have no owner.
        Dispose();
        return nft.ApplyAsync(NftText.Removal(locked) + NftText.Definition(tables, before?.Counts, FrozenSet<(string, string)>.Empty), cancellationToken);
    }

    /// <summary>Sends one transaction. Deletions come first, because a key of a map can get another value.</summary>
    private async Task SendAsync(Encoded[] deleted, string text, Encoded[] added, CancellationToken cancellationToken)
    {
        NftablesBatch batch = new();
        PerSet(deleted, batch.DeleteElements);
        try
        {
            await (text.Length == 0 ? Task.CompletedTask : nft.CompileAsync(text, batch, cancellationToken));
        }
        catch (NetlinkException e)
        {
            // An upgrade of nft may have changed the format, possibly only for messages that the probe lacks.
            _locking = Locking.UnknownNft;
            throw new DataplaneException(e.Message, e);
        }

        PerSet(added, batch.AddElements);
        Commit(batch);
    }

    private void Commit(NftablesBatch batch)
    {
        try
        {
            if (!batch.IsEmpty)
            {
                Socket.Commit(batch);
            }
        }
        catch (NetlinkException e)
        {
            throw new DataplaneException(e.Message, e);
        }
    }

    /// <summary>Finds out once whether nft and the kernel can lock a table.</summary>
    /// <exception cref="DataplaneException">nft does not work at all.</exception>
    private async Task<bool> LocksAsync(CancellationToken cancellationToken)
    {
        if (_locking == Locking.Unknown)
        {
            try
            {
                NftablesBatch batch = new();
                await nft.CompileAsync(Probe, batch, cancellationToken);
                Socket.Check(batch);
                _locking = Locking.On;
            }
            catch (NetlinkException e)
            {
                _locking = e.Errno == Errno.EBADMSG ? Locking.UnknownNft : Locking.OldKernel;
            }
        }

        return _locking == Locking.On;
    }

    /// <summary>Returns null if the table does not exist, or if the kernel has no nftables. nft reports the latter.</summary>
    private TableHold? HoldOf(string family)
    {
        try
        {
            return Socket.ReadHold(NftSkeleton.Protocol(family), NftSkeleton.TableName);
        }
        catch (NetlinkException)
        {
            return null;
        }
    }

    private static Encoded[] Encode(IEnumerable<(string Set, string Element)> elements) =>
        [.. elements.Select(e => ElementBytes.Of(e.Set, e.Element) is { } bytes ? new Encoded(e, bytes) : null).OfType<Encoded>()];

    private static void PerSet(Encoded[] elements, Action<byte, string, string, IEnumerable<SetElement>> put)
    {
        foreach (IGrouping<string, SetElement> set in elements.GroupBy(e => e.Text.Set, e => e.Bytes, StringComparer.Ordinal))
        {
            string[] name = set.Key.Split(' ');
            put(NftSkeleton.Protocol(name[0]), NftSkeleton.TableName, name[1], set);
        }
    }

    private sealed record Encoded((string Set, string Element) Text, SetElement Bytes);
}

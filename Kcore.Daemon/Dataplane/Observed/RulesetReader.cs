using System.Collections.Immutable;
using Kcore.Daemon.Dataplane.Apply;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Programs;
using Kcore.Netlink;
using Kcore.Netlink.Nftables;

namespace Kcore.Daemon.Dataplane.Observed;

/// <summary>
/// Reads the nftables tables of Kcore and of other programs, and caches them, because reading starts processes. The kernel increases the generation number of
/// its ruleset with every committed transaction. The cache is valid while that number is unchanged. That of the tables of Kcore also stays valid if other
/// programs have changed only their own tables (<see cref="RulesetCommits"/>). The number is read before the tables, so a change during the read causes another
/// read next time. Tables written by this class are cached as well. If the kernel does not provide the number, nothing is cached.
/// </summary>
/// <remarks>
/// <c>nf_tables_commit</c> (net/netfilter/nf_tables_api.c) increases the number (<c>base_seq</c>) shortly before the change becomes visible (<c>gencursor</c>).
/// A read between the two would cache the old tables under the new number. The kernel sends its notification after both, so the caller must invalidate the
/// cache with <see cref="Invalidate"/> when a notification reports a change by another program.
/// </remarks>
internal sealed class RulesetReader(HomeNamespace home, INftables nft, RulesetCommits? commits = null) : IDisposable
{
    private static readonly ImmutableArray<NftSkeleton.SetDefinition> _counting = [.. NftSkeleton.Sets.Where(s => s.Counts)];

    private NftablesSocket? _socket;
    private (uint Number, NftTables? Tables)? _own;
    private (uint Number, ForeignRuleset Rules)? _foreign;

    /// <summary>Returns the tables of Kcore with their present counters. Null if there are none.</summary>
    /// <exception cref="DataplaneException">The tables cannot be read.</exception>
    public async Task<NftTables?> ReadAsync(CancellationToken cancellationToken)
    {
        uint? number = Number();
        if (IsKnown(number) && Counted(_own!.Value.Tables) is (true, var counted))
        {
            return Keep(counted);
        }

        NftTables? tables = await nft.ReadAsync(cancellationToken);

        // The listing does not contain the elements that rules add.
        tables = number is not null && Counted(tables) is (true, var present) ? present : tables;
        _own = number is { } at ? (at, tables) : null;
        return tables;
    }

    /// <summary>Returns the cached tables of Kcore with their present counters. Starts no process.</summary>
    /// <returns>Null if the tables are not cached or the kernel does not provide the counters.</returns>
    public NftTables? Count() =>
        Number() is not null && _own is { } known && Counted(known.Tables) is (true, var counted) ? Keep(counted) : null;

    /// <summary>
    /// Invalidates the cache, because another program has changed the ruleset. The next call reads it again, whatever the generation number is.
    /// </summary>
    public void Invalidate() => (_own, _foreign) = (null, null);

    /// <summary>Like <see cref="Invalidate"/>, but only for the tables of other programs.</summary>
    public void InvalidateForeign() => _foreign = null;

    /// <summary>Returns the chains and rules of all programs, without the elements of sets.</summary>
    /// <exception cref="DataplaneException">The ruleset cannot be read.</exception>
    public async Task<ForeignRuleset> ReadForeignAsync(CancellationToken cancellationToken)
    {
        uint? number = Number();
        if (_foreign is { } known && known.Number == number)
        {
            return known.Rules;
        }

        ForeignRuleset rules = await nft.ReadForeignAsync(cancellationToken);
        _foreign = number is { } at ? (at, rules) : null;
        return rules;
    }

    /// <summary>Replaces the tables of Kcore in one transaction. Null removes them.</summary>
    /// <param name="before">The tables that are replaced. Their counters are carried over.</param>
    /// <exception cref="DataplaneException">The kernel refused the transaction and changed nothing.</exception>
    public async Task ReplaceAsync(NftTables? tables, NftTables? before, CancellationToken cancellationToken)
    {
        uint? number = Number();
        bool isCurrent = before is null || IsKnown(number);
        if (isCurrent && Counted(before) is (true, var counted))
        {
            before = counted;
        }

        await nft.ReplaceAsync(tables, before, cancellationToken);

        if (number is { } at)
        {
            Committed(at, tables);
            _own = isCurrent ? _own : null;
        }
    }

    /// <summary>Removes and adds elements of the tables of Kcore. The effort does not depend on the number of the other elements.</summary>
    /// <returns>The tables afterwards. Null if nothing was changed, because the tables are not cached or another program has changed the ruleset.</returns>
    /// <exception cref="DataplaneException">The kernel refused the transaction and changed nothing.</exception>
    public async Task<NftTables?> ChangeAsync(
        ImmutableArray<(string Set, string Element)> gone, ImmutableArray<(string Set, string Element)> added, CancellationToken cancellationToken)
    {
        if (Number() is not { } number || !IsKnown(number) || _own is not { Tables: { } tables })
        {
            return null;
        }

        if (gone.IsEmpty && added.IsEmpty)
        {
            return tables;
        }

        await nft.ChangeAsync(gone, added, cancellationToken);
        NftTables changed = tables.With(gone, added);
        Committed(number, changed);
        return changed;
    }

    /// <summary>Returns whether the cached tables of Kcore are those of this generation.</summary>
    private bool IsKnown(uint? number)
    {
        if (number is not { } now || _own is not { } known || (known.Number != now && commits?.AreSame(known.Number, now) != true))
        {
            return false;
        }

        _own = (now, known.Tables);
        return true;
    }

    /// <summary>
    /// Updates the cache after a transaction. If the number has increased by exactly one, no other program has committed anything, so nothing has to be read.
    /// </summary>
    private void Committed(uint before, NftTables? tables)
    {
        if (Number() == before + 1)
        {
            _own = (before + 1, tables);
            _foreign = _foreign is { } foreign && foreign.Number == before ? (before + 1, foreign.Rules) : null;
        }
    }

    /// <summary>Returns the names of the tables of legacy iptables, which nft does not show. Empty if there are none.</summary>
    public string ReadLegacyTables() => home.Run(() =>
    {
        try
        {
            return string.Join(' ', File.ReadAllText("/proc/thread-self/net/ip_tables_names").Split('\n', StringSplitOptions.RemoveEmptyEntries));
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return "";
        }
    });

    public void Dispose() => _socket?.Dispose();

    /// <summary>Caches new counters, so that <see cref="ChangeAsync"/> does not return older ones.</summary>
    private NftTables? Keep(NftTables? counted)
    {
        _own = _own is { } known ? (known.Number, counted) : null;
        return counted;
    }

    private uint? Number()
    {
        try
        {
            _socket ??= home.Run(NftablesSocket.Open);
            return _socket.ReadGeneration();
        }
        catch (NetlinkException)
        {
            // Close the socket after an error, because it may still hold a part of an answer.
            Forget();
            return null;
        }
    }

    /// <summary>
    /// Returns the same tables with present counters. Returns false if the counters cannot be read, for example because a set no longer exists.
    /// </summary>
    private (bool Read, NftTables? Tables) Counted(NftTables? tables)
    {
        if (tables is null)
        {
            return (true, null);
        }

        try
        {
            ImmutableDictionary<(string Set, string Element), FrameCount>.Builder counts = ImmutableDictionary.CreateBuilder<(string Set, string Element), FrameCount>();
            foreach (NftSkeleton.SetDefinition set in _counting.Where(s => tables.Elements.TryGetValue(s.Key, out ImmutableSortedSet<string>? elements) && (!elements.IsEmpty || s.Memory is not null)))
            {
                // The sets of ports have elements for each guest of the host, and nearly all of them have counted nothing.
                foreach (ElementCount count in _socket!.DumpCounts(NftSkeleton.Protocol(set.Family), NftSkeleton.TableName, set.Name).Where(c => c.Packets > 0 || set.Type != "ifname"))
                {
                    counts[(set.Key, ElementText.Of(set.Type, count.Key.Span, count.LastKey.Span))] = new FrameCount(count.Packets, count.Bytes) { Expires = count.Expires };
                }
            }

            return (true, tables with { Counts = counts.ToImmutable() });
        }
        catch (NetlinkException)
        {
            Forget();
            return (false, null);
        }
    }

    private void Forget()
    {
        _socket?.Dispose();
        _socket = null;
    }
}

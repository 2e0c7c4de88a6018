using Kcore.Daemon.Dataplane.Observed;

namespace Kcore.Daemon.Dataplane.Apply;

/// <summary>Reads and replaces complete nftables tables. Each call may start a process.</summary>
internal interface INftables
{
    /// <summary>Returns the tables of Kcore. Null if there are none.</summary>
    /// <exception cref="DataplaneException">The tables cannot be read.</exception>
    Task<NftTables?> ReadAsync(CancellationToken cancellationToken);

    /// <summary>Returns the chains and rules of all programs, without the elements of sets.</summary>
    /// <exception cref="DataplaneException">The ruleset cannot be read or is too large.</exception>
    Task<ForeignRuleset> ReadForeignAsync(CancellationToken cancellationToken);

    /// <summary>Replaces the tables of Kcore in one transaction. Null removes them.</summary>
    /// <param name="before">The tables that are replaced. Their counters are carried over.</param>
    /// <exception cref="DataplaneException">The kernel refused the transaction and changed nothing.</exception>
    Task ReplaceAsync(NftTables? tables, NftTables? before, CancellationToken cancellationToken);

    /// <summary>Removes and adds elements in one transaction.</summary>
    /// <exception cref="DataplaneException">The kernel refused the transaction and changed nothing.</exception>
    Task ChangeAsync(IEnumerable<(string Set, string Element)> gone, IEnumerable<(string Set, string Element)> added, CancellationToken cancellationToken);
}

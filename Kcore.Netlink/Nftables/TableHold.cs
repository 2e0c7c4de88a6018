namespace Kcore.Netlink.Nftables;

/// <summary>The flags NFT_TABLE_F_OWNER and NFT_TABLE_F_PERSIST of a table (linux/netfilter/nf_tables.h).</summary>
[Flags]
public enum TableHold
{
    None = 0,

    /// <summary>Only one socket may change the table, and <c>flush ruleset</c> of other sockets skips it.</summary>
    Owner = 2,

    /// <summary>If the owner is closed, the table stays, and another socket can adopt it. Needs Linux 6.9. Only a new table can get this flag.</summary>
    Persist = 4,

    Locked = Owner | Persist,
}

namespace Kcore.Daemon.Dataplane.Apply;

/// <summary>Whether other programs are kept from changing or flushing the tables of Kcore, and why not.</summary>
internal enum Locking
{
    /// <summary>The daemon has not read or written a table yet.</summary>
    Unknown,
    On,

    /// <summary>The setting <c>lockTables</c> is false.</summary>
    Off,

    /// <summary>The kernel lacks the table flag <c>persist</c>.</summary>
    OldKernel,

    /// <summary>nft prints its messages in an unknown format.</summary>
    UnknownNft,
}

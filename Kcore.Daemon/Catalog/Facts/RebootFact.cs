namespace Kcore.Daemon.Catalog.Facts;

/// <summary>The publishing node reboots on request. The fact stays afterwards, and means nothing after its deadline.</summary>
/// <param name="Epoch">The <see cref="Gossip.Member.Epoch"/> of the node before the reboot.</param>
/// <param name="Until">By the clock of that node.</param>
/// <param name="IsStopping">False while the node still migrates its VMs. Its death is a failure then.</param>
internal sealed record RebootFact(uint Epoch, DateTimeOffset Until, bool IsStopping)
{
    /// <summary>The firmware of a server can need several minutes.</summary>
    public static readonly TimeSpan Allowed = TimeSpan.FromMinutes(10);
}

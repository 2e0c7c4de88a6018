using System.Globalization;

namespace Kcore.Daemon.Vms.HighAvailability;

/// <summary>From when a replica is that does not count any more.</summary>
/// <param name="CompleteAt">The last moment at which it was known to have every flushed write.</param>
/// <param name="IsMixed">Whether a later update was interrupted.</param>
internal sealed record ReplicaAge(DateTimeOffset CompleteAt, bool IsMixed)
{
    public string Text(string vm, string node) =>
        $"the replica of VM '{vm}' on node {node} may lack what the guest wrote after "
        + CompleteAt.UtcDateTime.ToString("yyyy-MM-dd HH:mm:ss 'UTC'", CultureInfo.InvariantCulture)
        + (IsMixed ? " (its update was interrupted, so check the file systems of the guest)" : "");
}

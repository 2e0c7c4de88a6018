using System.Net;
using Kcore.Netlink.Route;

namespace Kcore.Daemon.Cluster.Addressing;

/// <summary>
/// Decides from the kernel's neighbour entry whether the default gateway answers ARP. <see cref="AddressProber"/> keeps the entry current. Not
/// thread-safe.
/// </summary>
internal sealed class GatewayWatch
{
    /// <summary>
    /// How long a gateway may be silent. The kernel sends three requests, one per second, before an entry fails (neigh/default/mcast_solicit and
    /// retrans_time_ms).
    /// </summary>
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(3);

    private IPAddress? _gateway;
    private TimeSpan? _silentSince;
    private bool _isDead;

    // False until an entry was seen that had not failed. The age of an earlier failure is unknown.
    private bool _isFailureNew;

    /// <summary>Returns whether the gateway has not answered for three seconds.</summary>
    /// <param name="gateway">The gateway with its current neighbour entry.</param>
    /// <param name="now">Time since any fixed moment.</param>
    public bool IsDead(DefaultGateway? gateway, TimeSpan now)
    {
        if (!Equals(gateway?.Address, _gateway))
        {
            (_gateway, _silentSince, _isFailureNew, _isDead) = (gateway?.Address, null, false, false);
        }

        // The kernel removes failed entries, and only the next request creates one again. That is no answer.
        if (_isDead && gateway?.Entry is null or NeighbourState.None)
        {
            return true;
        }

        return _isDead = IsSilent(gateway?.Entry, now);
    }

    private bool IsSilent(NeighbourState? entry, TimeSpan now)
    {
        if (entry is not (NeighbourState.Incomplete or NeighbourState.Failed))
        {
            (_silentSince, _isFailureNew) = (null, true);
            return false;
        }

        // If many packets are sent, the kernel starts new requests right after each failure. The entry is then rarely seen as failed, so count the
        // time without an answer too.
        _silentSince = _isFailureNew && entry == NeighbourState.Failed ? now - Timeout : _silentSince ?? now;
        return now - _silentSince >= Timeout;
    }
}

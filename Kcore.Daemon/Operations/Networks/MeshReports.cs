using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Dataplane.Mesh;
using Kcore.Daemon.Events;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;

namespace Kcore.Daemon.Operations.Networks;

/// <summary>Reports the encrypted mesh for <c>kctl</c>, and replaces the WireGuard key of this node.</summary>
internal sealed class MeshReports(LocalNode self, MeshKeys keys, Published<MeshStatus> status, EventLog events)
{
    /// <exception cref="RefusedException">FailedPrecondition if there is no key to replace, Internal if the new one cannot be stored.</exception>
    public ChangeReceipt Rotate()
    {
        if (keys.Current.Current.Key is null)
        {
            throw Errors.Precondition(
                $"node {self.Name} has no WireGuard key: no network is encrypted",
                Remedy.ListNetworksWide, "a node gets its key with the first network that has --encryption wireguard");
        }

        try
        {
            MeshKey key = keys.Rotate();
            events.Add(EventTypes.WireguardKeyRotated, $"node {self.Name} has a new WireGuard key, {key.Public}", self.Id.ToString());
            return new ChangeReceipt("rotated", "WireGuardKey", key.Public.ToString(), self.Name);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new RefusedException(ErrorCode.Internal, $"the new key could not be stored, and the old one stays: {e.Message}");
        }
    }

    /// <summary>Time of the last WireGuard handshake between this node and another one; null if there was none.</summary>
    public DateTimeOffset? LastHandshake(NodeId node, NodeFact? fact) =>
        node != self.Id && fact?.Wireguard is { } wireguard && status.Current.Handshakes.TryGetValue(wireguard.Key, out DateTimeOffset at) ? at : null;
}

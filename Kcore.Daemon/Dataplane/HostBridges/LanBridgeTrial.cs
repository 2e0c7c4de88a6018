using System.Net;

namespace Kcore.Daemon.Dataplane.HostBridges;

/// <summary>Moves the address of the host to a bridge, and keeps it there only if the host reaches what it reached before.</summary>
internal sealed class LanBridgeTrial(HostBridgeMover mover, HostBridgeScript script, ReachProbe probe)
{
    /// <summary>After this time, the host goes back without the daemon. The checks take 30 s at most.</summary>
    public static readonly TimeSpan Limit = TimeSpan.FromSeconds(60);

    /// <summary>Returns why the caller must move the address back, or null.</summary>
    /// <param name="nodes">The addresses of the other live nodes.</param>
    public async Task<string?> RunAsync(LanBridge to, IEnumerable<IPAddress> nodes, CancellationToken token)
    {
        Reach before = await probe.BeforeAsync(to.Card, nodes, token);
        IPAddress? address = HostBridgeMover.AddressesOf(to.Card).FirstOrDefault()?.Address;

        // A proven bridge does not wait for the DHCP server, which may still be booting after a power failure.
        return await mover.MoveAsync(to.Bridge, to.Card, to.Iaid, Limit, token)
            ?? await probe.LossAsync(to.Bridge, before, token)
            ?? (to.IsProven ? null : await script.AwaitLeaseAsync(to.Bridge, to.Card, token))
            ?? (address is null || Array.Exists(HostBridgeMover.AddressesOf(to.Bridge), a => a.Address.Equals(address)) ? null : $"{address} was missing")
            ?? await script.KeepAsync(to.Bridge, to.Card, token);
    }
}

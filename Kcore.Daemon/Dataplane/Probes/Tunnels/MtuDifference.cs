using System.Globalization;
using Kcore.Contracts;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Daemon.Findings;

namespace Kcore.Daemon.Dataplane.Probes.Tunnels;

/// <summary>
/// Detects that the underlay of this host has a smaller MTU than that of most other nodes. Probes from this host do not detect it, because its own packets pass
/// everywhere. But large frames from guests on the other nodes do not arrive.
/// </summary>
internal static class MtuDifference
{
    /// <param name="others">The size of the largest tunnel packet that each other node sends, in bytes.</param>
    /// <param name="narrowest">The smallest limit of all known cards and paths, in bytes.</param>
    /// <returns>Null if there is no problem.</returns>
    public static Finding? Of(Underlay local, IEnumerable<int> others, int narrowest)
    {
        (int mtu, int count) = others.Where(m => m > 0).CountBy(m => m).OrderByDescending(m => m.Value).ThenBy(m => m.Key).FirstOrDefault();
        string card = local.Advertised.Interface;
        Remedy? next = MtuAdvice.CommandFor(narrowest);
        string difference = string.Create(
            CultureInfo.InvariantCulture, $"{card} has MTU {local.Mtu}, {count} other node{(count == 1 ? " has" : "s have")} {mtu}");
        string raise = string.Create(CultureInfo.InvariantCulture, $"if the LAN carries it, raise the MTU of {card} to {mtu}");
        return local.Mtu >= mtu
            ? null
            : FindingKinds.MtuTooSmall.For($"the device {difference}: large frames of guests do not arrive here", next)
                .WithAdvice(raise + MtuAdvice.Alternative(next));
    }
}

using System.Net.NetworkInformation;
using Kcore.Daemon.Catalog.Naming;
using Kcore.TestKit;
using Kcore.TestKit.Lan;

namespace Kcore.Bench.Bystander;

/// <summary>Compares the forwarding entries in the kernel of the real node with the simulated hosts and guests.</summary>
internal sealed class KernelCheck(LanNode node, Population population)
{
    private const string Flood = "00:00:00:00:00:00";
    private static readonly TimeSpan Timeout = TimeSpan.FromMinutes(5);

    /// <summary>Waits until each tunnel has exactly one entry for each host, and one for each of its guests.</summary>
    /// <returns>The time until the overlay of the newest guest was complete.</returns>
    /// <exception cref="NotInTimeException">An entry is missing, or that of an ended guest stays.</exception>
    public async Task<TimeSpan> WaitAsync()
    {
        TimeSpan newest = await WaitAsync(population.Guests[^1].Overlay);
        foreach (Overlay overlay in population.Overlays)
        {
            await WaitAsync(overlay);
        }

        return newest;
    }

    private Task<TimeSpan> WaitAsync(Overlay overlay)
    {
        HashSet<FdbEntry> wanted =
        [
            .. population.Hosts.Select(host => new FdbEntry(Flood, host.Address.ToString())),
            .. population.Guests.Where(guest => guest.Overlay.Uid == overlay.Uid)
                .Select(guest => new FdbEntry(TextOf(guest.Nic.Mac), guest.Host.Address.ToString())),
        ];
        return Until.SeenAsync(Timeout, $"the kernel has the forwarding entries of {overlay.Name}", async () =>
        {
            IReadOnlyList<FdbEntry> found = await FdbEntry.OfAsync(node.Namespace, DerivedNames.VxlanDevice(overlay.Vni));
            int missing = wanted.Except(found).Count();
            int stale = found.Except(wanted).Count();
            return missing + stale == 0 ? null : $"{missing} are missing, {stale} are stale";
        });
    }

    private static string TextOf(PhysicalAddress mac) =>
        string.Join(':', mac.GetAddressBytes().Select(octet => Convert.ToHexStringLower([octet])));
}

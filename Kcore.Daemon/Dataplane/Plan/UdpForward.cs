using System.Collections.Immutable;
using System.Globalization;
using System.Net;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Dataplane.Entries;
using Kcore.Netlink.Conntrack;

namespace Kcore.Daemon.Dataplane.Plan;

/// <summary>
/// A change of a published UDP port. Only the first packet of a flow passes the rules for NAT, and the flow lasts as long as its client keeps sending. So the
/// flows that the new rules would treat differently must be deleted.
/// </summary>
/// <param name="Old">The guest before the change. Null if the port was not published.</param>
/// <param name="New">The guest after the change. Null if the port is no longer published.</param>
/// <param name="IsFar">True if the new guest is on another host. Its clients need the address of this host, so that the answers return here.</param>
internal sealed record UdpForward(IPEndPoint External, IPEndPoint? Old, IPEndPoint? New, bool IsFar)
{
    /// <summary>Returns the step that must follow the other steps of a plan. Empty if they concern no published UDP port.</summary>
    public static IEnumerable<DataplaneStep> Steps(DesiredState desired, NftTables? seen, IReadOnlyList<DataplaneStep> steps)
    {
        NftTables? wanted = steps.OfType<DataplaneStep.ReplaceNft>().LastOrDefault() is { } nft ? nft.Tables : seen;
        Dictionary<IPEndPoint, IPEndPoint> before = Ports(seen), after = Ports(wanted);
        if (before.Count + after.Count == 0)
        {
            return [];
        }

        // Flows that began while the chains were damaged can be wrong as well.
        bool isReplaced = seen is null || wanted is null || !seen.Skeleton.SequenceEqual(wanted.Skeleton, StringComparer.Ordinal);
        HashSet<IPAddress> moved =
            [.. steps.OfType<DataplaneStep.SetEntry>().Select(s => s.Entry).OfType<RemoteRoute>().Select(r => r.Destination.BaseAddress)];
        ImmutableArray<UdpForward> changes =
        [
            .. from port in before.Keys.Union(after.Keys)
               let old = before.GetValueOrDefault(port)
               let guest = after.GetValueOrDefault(port)
               where isReplaced || guest is null || !guest.Equals(old) || moved.Contains(guest.Address)
               select new UdpForward(port, old, guest, guest is not null && desired.Routes.Any(r => r.Value.Destination.BaseAddress.Equals(guest.Address))),
        ];
        return changes.IsEmpty ? [] : [new DataplaneStep.ForgetFlows(changes, new Origin("", null, "running clients must get what new ones get"))];
    }

    public bool IsStale(UdpFlow flow) => flow.Destination.Equals(External)
        ? New is null ? flow.Receiver.Equals(Old) : !flow.Receiver.Equals(New) || (IsFar && flow.SeenSource.Equals(flow.Source))

        // The former user of the port has sent the first packet, as peers of WireGuard do. The packets of the client then count as answers.
        : flow.SeenSource.Equals(External) && (flow.Source.Equals(New) ? IsFar : flow.Source.Equals(Old) || (Old is null && flow.Source.Equals(External)));

    /// <summary>Returns the guest of each published UDP port.</summary>
    private static Dictionary<IPEndPoint, IPEndPoint> Ports(NftTables? tables)
    {
        Dictionary<IPEndPoint, IPEndPoint> ports = [];
        foreach (string element in ((string[])[NftSkeleton.Published, NftSkeleton.Published6]).SelectMany(s => tables?.Elements.GetValueOrDefault(s) ?? []))
        {
            if (element.Split(' ') is [var address, ".", "udp", ".", var port, ":", var guest, ".", var guestPort]
                && (EndPoint(address, port), EndPoint(guest, guestPort)) is ({ } external, { } target))
            {
                ports[external] = target;
            }
        }

        return ports;
    }

    private static IPEndPoint? EndPoint(string address, string port) =>
        IPAddress.TryParse(address, out IPAddress? parsed) && ushort.TryParse(port, NumberStyles.None, CultureInfo.InvariantCulture, out ushort number)
            ? new IPEndPoint(parsed, number)
            : null;
}

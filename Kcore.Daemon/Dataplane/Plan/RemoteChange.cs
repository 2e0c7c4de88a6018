using System.Collections.Immutable;
using System.Net;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Dataplane.Entries;

namespace Kcore.Daemon.Dataplane.Plan;

/// <summary>
/// The entries for other nodes and their NICs that have come or gone. The kernel lists them only together with all other entries, so they are not read.
/// </summary>
internal sealed record RemoteChange(ImmutableArray<Wanted<KernelEntry>> New, ImmutableArray<KernelEntry> Gone)
{
    public static RemoteChange None { get; } = new([], []);

    public IEnumerable<KernelEntry> Entries => New.Select(n => n.Value).Concat(Gone);

    public IEnumerable<DataplaneStep> Steps => New.Select(DataplaneStep (n) => new DataplaneStep.SetEntry(n.Value, null, n.Origin))
        .Concat(Gone.Select(g => new DataplaneStep.RemoveEntry(g, new Origin("", null, g.WhyGone!))));

    /// <summary>Adds the difference between two versions of an overlay or of the transit network, apart from its NICs on this node.</summary>
    /// <returns>Null if anything else differs.</returns>
    public RemoteChange? With(WantedNetwork before, WantedNetwork now)
    {
        if (!Rest(before).HasSameObjects(Rest(now)))
        {
            return null;
        }

        Difference<Wanted<TunnelEntry>> macs = Difference.Between(before.TunnelEntries, now.TunnelEntries);
        Difference<Wanted<Neighbour>> neighbours = Difference.Between(before.Neighbours, now.Neighbours);
        Difference<Wanted<RemoteRoute>> routes = Difference.Between(before.Routes, now.Routes);

        // If two guests have the same address, only one has a neighbour entry, and the kernel has only its route.
        return HaveNeighbours(routes.New, neighbours.New) && HaveNeighbours(routes.Gone, neighbours.Gone)
            ? new RemoteChange([.. New, .. Of(macs.New), .. Of(neighbours.New), .. Of(routes.New)], [.. Gone, .. Of(routes.Gone).Concat(Of(neighbours.Gone)).Concat(Of(macs.Gone)).Select(g => g.Value)])
            : null;

        static WantedNetwork Rest(WantedNetwork network) => network with { TunnelEntries = [], Neighbours = [], Routes = [] };
    }

    /// <summary>True if no entry replaces another one, or concerns one of these NICs of this node. That happens when a NIC moves, and needs a complete comparison.</summary>
    public bool IsApartFrom(IEnumerable<LocalNicIntent> nics)
    {
        HashSet<object> keys = [], guests = [.. Entries.OfType<TunnelEntry>().Select(t => t.Mac), .. Entries.OfType<Neighbour>().Select(n => n.Address)];
        return Entries.All(e => keys.Add(e.Key)) && !nics.Any(n => guests.Contains(n.Mac) || (n.Address is { } address && guests.Contains(address)));
    }

    private static bool HaveNeighbours(ImmutableArray<Wanted<RemoteRoute>> routes, ImmutableArray<Wanted<Neighbour>> neighbours)
    {
        HashSet<IPAddress> addresses = [.. neighbours.Select(n => n.Value.Address)];
        return routes.All(r => addresses.Contains(r.Value.Destination.BaseAddress));
    }

    private static IEnumerable<Wanted<KernelEntry>> Of<T>(ImmutableArray<Wanted<T>> entries)
        where T : KernelEntry => entries.Select(e => new Wanted<KernelEntry>(e.Value, e.Origin));
}

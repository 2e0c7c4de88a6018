using System.Threading.Channels;
using Kcore.Daemon.Cluster.Discovery;
using Kcore.Daemon.Reconciliation;

namespace Kcore.Daemon.Cluster.Founding;

/// <summary>Passes mDNS sightings to the <see cref="Rendezvous"/>, on the loop that owns it.</summary>
/// <param name="wakes">An item ends the present or the next wait.</param>
internal sealed class SightingFeed(
    ChannelReader<DiscoveredPeer>? sightings, ChannelReader<bool> wakes, Rendezvous rendezvous, Neighbourhood neighbours,
    Func<TimeSpan> now)
{
    /// <summary>Waits for the first sighting, but not longer than the pause. Then processes all sightings.</summary>
    /// <param name="endsEarly">False to wait for the whole pause, and to process its sightings together.</param>
    public async Task WaitAsync(TimeSpan pause, TimeProvider time, bool endsEarly, CancellationToken token)
    {
        await FirstOf.WaitAsync(EndsOf, pause, time, token);
        wakes.TryRead(out _);
        while (sightings?.TryRead(out DiscoveredPeer? peer) ?? false)
        {
            neighbours.Saw(peer);
            rendezvous.Add(peer, now());
        }

        Task[] EndsOf(CancellationToken over) => endsEarly && sightings is not null
            ? [wakes.WaitToReadAsync(over).AsTask(), sightings.WaitToReadAsync(over).AsTask()]
            : [wakes.WaitToReadAsync(over).AsTask()];
    }
}

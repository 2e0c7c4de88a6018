using System.Threading.Channels;
using Kcore.Daemon.Cluster.Discovery;
using Kcore.Daemon.Reconciliation;

namespace Kcore.Daemon.Cluster.Founding;

/// <summary>Passes mDNS sightings to the <see cref="Rendezvous"/>, on the loop that owns it.</summary>
internal sealed class SightingFeed(ChannelReader<DiscoveredPeer>? sightings, Rendezvous rendezvous, Neighbourhood neighbours, Func<TimeSpan> now)
{
    /// <summary>Waits for the first sighting, but not longer than the pause. Then processes all sightings.</summary>
    /// <param name="endsEarly">False to wait for the whole pause, and to process its sightings together.</param>
    public async Task WaitAsync(TimeSpan pause, TimeProvider time, bool endsEarly, CancellationToken token)
    {
        await (endsEarly && sightings is not null
            ? FirstOf.WaitAsync(over => [sightings.WaitToReadAsync(over).AsTask()], pause, time, token)
            : Task.Delay(pause, time, token));
        while (sightings?.TryRead(out DiscoveredPeer? peer) ?? false)
        {
            neighbours.Saw(peer);
            rendezvous.Add(peer, now());
        }
    }
}

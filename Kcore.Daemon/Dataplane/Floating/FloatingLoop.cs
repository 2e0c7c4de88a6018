using System.Collections.Immutable;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Cluster.Founding;
using Kcore.Daemon.Dataplane.Facts;
using Kcore.Daemon.Events;
using Kcore.Daemon.Findings;
using Kcore.Daemon.Programs;
using Kcore.Daemon.Reconciliation;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Dataplane.Floating;

/// <summary>Learns floating addresses from the ARP frames of this node's guests, and publishes them as <see cref="FloatingClaims"/> decides.</summary>
internal sealed class FloatingLoop(
    LocalNode self,
    IOwnFacts cluster,
    ICatalog catalog,
    Published<IntendedState> intended,
    Published<ReconcileStatus> kernel,
    HomeNamespace home,
    EventLog events,
    TimeProvider time,
    ILogger logger) : HostReconciler("floating addresses", time, logger, FloatingClaims.Round), IDisposable
{
    private readonly GuestListeners _listeners = new(home, time);
    private readonly FloatingClaims _claims = new(self.Id);
    private Finding[] _findings = [];

    public override IEnumerable<Finding> Findings => [.. base.Findings, .. Volatile.Read(ref _findings)];

    public void Dispose() => _listeners.Dispose();

    protected override async Task CheckAsync(Watch read, CancellationToken token)
    {
        bool isMember = read.Read(cluster.State, s => s.Phase).Phase == ClusterPhase.Member;
        ReconcileStatus pass = kernel.Current;
        ImmutableArray<ArpReport> reports = await _listeners.ReadAsync(read.Read(intended, IntendedState.LocalNics).Intent);

        // A stored claim whose NIC is gone is no floating address, but the loop must still withdraw it.
        CatalogView view = read.Read(catalog.Current, s => (s.View.Floating, OwnClaims(s.View))).View;
        FloatingSteps steps = _claims.Next(isMember ? view : CatalogView.Empty, reports, Now);
        Volatile.Write(ref _findings, [.. steps.Findings]);
        _listeners.Probe(steps.Probes);
        if (!steps.Writes.IsEmpty)
        {
            // The next turn chooses slots and counters from the view, so it must contain these writes.
            await cluster.PutAsync(steps.Writes, token);
            await catalog.Current.WhenAsync(s => !OwnClaims(s.View).SequenceEqual(OwnClaims(view)), FloatingClaims.Round, Time, token);
        }

        foreach ((string network, string text) in steps.Moves)
        {
            events.Add(EventTypes.FloatingAddressMoved, text, self.Id.ToString(), network);
        }

        foreach (Task frames in _listeners.Pending)
        {
            read.Until(frames);
        }

        // The next pass of the data plane may create the missing devices.
        if (_listeners.IsIncomplete && !ReferenceEquals(read.Read(kernel), pass))
        {
            read.Within(TimeSpan.Zero);
        }

        if (steps.Next - Now is { } pause)
        {
            read.Within(pause > TimeSpan.Zero ? pause : TimeSpan.Zero);
        }
    }

    private ImmutableArray<FloatingFact> OwnClaims(CatalogView view) => view.Origins.GetValueOrDefault(self.Id)?.Floating ?? [];
}

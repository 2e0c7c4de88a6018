using System.Net;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Naming;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Cluster.Founding;
using Kcore.Daemon.Consensus;
using Kcore.Daemon.Events;
using Kcore.Daemon.Findings;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;
using Kcore.Netlink;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Dataplane.ClusterAddresses;

/// <summary>Runs the <see cref="AddressKeeper"/> of this node, publishes its result, and reports an address that no node has.</summary>
internal sealed class ClusterAddressLoop(
    LocalNode self, ICatalog catalog, IOwnFacts cluster, IConfirmedCatalog log, IAddressKernel kernel, EventLog events, TimeProvider time, ILogger logger)
    : HostReconciler("the address of the cluster", time, logger, _pace)
{
    private static readonly TimeSpan _pace = TimeSpan.FromSeconds(2), _paceWhileVacant = TimeSpan.FromMilliseconds(500);

    /// <summary>A move of the address takes less.</summary>
    private static readonly TimeSpan _lastingVacancy = TimeSpan.FromSeconds(15);

    private readonly AddressKeeper _keeper = new(self.Id, kernel, async token => (await log.ReadAsync(_pace, token)).Doubt is null, time);
    private TimeSpan? _vacantSince;
    private Finding[] _findings = [];

    public override IEnumerable<Finding> Findings => [.. base.Findings, .. Volatile.Read(ref _findings)];

    /// <summary>Runs the loop. At its end, the address stays for the restart of the daemon.</summary>
    public async Task KeepAsync(CancellationToken stoppingToken)
    {
        try
        {
            await RunAsync(stoppingToken);
        }
        catch (OperationCanceledException) when (stoppingToken.IsCancellationRequested)
        {
            try
            {
                _keeper.Linger();
            }
            catch (NetlinkException)
            {
                // The card is gone, and the address with it.
            }
        }
    }

    protected override async Task CheckAsync(Watch read, CancellationToken token)
    {
        // Until the stored catalog is loaded, the setting seems to be missing.
        CatalogSnapshot now = read.Read(catalog.Current, Outline);
        if (read.Read(cluster.State).Phase != ClusterPhase.Member || !now.View.Nodes.ContainsKey(self.Id))
        {
            return;
        }

        AddressElection? election = AddressElection.Of(now);
        ClusterAddressFact? published = AddressElection.FactOf(self.Id, now), fact = null;
        if (election is null || self.IsWitness)
        {
            _keeper.Release();
        }
        else
        {
            fact = await _keeper.FollowAsync(election, token);
        }

        if (fact != published)
        {
            await cluster.PutAsync([fact is null ? FactCodec.Withdraw(published!) : FactCodec.Publish(fact)], token);
            await catalog.Current.WhenAsync(s => AddressElection.FactOf(self.Id, s) == fact, _pace, Time, token);
            Record(published, fact);
        }

        _vacantSince = election is { Holder: null } ? _vacantSince ?? Now : null;
        Volatile.Write(ref _findings, election is null ? [] : [.. FindingsOf(election)]);
        if (election is not null)
        {
            read.Within(election.Holder is null && election.Chosen == self.Id ? _paceWhileVacant : _pace);
        }
    }

    private (bool IsKnown, IPAddress? Address, NodeId? Holder, NodeId? Chosen) Outline(CatalogSnapshot now)
    {
        var election = AddressElection.Of(now);
        return (now.View.Nodes.ContainsKey(self.Id), election?.Address, election?.Holder?.Node, election?.Chosen);
    }

    private void Record(ClusterAddressFact? before, ClusterAddressFact? now)
    {
        if (before is { Holds: true } && (now is not { Holds: true } || !now.Address.Equals(before.Address)))
        {
            string reason = now?.Obstacle is { } obstacle ? $": {obstacle}" : "";
            events.Add(
                EventTypes.ClusterAddressReleased, $"node {self.Name} has released the address {before.Address} of the cluster{reason}",
                self.Id.ToString());
        }

        if (now is { Holds: true })
        {
            events.Add(
                EventTypes.ClusterAddressTaken, $"node {self.Name} has the address {now.Address} of the cluster", self.Id.ToString());
        }
    }

    private IEnumerable<Finding> FindingsOf(AddressElection election)
    {
        if (Now - _vacantSince >= _lastingVacancy && election.Vacancy() is { } vacancy)
        {
            yield return FindingKinds.ClusterAddressVacant.For(vacancy, Remedy.ShowVoters) with
            { IsClusterWide = true };
        }

        if (_keeper.Stranger is { } stranger)
        {
            string mac = DerivedNames.MacText(stranger);
            string text = $"the machine {mac} uses the address {election.Address} of the cluster";
            yield return FindingKinds.ClusterAddressInUse.For(text, Remedy.Run("kctl set cluster --help"))
                .WithAdvice("change one of the two", ':');
        }
    }
}

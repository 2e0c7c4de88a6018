using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Events;
using Kcore.Daemon.Peers.Forwarding;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Vms.Records;
using Kcore.Gossip;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Operations.Usage;

/// <summary>
/// Lets the charts follow their VM. A node fetches the figures of each VM that has arrived from its former node. It also fetches those
/// of its replicas regularly, because the former node is dead after a failover.
/// </summary>
internal sealed class UsageHandover : HostReconciler
{
    private static readonly TimeSpan Pace = TimeSpan.FromMinutes(5), RequestLimit = TimeSpan.FromSeconds(10);

    private readonly LocalNode _self;
    private readonly ICatalog _catalog;
    private readonly VmTable _vms;
    private readonly UsageHistory _history;
    private readonly NodeProxy _proxy;
    private readonly Published<object> _arrivals = new(new object());

    /// <summary>When the figures of each replica were last fetched.</summary>
    private Dictionary<UInt128, DateTimeOffset> _fetched = [];

    /// <summary>The VMs that have arrived, each with the name of a former node that has not answered yet.</summary>
    private ImmutableHashSet<(UInt128 Vm, string Node)> _owed = [];

    private TimeSpan _replicasAt = Pace;

    public UsageHandover(
        LocalNode self, ICatalog catalog, VmTable vms, UsageHistory history, EventLog events, NodeProxy proxy, TimeProvider time,
        ILogger logger) : base("the charts of arriving VMs", time, logger)
    {
        (_self, _catalog, _vms, _history, _proxy) = (self, catalog, vms, history, proxy);
        events.Observe(NoteArrival);
    }

    protected override async Task CheckAsync(Watch read, CancellationToken token)
    {
        read.Read(_arrivals);
        CatalogSnapshot now = _catalog.Current.Current;
        foreach ((UInt128 vm, string name) in _owed)
        {
            Member? former = now.Members.FirstOrDefault(member => member.Name == name && member.Status != MemberStatus.Left);
            UsagePast? past = former is { IsActive: true } ? await TryFetchAsync(former.Id, vm, DateTimeOffset.UnixEpoch, token) : null;
            _history.Adopt(past is null ? [] : [past]);
            if (past is not null || former is null || _vms.Current.Current.Find(vm) is null)
            {
                ImmutableInterlocked.Update(ref _owed, all => all.Remove((vm, name)));
            }
        }

        if (Now >= _replicasAt)
        {
            await FetchReplicasAsync(now, token);
            _replicasAt = Now + Pace;
        }

        read.Within(_replicasAt - Now);
    }

    private async Task FetchReplicasAsync(CatalogSnapshot now, CancellationToken token)
    {
        IEnumerable<ProtectionFact> replicas = now.View.Protections.Values
            .Where(row => row.Copy == _self.Id && row.Ending == ReplicationEnd.None && now.MemberOf(row.Owner)?.IsActive == true);
        Dictionary<UInt128, DateTimeOffset> fetched = [];
        List<UsagePast> pasts = [];
        foreach (ProtectionFact row in replicas)
        {
            (DateTimeOffset since, DateTimeOffset begun) =
                (_fetched.GetValueOrDefault(row.Vm, DateTimeOffset.UnixEpoch), Time.GetUtcNow());
            UsagePast? past = await TryFetchAsync(row.Owner, row.Vm, since, token);
            fetched[row.Vm] = past is null ? since : begun - RecentUsage.Interval;
            pasts.AddRange(past is null ? [] : [past]);
        }

        _history.Adopt(pasts);
        _fetched = fetched;
    }

    /// <returns>Null if a later attempt may succeed.</returns>
    private async Task<UsagePast?> TryFetchAsync(NodeId node, UInt128 vm, DateTimeOffset since, CancellationToken token)
    {
        using var limit = new TimeLimit(RequestLimit, Time, token);
        try
        {
            string path = UsageEndpoints.PathOf(vm, since);
            return await _proxy.SendAsync(node, HttpMethod.Get, path, null, UsageJson.Default.UsagePast, caller: null, limit.Token);
        }
        catch (Exception e) when (e is RefusedException or IOException || limit.IsOver)
        {
            return null;
        }
    }

    private void NoteArrival(EventInfo e)
    {
        if (e.Type is not (nameof(EventTypes.VmArrived) or nameof(EventTypes.VmTakenOver)))
        {
            return;
        }

        VmRecord? vm = _vms.Current.Current.Find(e.Details.GetValueOrDefault("vm", ""));
        string? former = e.Details.GetValueOrDefault("from");
        if (vm is not null && former is not null)
        {
            ImmutableInterlocked.Update(ref _owed, all => all.Add((vm.Id, former)));
            _arrivals.Replace(new object());
        }
    }
}

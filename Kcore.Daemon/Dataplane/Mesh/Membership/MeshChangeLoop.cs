using System.Net;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Networks;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Cluster.Founding;
using Kcore.Daemon.Consensus;
using Kcore.Daemon.Dataplane.Probes.Mesh;
using Kcore.Daemon.Events;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Dataplane.Mesh.Membership;

/// <summary>Applies <see cref="MeshChange"/>, and begins a change for a joining node or a network that needs the mesh.</summary>
internal sealed class MeshChangeLoop(
    LocalNode self, ClusterLoop cluster, ClusterConsensus consensus, ICatalog catalog, MeshRoleLoop role, MeshPathLoop paths, EventLog events,
    TimeProvider time, ILogger logger) : HostReconciler("the change to or from the mesh", time, logger)
{
    private static readonly TimeSpan _pace = TimeSpan.FromSeconds(1), _requestTime = TimeSpan.FromSeconds(5);

    private static readonly Subscription _needs = Subscription.Nodes.And(FactKind.Claim);

    private MeshProgress _progress;
    private TimeSpan? _possibleSince;

    /// <summary>Writes the first step of a change, and waits until the catalog shows it.</summary>
    /// <param name="reason">For the event.</param>
    public Task BeginAsync(MeshSetting first, string reason, CancellationToken token) =>
        WriteAsync(first with { Step = catalog.Current.Current.View.ClaimCounter + 1, Failure = null }, reason, token);

    protected override async Task CheckAsync(Watch read, CancellationToken token)
    {
        bool isMember = read.Read(cluster.State).Phase == ClusterPhase.Member && !cluster.IsMoving;
        CatalogSnapshot now = read.Read(catalog.Current, facts => role.SettingIn(facts.View));
        (MeshCard From, TimeSpan At)? request = read.Read(paths.News, news => news.Request).Request;
        MeshSetting setting = role.SettingIn(now.View);
        if (!isMember)
        {
            return;
        }

        bool isAsked = paths.Now - request?.At < _requestTime;
        if (isAsked && consensus.KnowsUse && MeshMembers.StanceOf(setting, now, self.WireguardPort) == MeshStance.Off)
        {
            await PrepareAsync(setting, $"node {request!.Value.From.Name} can join only through it, and there are no guests", token);
            return;
        }

        MeshNeed? need = DueNeed(read);
        if (need is not null)
        {
            await PrepareAsync(setting, $"{need}; VMs that run keep their larger MTU until they start again", token);
            return;
        }

        if (!setting.IsChanging && setting.Failure is null)
        {
            return;
        }

        read.Within(_pace);
        _progress = _progress.After(setting.Step, MeshChange.Unready(setting, now), Now);
        FindLostNodes(setting, now);
        if (setting.IsChanging)
        {
            read.Read(catalog.Current, Subscription.AllButGuests);
        }

        MeshSetting? next = MeshChange.Next(setting, now, Now - _progress.At);
        if (next is not null)
        {
            string? reason = next.Failure is null ? null : $"the change was undone, because {next.Failure}";
            await WriteAsync(next, next.Mode == setting.Mode ? $"a host uses {setting.Range}, so it tries {next.Range}" : reason, token);
        }
    }

    /// <summary>Begins with the first range that is free in the catalog. The tests of the nodes can lead to a later one.</summary>
    private Task PrepareAsync(MeshSetting setting, string reason, CancellationToken token)
    {
        CatalogSnapshot now = catalog.Current.Current;
        IEnumerable<IPNetwork> free = MeshRanges.Options(setting, now).Where(range => MeshRanges.UserOf(range, now.View) is null);
        return BeginAsync(setting with { Mode = MeshMode.Preparing, Range = free.FirstOrDefault(setting.Range) }, reason, token);
    }

    /// <summary>The leader decides, because a node that has just joined may know a network before the settings of the cluster.</summary>
    private MeshNeed? DueNeed(Watch read)
    {
        CatalogSnapshot? now = consensus.LeadsNow(read) ? read.Read(catalog.Current, _needs) : null;
        if (now is null || !MeshNeed.Unmet(now).Any() || !AutomaticMesh.IsPossible(now, self.WireguardPort))
        {
            _possibleSince = null;
            return null;
        }

        read.Within(_pace);
        _possibleSince ??= Now;
        return AutomaticMesh.Due(now, Now - _possibleSince.Value);
    }

    /// <summary>After a failed change, gossip knows a lost node only at the address that does not work.</summary>
    private void FindLostNodes(MeshSetting setting, CatalogSnapshot now)
    {
        foreach (Member lost in now.Gossip.Members.Members.Where(m => m.Status == MemberStatus.Dead))
        {
            IPAddress? address = setting.IsAdvertised
                ? MeshMembers.AddressOf(lost.Id, now.View, setting.Range)
                : now.View.Nodes.GetValueOrDefault(lost.Id)?.HostAddress;
            if (address is not null && !address.Equals(lost.Endpoint.Address))
            {
                cluster.Introduce(new IPEndPoint(address, lost.Endpoint.Port));
            }
        }
    }

    private async Task WriteAsync(MeshSetting next, string? reason, CancellationToken token)
    {
        string name = MeshSetting.NameFor((cluster.State.Current.Cluster ?? throw new NoClusterException()).Id);
        await cluster.PutAsync([FactCodec.Publish(new SettingFact(name, next.Value, new ClaimStamp(next.Step, self.Id, 0)))], token);
        await catalog.Current.WhenAsync(facts => role.SettingIn(facts.View).Step >= next.Step, token);
        string? change = next.Mode switch
        {
            MeshMode.Preparing => "the cluster changes to the mesh",
            MeshMode.Testing => "the cluster leaves the mesh",
            MeshMode.TestingRange => $"the mesh changes to the range {next.OtherRange}",
            MeshMode.On => $"the mesh is on in {next.Range}",
            MeshMode.Off or MeshMode.Undoing => "the mesh is off",
            _ => null,
        };
        if (change is not null)
        {
            events.Add(EventTypes.MeshChanged, reason is null ? change : $"{change}: {reason}", self.Id.ToString());
        }
    }
}

using System.Net;
using System.Net.Sockets;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Networks;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Daemon.Cluster.Founding;
using Kcore.Daemon.Dataplane.Probes.Mesh;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Dataplane.Mesh.Membership;

/// <summary>
/// Decides what this node does with the mesh: nothing, joining through it, or being a member of it. It gives the <see cref="PathFinder"/>
/// its situation, and makes the node advertise its address in the mesh once the device has it.
/// </summary>
internal sealed class MeshRoleLoop(
    LocalNode self, NodeIdentity identity, ClusterLoop cluster, IClusterConsensus consensus, ICatalog catalog, UnderlayWatch underlay,
    MeshSeeds seeds, MeshKeys keys, MeshPathLoop paths, Published<MeshTask> task, Published<MeshStatus> device, TimeProvider time,
    ILogger logger) : HostReconciler("the role of this node in the mesh", time, logger)
{
    private static readonly Subscription _inputs = Subscription.AllBut([.. Subscription.GuestKinds, FactKind.Report]);

    private static readonly TimeSpan _seekingPace = TimeSpan.FromMilliseconds(500);

    /// <summary>An address of the token is greeted by TCP only after this time, so that a private network is preferred.</summary>
    private static readonly TimeSpan _headStart = TimeSpan.FromSeconds(2);

    private readonly Derived<CatalogView, ValueList<MeshMember>> _members = new(view => MeshMembers.Others(self.Id, view));
    private readonly Farewells _farewells = new();
    private (UInt128? Cluster, TimeSpan At)? _knockingSince;
    private TimeSpan? _departedAt;
    private bool _isLoaded;

    public Published<Entrance> Entrance { get; } = new(Membership.Entrance.None);

    /// <summary>True if the cluster has changed to the mesh while this daemon waited to join.</summary>
    public bool HasCausedChange { get; private set; }

    /// <summary>
    /// Returns the setting of this node's cluster. A node that has joined through the mesh does not have the catalog at once.
    /// </summary>
    public MeshSetting SettingIn(CatalogView view) =>
        (identity.Cluster is { } own ? MeshSetting.Of(view, own.Id) : null) ?? SettingWith(identity.MeshAddress);

    protected override Task CheckAsync(Watch read, CancellationToken token)
    {
        ClusterState state = read.Read(cluster.State);

        // Guests decide whether a cluster may change to the mesh by itself, and whether a single node gives way to another cluster.
        read.Read(catalog.Current, facts => (MeshMembers.HasGuests(facts.View), facts.View.TransitRange));
        CatalogSnapshot now = consensus.HasOtherNodes ? read.Read(catalog.Current, _inputs) : read.Read(catalog.Current);
        MeshNews news = read.Read(paths.News);
        read.Read(identity.Mesh);
        read.Read(keys.Current);
        read.Read(underlay.Current);
        read.Read(seeds.Current);
        if (news.IsRemoved && identity.Departure == Departure.None)
        {
            identity.Depart();
        }

        _isLoaded |= identity.Cluster is null || now.Gossip.Members.Find(self.Id) is not null;
        if (identity.Departure != Departure.None)
        {
            Depart(read);
        }
        else if (_isLoaded && IsSeeking(news))
        {
            Seek(state, news, read);
        }
        else if (_isLoaded && (state.Phase == ClusterPhase.Member || identity.MeshAddress is not null))
        {
            BeMember(now, read);
        }

        return Task.CompletedTask;
    }

    private static MeshSetting SettingWith(IPAddress? address) =>
        address is null ? new MeshSetting(MeshMode.Off) : new MeshSetting(MeshMode.On) { Range = MeshAddresses.RangeOf(address) };

    private void Depart(Watch read)
    {
        _departedAt ??= Now;
        TimeSpan rest = _departedAt.Value + Farewells.Grace - Now;
        if (rest > TimeSpan.Zero && underlay.Current.Current.IsInMesh && task.Current.Situation is not null)
        {
            read.Within(rest);
            return;
        }

        Take(situation: null, isAdvertised: false, Membership.Entrance.None, read);
    }

    /// <summary>Without a token, an empty cluster of one node gives way as in a LAN: to one in use, or to an older one.</summary>
    private bool IsSeeking(MeshNews news)
    {
        if (identity.Cluster is not { } own || cluster.IsMoving)
        {
            return true;
        }

        return consensus is { IsInUse: false, HasOtherNodes: false } && identity.MeshAddress is null
            && news.Greetings.Any(g => g.From.Cluster != own.Id && (g.From.Stance != MeshStance.Off || g.From.Cluster < own.Id));
    }

    private void Seek(ClusterState state, MeshNews news, Watch read)
    {
        read.Within(_seekingPace);
        UInt128? target = identity.TokenCluster;
        ValueList<IPEndPoint> own = MeshMembers.OwnEndpoints(underlay.Current.Current, self.WireguardPort);
        ValueList<IPEndPoint> endpoints = seeds.Current.Current.Seeds;
        if (_knockingSince is null || _knockingSince.Value.Cluster != target || endpoints is [])
        {
            _knockingSince = (target, paths.Now);
        }

        Greeting[] greetings =
            [.. news.Greetings.Where(g => g.From.Cluster == (target ?? g.From.Cluster) && g.From.Cluster != identity.Cluster?.Id)];
        var plain = new PlainJoin(cluster.HasMetMember, state.Refused?.Refusal, own);
        Entrance entrance = Membership.Entrance.Of(greetings, plain, endpoints is [] ? null : _knockingSince.Value.At, paths.Now);
        entrance = entrance with { Considered = plain.Refusal };
        HasCausedChange |= entrance.Step == EntranceStep.Waiting;
        bool needsMesh = entrance.Step is EntranceStep.Waiting or EntranceStep.Refused;
        MeshCard card = Card(
            target ?? 0, needsMesh ? MeshStance.NeedsMesh : MeshStance.Seeking,
            entrance.Step == EntranceStep.Entering ? MeshAddresses.TemporaryOf(self.Id) : null,
            entrance.Member?.From.Range ?? MeshAddresses.DefaultRange);

        // A node without a token and without addresses to ask finds its cluster only in the LAN.
        bool listens = target is not null || endpoints is not [];
        Take(listens ? new MeshSituation(card, own) { Seeds = endpoints } : null, isAdvertised: true, entrance, read);
        foreach (Greeting greeting in greetings)
        {
            Introduce(greeting);
        }
    }

    /// <summary>Tells the cluster loop where a member accepts a request to join.</summary>
    private void Introduce(Greeting greeting)
    {
        MeshCard member = greeting.From;
        if (member.Stance == MeshStance.On && device.Current.Peers.Any(peer => peer.Node == member.Node && peer.Endpoint is not null))
        {
            cluster.Introduce(new IPEndPoint(member.AddressInRange!, member.GossipPort));
        }
        else if (!cluster.HasMetMember && greeting.Endpoint.AddressFamily == AddressFamily.InterNetwork
            && paths.Now - greeting.Since >= _headStart)
        {
            cluster.Introduce(new IPEndPoint(greeting.Endpoint.Address, member.GossipPort));
        }
    }

    private void BeMember(CatalogSnapshot now, Watch read)
    {
        _knockingSince = null;
        Underlay host = underlay.Current.Current;
        SeedEndpoints endpoints = seeds.Current.Current;
        MeshSetting setting = SettingIn(now.View);
        bool isInMesh = setting.Mode != MeshMode.Off;
        IPAddress? address = isInMesh ? MeshMembers.AddressOf(self.Id, now.View, setting.Range) ?? identity.MeshAddress : null;
        MeshStance stance = MeshMembers.StanceOf(setting, now, self.WireguardPort);

        // The kernel shows every UDP packet to a socket that listens, so hosts in a LAN stop when they get guests.
        bool listens = isInMesh || stance == MeshStance.Off || host.Exposure.PublicNics is not [] || endpoints.Invited is not [];
        bool knocks = isInMesh || consensus is { IsInUse: false, HasOtherNodes: false };
        MeshSituation? situation = !listens ? null
            : new(Card(identity.Cluster?.Id ?? 0, stance, address, setting.Range), MeshMembers.OwnEndpoints(host, self.WireguardPort))
            {
                Members = isInMesh ? _members.Of(now.View) : [],
                Partners = isInMesh ? MeshMembers.Partners(self.Id, now) : [],
                OtherRange = setting.OtherRange,
                HasLinks = host.Links is not [],
                Removed = isInMesh ? _farewells.Ended(now.View.Removals.Keys, Now) : [],
                Seeds = knocks ? endpoints.Seeds : [],
                Invited = endpoints.Invited,
            };
        if (isInMesh && _farewells.IsWaiting)
        {
            read.Within(_seekingPace);
        }

        Take(situation, setting.IsAdvertised, Membership.Entrance.None, read);
        if (cluster.State.Current.Phase == ClusterPhase.Member)
        {
            identity.MeshAddress = setting.IsAdvertised ? address : null;
        }
    }

    private MeshCard Card(UInt128 clusterId, MeshStance stance, IPAddress? address, IPNetwork range)
    {
        if (address is not null)
        {
            keys.Ensure();
        }

        return new MeshCard(self.Id, self.Name, clusterId, stance, self.GossipPort)
        {
            Address = address is null ? null : MeshAddresses.Moved(address, MeshAddresses.DefaultRange),
            Range = range,
            Key = address is null ? null : keys.Current.Current.Key?.Public,
        };
    }

    private void Take(MeshSituation? situation, bool isAdvertised, Entrance entrance, Watch read)
    {
        if (ReferenceEquals(task.Current, MeshTask.Unknown) || situation != task.Current.Situation)
        {
            task.Replace(new MeshTask(situation));
        }

        if (entrance != Entrance.Current)
        {
            Entrance.Replace(entrance);
        }

        // An address that the node has advertised before stays, also while the device is missing.
        IPAddress? address = situation?.Self.AddressInRange;
        IPAddress? present = read.Read(device, status => status.Address).Address;
        if (address is null)
        {
            underlay.UseMesh(null);
        }
        else if (address.Equals(present) || address.Equals(underlay.Current.Current.Mesh?.Address))
        {
            var use = new MeshUse(address, isAdvertised) { OtherRange = situation!.OtherRange };
            underlay.UseMesh(use with { RouterAddress = RouterAddress(situation, read) });
        }
    }

    /// <summary>The address stays while the line is down, because it is a part of the node's site.</summary>
    private IPAddress? RouterAddress(MeshSituation situation, Watch read)
    {
        Underlay host = underlay.Current.Current;
        IPAddress? last = host.Mesh?.RouterAddress;
        IPAddress[] seen =
        [
            .. paths.News.Current.Candidates.Except(situation.Own).Select(candidate => candidate.Address)
                .Where(address => address.AddressFamily == AddressFamily.InterNetwork && AddressScope.IsPublic(address)),
        ];
        if (AddressScope.IsPublic(host.Advertised.Address))
        {
            return null;
        }

        if (seen is [])
        {
            // The line may be down, or all paths to other sites may lead through a neighbour.
            ValueList<NodeId> neighbours = NeighboursIn(read.Read(paths.Routes, routes => NeighboursIn(routes, host)), host);
            seen = MeshMembers.RouterAddressesOf(neighbours, host.Subnet, catalog.Current.Current.View);
        }

        return seen is [] || seen.Contains(last) ? last : seen[0];
    }

    private static ValueList<NodeId> NeighboursIn(WantedRoutes wanted, Underlay host) =>
    [
        .. from peer in wanted.Routes?.Peers ?? []
           where peer.Endpoint is not null && host.Subnet?.Contains(peer.Endpoint.Address) == true
           select peer.Node,
    ];
}

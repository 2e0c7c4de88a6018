using System.Collections.Immutable;
using System.Net;
using System.Net.NetworkInformation;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Naming;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Cluster.Trust;
using Kcore.Daemon.Consensus.State;
using Kcore.Gossip;
using Kcore.Raft;

namespace Kcore.Bench.Bystander;

internal sealed record Overlay(string Name, NetworkUid Uid, NetworkSpec Spec)
{
    public uint Vni => DerivedNames.Vni(Name);
}

internal sealed record SimulatedGuest(SimulatedHost Host, Overlay Overlay, NicFact Nic);

/// <summary>The simulated hosts, overlays and guests, and the facts about them.</summary>
internal sealed class Population
{
    private readonly SimulatedLog _log;
    private readonly Random _random;
    private readonly List<SimulatedGuest> _guests = [];
    private int _created;

    public Population(Options options, SimulatedLog log, Random random)
    {
        _log = log;
        _random = random;
        Hosts = [.. Enumerable.Range(0, options.Nodes - 1).Select(number => SimulatedHost.Create(number, random))];
        foreach (SimulatedHost host in Hosts)
        {
            Admit(host.Id, host.Store, host.Name);
        }

        IEnumerable<string> names = Enumerable.Range(0, int.MaxValue).Select(number => $"net-{number}").DistinctBy(DerivedNames.Vni);
        Overlays = [.. names.Take(options.Overlays).Select(CreateOverlay)];
        for (int i = 0; i < options.Guests; i++)
        {
            AddGuest();
        }
    }

    public ImmutableArray<SimulatedHost> Hosts { get; }

    public ImmutableArray<Overlay> Overlays { get; }

    /// <summary>The oldest one first.</summary>
    public IReadOnlyList<SimulatedGuest> Guests => _guests;

    public void Admit(NodeId node, UInt128 store, string name)
    {
        _log.Execute(new ConsensusCommand.NodeAdd(new MemberId(node.Value, store), name));
        _log.Execute(new ConsensusCommand.JoinMesh(node));
    }

    /// <summary>Commits the lease of a new guest. The caller publishes its NIC.</summary>
    public SimulatedGuest AddGuest()
    {
        int number = _created++;
        SimulatedHost host = Hosts[_random.Next(Hosts.Length - GossipSwarm.Relays)];
        Overlay overlay = Overlays[number % Overlays.Length];
        var id = new AttachmentId(SimulatedHost.RandomId(_random));
        var mac = new PhysicalAddress([0x52, 0x54, 1, (byte)(number >> 16), (byte)(number >> 8), (byte)number]);
        string name = $"guest-{number}";
        ulong validUntil = _log.PublishedIndex + ConsensusState.RequestLifetime;
        _log.Execute(new ConsensusCommand.Allocate(id, overlay.Uid, name, mac, host.Id, Wanted: null, validUntil));
        LeaseFact lease = _log.LeaseOf(id);
        var nic = new NicFact(
            id, overlay.Uid, name, mac, lease.Address, lease.Index, DerivedNames.Tap(name), null, null, ObjectState.Ready, null);
        _guests.Add(new SimulatedGuest(host, overlay, nic));
        return _guests[^1];
    }

    /// <summary>The caller withdraws the NIC of the guest, and then calls <see cref="Release"/>.</summary>
    public SimulatedGuest RemoveOldestGuest()
    {
        SimulatedGuest guest = _guests[0];
        _guests.RemoveAt(0);
        return guest;
    }

    public void Release(SimulatedGuest guest) =>
        _log.Execute(new ConsensusCommand.Release(guest.Nic.AttachmentId, guest.Host.Id, guest.Overlay.Uid));

    /// <summary>Returns all entries of a simulated node.</summary>
    /// <param name="software">The version of the real daemon, which all nodes claim to run.</param>
    public IEnumerable<LocalWrite> EntriesOf(SimulatedHost host, NodeSoftware software, KeyHolding keys)
    {
        var node = new NodeFact(host.Name, host.Address, VxlanDisabled: false, software.Version, 1500, "eth0", host.Votes, host.Store);
        List<object> facts =
        [
            node with { Level = software.Level },
            .. Participations(),
            .. _guests.Where(guest => guest.Host.Number == host.Number).Select(guest => guest.Nic),
        ];
        if (host.Number == 0)
        {
            facts.AddRange(Overlays.Select((overlay, number) => ClaimOf(overlay, new ClaimStamp((ulong)number + 1, host.Id, 0))));
        }

        return facts.Select(FactCodec.Publish).Append(new LocalWrite(KeyHolding.Key, KeyHolding.Kind, keys.Encode()));
    }

    /// <summary>Returns the facts by which a node reports that all overlays work on it.</summary>
    private IEnumerable<object> Participations()
    {
        ParticipationFact[] parts = [.. Overlays.Select(overlay => ReportFact.Ready(overlay.Uid))];
        return ReportFact.Summarise(parts, Overlays.Select(overlay => overlay.Uid));
    }

    private static ClaimFact ClaimOf(Overlay overlay, ClaimStamp stamp) => new(overlay.Name, overlay.Uid, stamp, stamp, overlay.Spec);

    private Overlay CreateOverlay(string name, int number)
    {
        var spec = new NetworkSpec
        {
            Type = NetworkType.Vxlan,
            Gateway = new IPAddress([10, (byte)(100 + number), 0, 1]),
            PrefixLength = 16,
            OutboundNat = true,
        };
        var overlay = new Overlay(name, new NetworkUid(SimulatedHost.RandomId(_random)), spec);
        _log.Execute(new ConsensusCommand.CreatePool(overlay.Uid, name, overlay.Vni, spec.Subnet, spec.Gateway, [], spec.Reuse));
        return overlay;
    }
}

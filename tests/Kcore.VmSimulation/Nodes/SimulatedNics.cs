using System.Collections.Immutable;
using System.Net;
using Kcore.Contracts;
using Kcore.Daemon;
using Kcore.Daemon.Attachments;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Naming;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Consensus.State;
using Kcore.Daemon.Dataplane.Probes.Links;
using Kcore.Daemon.Nics;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;
using Kcore.VmSimulation.Runtime;
using Microsoft.Extensions.Logging;

namespace Kcore.VmSimulation.Nodes;

/// <summary>The NICs of a node on one overlay, without a kernel. Their records, their rules and their moves are the real ones.</summary>
internal sealed class SimulatedNics(
    SimulatedNode node, ClusterView view, AttachmentTable table, NodeIdentity identity, Published<LinkStatus> links, TimeProvider time,
    ILogger logger)
    : Reconciler<NicStep.OfLease>("the leases", time, logger), INics
{
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(10);
    private static readonly ClaimStamp Stamp = new(1, new NodeId(1), 7);

    public static ClaimFact Claim { get; } = new(
        "private", new NetworkUid(2), Stamp, Stamp,
        new NetworkSpec { Type = NetworkType.Vxlan, Gateway = IPAddress.Parse("10.250.0.1"), PrefixLength = 16, OutboundNat = false });

    public async Task<NicInfo> AttachAsync(AttachNicRequest body, ValueList<string> inheritedGroups, CancellationToken token)
    {
        string name = body.Name!;
        table.Change(set => set.Find(Claim.Uid, name) ?? new AttachmentRecord
        {
            Id = new AttachmentId(Uid.NewRandom()),
            Network = Claim.Uid,
            NetworkName = Claim.Name,
            Name = name,
            Mac = DerivedNames.Mac(name),
            Device = DerivedNames.Tap(name),
        });
        await table.Current.WhenAsync(set => set.Find(Claim.Uid, name)?.Address is not null, Limit, Time, token);
        return Own(name) is [{ Address: not null } nic] ? nic : throw view.NoQuorum($"NIC '{name}' has no address", "");
    }

    public Task<ChangeReceipt> DetachAsync(string networkName, string nicName, bool keep, CancellationToken token)
    {
        table.Change(set => set.Find(Claim.Uid, nicName) is { } nic ? nic with { Releasing = true } : null);
        return Task.FromResult(new ChangeReceipt("detached", "NIC", nicName, node.Name));
    }

    public ImmutableArray<NicInfo> Own(string name) => [.. table.Current.Current.Wanted.Where(nic => nic.Name == name).Select(nic => InfoOf(FactOf(nic)))];

    public NicInfo Describe(HostedNic nic, CatalogSnapshot now) => InfoOf(nic.Fact);

    public int QueuesOf(string device) => 1;

    public Task SetQueuesAsync(string device, int queues, CancellationToken token) => Task.CompletedTask;

    public void SetSpoofing(string network, string name, bool isAllowed)
    {
        // The simulated guests send no packets.
    }

    public void SetVlans(string network, string name, VlanList vlans)
    {
        // The simulated guests send no packets.
    }

    public void SetInheritedGroups(string network, string name, ValueList<string> groups)
    {
        // The simulated guests send no packets.
    }

    public Task<bool> OpenedAsync(string name, TimeSpan limit, CancellationToken token) => Task.FromResult(true);

    public void NoteStart(string name)
    {
        // Only IPv6 depends on this.
    }

    protected override object KeyOf(NicStep.OfLease step) => step.Key;

    protected override IEnumerable<NicStep.OfLease> Plan(Watch read)
    {
        CatalogView catalog = read.Read(view.Current, now => now.Gossip.Log).View;
        AttachmentSet set = read.Read(table.Current);
        AttachmentRecord[] here = [.. set.Wanted.Where(nic => nic.IsHere(catalog, node.Id))];
        bool isDrained = read.Read(identity.Duties).Duty != Duty.Serving;
        ((Actor)Time).Deliver(() => (node.Machine.Devices, node.IsDrained) = (["bridge", .. here.Select(nic => nic.Device)], isDrained));
        var self = new NodeFact(node.Name, new IPAddress([192, 0, 2, (byte)node.Id.Value]), false, "0.1.0", 1500, "eth0", true, Drained: isDrained)
        {
            InMaintenance = identity.Duty == Duty.Drained,
        };
        self = self with { Level = FeatureLevel.Current, IsWitness = node.IsWitness, VxlanDisabled = node.IsWitness };
        self = self with { Votes = read.Read(view.Votes).Value };
        IEnumerable<LinkPath> paths = read.Read(links, status => status.Sights.Count).Sights.Select(sight => sight.Path);
        self = self with { Links = [.. paths.Where(path => !path.IsAdvertised).Select(path => path.Own)] };
        object[] facts = node.IsWitness ? [self] : [self, Claim, new ParticipationFact(Claim.Uid, ObjectState.Ready, null), .. here.Select(FactOf)];
        view.Publish(
            entry => (FactKind)entry.Kind is not (FactKind.Vm or FactKind.Drive or FactKind.Step or FactKind.Advertised),
            facts.Select(FactCodec.Publish));
        return NicRules.Plan(node.Id, catalog, set, new NicObservations()).OfType<NicStep.OfLease>();
    }

    protected override async Task<StepFailure?> DoAsync(NicStep.OfLease step, CancellationToken token)
    {
        ConsensusResult result = await view.ProposeAsync(NicRules.Command(step, node.Id, view.KnownIndex + ConsensusState.RequestLifetime), Limit, token);
        if (step is NicStep.Release)
        {
            table.Remove(step.Nic.Id);
        }
        else if (result is ConsensusResult.Granted granted)
        {
            table.Change(step.Nic.Id, nic => nic with { Address = granted.Address });
        }

        return result is ConsensusResult.Refused refused ? new StepFailure(refused.Text) : null;
    }

    private NicFact FactOf(AttachmentRecord nic)
    {
        CatalogView catalog = view.Current.Current.View;
        ObjectState state = nic.IsArriving(catalog, node.Id) ? ObjectState.Prepared : nic.Address is null ? ObjectState.PendingAddress : ObjectState.Ready;
        ulong lease = catalog.Leases.GetValueOrDefault(nic.Id)?.Index ?? 0;
        return new NicFact(nic.Id, nic.Network, nic.Name, nic.Mac, nic.Address, lease, nic.Device, null, null, state, null)
        {
            PreparedFor = nic.PreparedFor,
        };
    }

    private NicInfo InfoOf(NicFact nic) => new(
        nic.Name, Claim.Name, node.Name, DerivedNames.MacText(nic.Mac), nic.Address is null ? null : $"{nic.Address}/16", $"{Claim.Spec!.Gateway}", 1450,
        nic.Device, "bridge", nic.AttachmentId.ToString(), nic.State.ToString(), null, null, null);
}

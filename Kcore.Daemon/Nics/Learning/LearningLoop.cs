using System.Collections.Immutable;
using System.Net;
using System.Net.NetworkInformation;
using Kcore.Daemon.Attachments;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Dataplane;
using Kcore.Daemon.Findings;
using Kcore.Daemon.Programs;
using Kcore.Daemon.Reconciliation;
using Kcore.Netlink.Packet;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Nics.Learning;

/// <summary>Listens at the ports of this node's guests in LANs, and stores what <see cref="AddressLearner"/> decides.</summary>
internal sealed class LearningLoop(
    ICatalog catalog, AttachmentTable table, Published<ReconcileStatus> kernel, HomeNamespace home, TimeProvider time, ILogger logger)
    : HostReconciler("addresses of guests in LANs", time, logger), IDisposable
{
    private readonly PortListeners<Port> _listeners = new(home, AddressLearner.Round / 2, time);
    private readonly Derived<CatalogView, ImmutableArray<SharedAddress>> _shared = new(LanGuests.Shared);
    private Dictionary<AttachmentId, Port> _ports = [];

    public override IEnumerable<Finding> Findings
    {
        get
        {
            CatalogSnapshot now = catalog.Current.Current;
            return [.. base.Findings, .. Finding.ClusterWide(LanGuests.Conflicts(_shared.Of(now.View), now))];
        }
    }

    public void Dispose() => _listeners.Dispose();

    /// <summary>Returns null if the cluster has no LAN, so that no NIC wakes the loop.</summary>
    private static KeyedTable<NicKey, HostedNic>? LanNics(CatalogView view) =>
        LanGuests.Networks(view).Any() ? view.NicTables.ByName : null;

    protected override async Task CheckAsync(Watch read, CancellationToken token)
    {
        CatalogView view = read.Read(catalog.Current, s => (s.View.NetworksByUid, LanNics(s.View))).View;
        AttachmentSet nics = read.Read(table.Current);
        ReconcileStatus pass = kernel.Current;
        _ports = LanGuests.Networks(view).SelectMany(n => nics.On(n.Uid)).Where(n => n.Address is null).ToDictionary(n => n.Id, PortOf);
        Dictionary<Port, ImmutableArray<byte[]>> frames = await _listeners.ReadAsync(_ports.Values);
        HashSet<(AttachmentId, IPAddress?)> shared =
            [.. _shared.Of(view).SelectMany(s => s.Nics).Select(n => (n.Fact.AttachmentId, n.Fact.Learnt.V4))];
        foreach ((Port port, PortListener socket, PhysicalAddress bridge) in _listeners.Sockets)
        {
            AttachmentRecord nic = nics.Records[port.Nic];
            if (port.Learner.Known.IsLeased && !nic.Learnt.IsLeased)
            {
                // NicService.NoteStart has changed the record since the last pass.
                port.Learner.ForgetLease();
            }

            IEnumerable<AddressClaim> claims = frames[port].Select(frame => AddressFrames.Read(frame)).OfType<AddressClaim>().Distinct();
            foreach (AddressClaim claim in claims.Where(c => LanGuests.IsPossible(c.Address, view.NetworksByUid[nic.Network].Spec, view)))
            {
                port.Learner.Note(claim);
            }

            // Until the end of a move, the guest answers on its former node.
            port.Learner.IsShared = nic.PreparedFor is null && shared.Contains((nic.Id, port.Learner.Known.V4));
            Ask(port, socket, bridge, read);
            if (nic.Learnt != port.Learner.Known)
            {
                table.Change(nic.Id, present => present with { Learnt = port.Learner.Known });
            }
        }

        foreach (Task pending in _listeners.Pending)
        {
            read.Until(pending);
        }

        // The next pass of the data plane may create the missing devices.
        if (_listeners.IsIncomplete && !ReferenceEquals(read.Read(kernel), pass))
        {
            read.Within(TimeSpan.Zero);
        }
    }

    private Port PortOf(AttachmentRecord nic) =>
        new(nic.Id, nic.Device, nic.Mac, _ports.GetValueOrDefault(nic.Id)?.Learner ?? new AddressLearner(nic.Learnt));

    private void Ask(Port port, PortListener socket, PhysicalAddress bridge, Watch read)
    {
        TimeSpan now = Now;
        if (port.Learner.Due <= now)
        {
            ImmutableArray<IPAddress> asked = port.Learner.Ask(now);
            socket.SetFilter(port.Filter());
            foreach (byte[] question in asked.SelectMany(address => AddressFrames.Questions(bridge, port.Mac, address)))
            {
                socket.Send(question);
            }
        }

        if (port.Learner.Due is { } due)
        {
            read.Within(due - now);
        }
    }

    private sealed record Port(AttachmentId Nic, string Device, PhysicalAddress Mac, AddressLearner Learner) : IListenedPort
    {
        /// <summary>A guest that uses only its known addresses does not wake the daemon.</summary>
        public FrameFilter Filter() =>
            Learner.IsAsking ? FrameFilter.Addresses(Mac, null, null) : FrameFilter.Addresses(Mac, Learner.Known.V4, Learner.Known.V6);
    }
}

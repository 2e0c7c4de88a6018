using System.Net.NetworkInformation;
using Kcore.Daemon.Attachments;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Naming;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Dataplane;
using Kcore.Daemon.Dataplane.Facts;
using Kcore.Daemon.Events;
using Kcore.Daemon.Reconciliation;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Nics;

/// <summary>Makes NICs of the devices that other programs add to the bridges of overlays, as <see cref="AdoptionRules"/> defines it.</summary>
internal sealed partial class AdoptionLoop(
    LocalNode self, NodeIdentity identity, CatalogHub catalog, AttachmentTable table, NicFaults faults, DataplaneReports kernel, EventLog events, TimeProvider time, ILogger logger)
    : Reconciler<AdoptionStep>("the devices that other programs add to bridges", time, logger)
{
    private static readonly TimeSpan Recheck = TimeSpan.FromMilliseconds(250);

    /// <summary>How long to wait for the name of a virtual machine. libvirt creates the device before it starts the hypervisor.</summary>
    private static readonly TimeSpan NameTimeout = TimeSpan.FromSeconds(3);

    protected override int AtOnce => 32;

    protected override IEnumerable<AdoptionStep> Plan(Watch read)
    {
        ReconcileStatus state = read.Read(kernel.Status, s => s.Content());
        read.Read(faults.Refusals);
        read.Read(identity.Duties);
        AttachmentSet set = read.Read(table.Current);
        bool hasDevices = !state.GuestPorts.IsEmpty || set.Watched.Any(r => r is { Port: not null, Releasing: false });
        CatalogView view = read.Read(catalog.Current, s => hasDevices ? s.View : null).View;
        string? refusal = self.IsWitness ? "the node is a witness" : identity.TakesGuests ? null : "the node is in maintenance mode: kctl node drain --undo";
        AdoptionStep[] due =
        [
            .. AdoptionRules.Plan(state.GuestPorts, set, view, self.Id, nic => IsOff(nic, state), faults.RefusalOf)
                .Select(step => step is AdoptionStep.Adopt { Port: var port, Network.Name: var network } && refusal is not null
                    ? new AdoptionStep.Report(network, $"{port.Device} on {port.Bridge} is not a NIC, because {refusal}")
                    : step),
        ];
        kernel.NotAdopted(due.OfType<AdoptionStep.Report>().ToLookup(r => r.Network, r => r.Text, StringComparer.Ordinal));
        return due.Where(s => s is not AdoptionStep.Report);
    }

    /// <summary>What is known about the guest changes while its name is looked up.</summary>
    protected override object KeyOf(AdoptionStep step) => step is AdoptionStep.Adopt adopt ? adopt.Port.Identity : step;

    protected override async Task<StepFailure?> DoAsync(AdoptionStep step, CancellationToken token)
    {
        switch (step)
        {
            case AdoptionStep.Adopt adopt:
                await AdoptAsync(adopt, token);
                break;
            case AdoptionStep.Reconnect { Nic: var nic, Port: var port }:
                Change(nic, present => present with { Device = port.Device, Port = port.Identity });
                break;
            case AdoptionStep.GiveUp { Nic: var nic }:
                Change(nic, present => present with { Releasing = true, Keep = present.Keep || present.Rest is null });
                break;
            case AdoptionStep.AskAgain { Nic: var refused }:
                faults.AskAgain(refused);
                break;
        }

        return null;
    }

    /// <summary>True if the device of a NIC is gone. A NIC without an address is not configured yet, so its device is listed with those of other programs.</summary>
    private static bool IsOff(AttachmentRecord nic, ReconcileStatus state) =>
        nic.Address is null ? !state.GuestPorts.Any(p => p.Identity == nic.Port) : state.Of(nic) is { IsGuestGone: true };

    private void Change(AttachmentRecord nic, Func<AttachmentRecord, AttachmentRecord> change) =>
        table.Change(nic.Id, present => present.State != NicState.Releasing ? change(present) : null);

    private async Task AdoptAsync(AdoptionStep.Adopt adopt, CancellationToken token)
    {
        (GuestPort port, Network network, PhysicalAddress mac, string? name, _) = adopt;
        for (TimeSpan waited = TimeSpan.Zero; (name ??= HypervisorNames.Of(mac)) is null && port.IsTap && waited < NameTimeout; waited += Recheck)
        {
            await Task.Delay(Recheck, Time, token);
        }

        string other = $"guest-{Convert.ToHexStringLower(mac.GetAddressBytes().AsSpan(3))}";
        AttachmentRecord? made = table.Change(set =>
        {
            // The device may be gone by now, and this node may be drained. The rule then decides again.
            if (!identity.TakesGuests || !kernel.Status.Current.GuestPorts.Any(p => p.Identity == port.Identity) || set.On(network.Uid).Any(r => r.Mac.Equals(mac)))
            {
                return null;
            }

            bool isFree = name is not null && set.Find(network.Uid, name) is null
                && !catalog.Current.Current.View.NicsOf(network.Uid).Any(n => n.Fact.Name == name && !n.Fact.Mac.Equals(mac));
            return new AttachmentRecord
            {
                Id = new AttachmentId(Uid.NewRandom()),
                Network = network.Uid,
                NetworkName = network.Name,
                Name = isFree ? name! : other,
                Mac = mac,
                Device = port.Device,
                Port = port.Identity,
                Wanted = adopt.Address,
                Prefix6 = network.Prefix6?.BaseAddress,
            };
        });
        if (made is not null)
        {
            Log.Adopted(Logger, made.Device, made.Name, made.NetworkName);
            events.Add(
                EventTypes.PortAdopted, $"{made.Device}, which another program added to {port.Bridge}, is NIC {made.Name} now",
                self.Id.ToString(), made.NetworkName,
                ("mac", DerivedNames.MacText(mac)));
        }
    }

    private static partial class Log
    {
        [LoggerMessage(1290, LogLevel.Information, "{Device} of another program is NIC {Nic} on {Network} now")]
        public static partial void Adopted(ILogger logger, string device, string nic, string network);
    }
}

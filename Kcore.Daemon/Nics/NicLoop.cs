using Kcore.Contracts;
using Kcore.Daemon.Attachments;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Naming;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Cluster;
using Kcore.Daemon.Consensus.Requests;
using Kcore.Daemon.Consensus.State;
using Kcore.Daemon.Dataplane.Facts;
using Kcore.Daemon.Events;
using Kcore.Daemon.Reconciliation;
using Kcore.Netlink;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Nics;

/// <summary>
/// Performs this node's part of every move, and ends NICs whose guest or move is gone. Each step is first stored on the local disk and then confirmed to the log.
/// <see cref="LeaseLoop"/> gets and releases the addresses.
/// </summary>
internal sealed partial class NicLoop(
    LocalNode self, NodeIdentity identity, AttachmentTable table, ICatalog catalog, DataplaneReports kernel, IProposals proposals, EventLog events,
    TimeProvider time, ILogger logger)
    : Reconciler<NicStep>("the NICs of this node", time, logger)
{
    private static readonly TimeSpan Waiting = TimeSpan.FromSeconds(1);

    private readonly EndedMoves _ended = new();
    private readonly ShortLivedNics _shortLived = new(
        nic => nic.Netns is { } netns ? GuestNamespace.IsThere(netns, nic.NetnsIdentity) : kernel.Status.Current.Of(nic) is not { IsGuestGone: true });
    private readonly HashSet<MoveId> _takenOver = [];

    protected override int AtOnce => 32;

    protected override IEnumerable<NicStep> Plan(Watch read)
    {
        CatalogView view = read.Read(catalog.Current, s => (s.View.Moves, s.View.Admissions)).View;
        AttachmentSet set = read.Read(table.Current);
        string heard = read.Read(kernel.Status, s => s.Heard6).Heard6;
        NicStep[] guests = [.. _shortLived.Due(set, Now).Concat(NicRules.Heard(heard, view, set)).Select(next => new NicStep.Change(set.Records[next.Id], next))];
        _takenOver.IntersectWith(view.Moves.Select(m => m.Move));
        var observed = new NicObservations { Abandoned = _ended.Find(self.Id, view, set, Now), TakenOver = _takenOver };

        // Guests end without a message.
        read.Within(_ended.IsWaiting || _shortLived.IsWaiting ? Waiting : ShortLivedNics.PollInterval / 2);
        return [.. NicRules.Plan(self.Id, view, set, observed).Where(s => s is not NicStep.OfLease), .. guests];
    }

    protected override object KeyOf(NicStep step) => step.Key;

    protected override async Task<StepFailure?> DoAsync(NicStep step, CancellationToken token)
    {
        switch (step)
        {
            case NicStep.Remove { Nic: var nic }:
                table.Remove(nic.Id);
                if (nic.PreparedFor is not null)
                {
                    Log.Abandoned(Logger, nic.Name, nic.NetworkName);
                }

                return null;
            case NicStep.Change { Nic: var nic, Next: var next }:
                // The NIC may have been attached again in the meantime.
                table.Change(nic.Id, present => present == nic ? next : null);
                return null;
            case NicStep.Prepare { Move: var move }:
                return Prepare(move);
            case NicStep.TakeOver { Move: var move }:
                TakeOver(move);
                return null;
            case NicStep.LetGo { Move: var move }:
                table.Remove(move.Nic.Attachment);
                Log.LetGo(Logger, move.Nic.Name, catalog.Current.Current.NameOf(move.Nic.To));
                return null;
            case NicStep.Acknowledge { Move: var move }:
                return await proposals.TryAsync(new ConsensusCommand.AcknowledgeMove(move.Move, self.Id), token);
            default:
                throw new ArgumentOutOfRangeException(nameof(step), step, "an unknown step");
        }
    }

    private StepFailure? Prepare(MoveFact move)
    {
        MovingNic nic = move.Nic;
        CatalogView view = catalog.Current.Current.View;
        if (!view.NetworksByUid.TryGetValue(nic.Network, out Network? network))
        {
            return null;
        }

        AttachmentRecord? made = table.Change(set =>
        {
            // Check this inside the change, as for an attach, so that the state cannot change in between. A NIC that already belongs to this node is always
            // created. Two NICs with the same name or MAC cannot be distinguished on a bridge, so an existing NIC takes precedence.
            bool isRefused = move.IsPending && (self.IsWitness || !identity.TakesGuests) && !view.NeedsNic(nic.Name, self.Id);
            if (isRefused || set.On(nic.Network).Any(r => r.Id != nic.Attachment && (r.Name == nic.Name || r.Mac.Equals(nic.Mac))))
            {
                return null;
            }

            AttachmentRecord? before = set.Records.GetValueOrDefault(nic.Attachment);
            NicFact? there = view.NicsOf(nic.Network).FirstOrDefault(n => n.Fact.AttachmentId == nic.Attachment)?.Fact;
            string? seed = before is null ? set.FreeSeed(nic.Name) : null;
            string? device = before?.Device ?? (seed is null ? null : nic.Netns is null ? DerivedNames.Tap(seed) : DerivedNames.NamespacePort(seed));
            return device is null ? null : new AttachmentRecord
            {
                Id = nic.Attachment,
                Network = nic.Network,
                NetworkName = network.Name,
                Name = nic.Name,
                Mac = nic.Mac,
                Device = device,
                Queues = before?.Queues ?? 1,
                Netns = nic.Netns,
                NetnsIdentity = IdentityOf(nic.Netns),
                Ifname = nic.Ifname,
                Address = nic.Address,
                NextAddress = there?.NextAddress,

                // The previous node may have failed in the middle of a change.
                IsLeaseStale = there is not null && network.IsOverlay
                    && (there.NextAddress is not null || !Equals(there.Address, nic.Address)),
                Local = !network.IsOverlay,
                AllowSpoofing = nic.AllowSpoofing,
                Vlans = VlanList.Read(nic.Vlans).List,
                InheritedGroups = there?.InheritedGroups ?? before?.InheritedGroups ?? [],
                Prefix6 = before?.Prefix6 ?? (there is { HasIpv6: true } ? network.Prefix6?.BaseAddress : null),
                UsesIpv6 = before?.UsesIpv6 ?? there is { UsesIpv6: true },
                Learnt = there?.Learnt ?? before?.Learnt ?? default,
                PreparedFor = move.Move,
            };
        });
        return made is not null ? null : new StepFailure(
            $"NIC {nic.Name} cannot move into network {network.Name} of this node: the node is in maintenance mode, another NIC has its name or MAC, "
                + "or there are too many of its name",
            NeedsPause: false);
    }

    private static string? IdentityOf(string? netns)
    {
        try
        {
            return netns is null ? null : GuestNamespace.Identify(netns);
        }
        catch (NetlinkException)
        {
            // The data plane reports that the namespace is missing.
            return null;
        }
    }

    private void TakeOver(MoveFact move)
    {
        AttachmentRecord? taken = table.Change(move.Nic.Attachment, record => record with { PreparedFor = null, Since = move.HandedOver });
        if (taken is not null && _takenOver.Add(move.Move))
        {
            string from = catalog.Current.Current.NameOf(move.Nic.From);
            events.Add(
                EventTypes.NicMoved,
                $"NIC {move.Nic.Name} on {taken.NetworkName}{(move.Nic.Address is null ? "" : $", with {move.Nic.Address},")} came from node {from} to node {self.Name}",
                self.Id.ToString(),
                taken.NetworkName,
                ("mac", DerivedNames.MacText(move.Nic.Mac)),
                ("nic", move.Nic.Name),
                ("from", from),
                ("to", self.Name));
        }
    }

    private static partial class Log
    {
        [LoggerMessage(1280, LogLevel.Information, "NIC {Nic} was handed over to node {Node} and is removed from this node")]
        public static partial void LetGo(ILogger logger, string nic, string node);

        [LoggerMessage(1281, LogLevel.Information, "The move of NIC {Nic} on {Network} to this node was aborted")]
        public static partial void Abandoned(ILogger logger, string nic, string network);
    }
}

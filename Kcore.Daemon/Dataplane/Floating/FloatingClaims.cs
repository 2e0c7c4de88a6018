using System.Collections.Immutable;
using System.Net;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.View;
using Kcore.Gossip;

namespace Kcore.Daemon.Dataplane.Floating;

/// <summary>
/// Decides which floating addresses this node claims for its guests. A guest claims an address with any ARP frame that has it as the sender. Announcements
/// can be missed, for example while the daemon restarts, so the node also probes its guests. Uses no clock and no socket. Not thread-safe.
/// </summary>
internal sealed class FloatingClaims(NodeId self)
{
    /// <summary>A claim ends if its guest answers none of this many probes. They are counted, so that a stalled daemon withdraws nothing.</summary>
    public const int SilentRounds = 3;

    public static readonly TimeSpan Round = TimeSpan.FromSeconds(10);

    /// <summary>
    /// When a guest that has lost an address is asked for it. If it still has the address, the other claim was outdated, as after a partition. In a normal
    /// failover, the guest has released the address by then.
    /// </summary>
    public static readonly TimeSpan Recheck = TimeSpan.FromSeconds(1);

    private Dictionary<AttachmentId, Claimant> _guests = [];
    private Dictionary<FloatingFact, int> _unanswered = [];
    private ImmutableArray<FloatingAddress> _known = [];
    private TimeSpan _nextRound;

    /// <param name="view">Must contain the writes of the last call.</param>
    /// <param name="reports">One for each guest that the node listens to.</param>
    public FloatingSteps Next(CatalogView view, IEnumerable<ArpReport> reports, TimeSpan now)
    {
        ArpReport[] guests = [.. reports.Where(r => view.NetworksByUid.ContainsKey(r.Network))];
        HashSet<AttachmentId> arrived = [.. guests.Select(g => g.Nic).Where(nic => !_guests.ContainsKey(nic))];
        _guests = guests.ToDictionary(g => g.Nic, g => _guests.GetValueOrDefault(g.Nic) ?? new Claimant());
        var winners = view.Floating.ToDictionary(f => (f.Claim.Network, f.Address));
        foreach (FloatingAddress lost in _known.Where(f => winners.GetValueOrDefault((f.Claim.Network, f.Address))?.Claim.Nic != f.Claim.Nic))
        {
            _guests.GetValueOrDefault(lost.Claim.Nic)?.ProbeAt(lost.Address, now + Recheck);
        }

        _known = view.Floating;
        bool isRound = now >= _nextRound;
        _nextRound = isRound ? now + Round : _nextRound;

        ImmutableArray<FloatingFact> stated = view.Origins.GetValueOrDefault(self)?.Floating ?? [];
        HashSet<(AttachmentId, IPAddress)> heard = [.. guests.SelectMany(g => g.Senders, (g, address) => (g.Nic, address))];
        _unanswered = stated.ToDictionary(c => c, c => heard.Contains((c.Nic, c.Address)) ? 0 : _unanswered.GetValueOrDefault(c) + (isRound ? 1 : 0));
        var claims = stated.Where(c => _unanswered[c] <= SilentRounds && !HasLost(c))
            .DistinctBy(c => (c.Network, c.Address)).ToDictionary(c => (c.Network, c.Address));

        // If two guests of this node have sent the same address, the one that had no claim is the newer holder.
        HashSet<(AttachmentId, IPAddress)> held = [.. claims.Values.Select(c => (c.Nic, c.Address))];
        List<(string, string)> moves = [];
        foreach (ArpReport guest in guests.Where(g => !g.Senders.IsEmpty))
        {
            Network network = view.NetworksByUid[guest.Network];
            IPAddress[] addresses = [.. guest.Senders.Where(a => !held.Contains((guest.Nic, a)) && FloatingFact.IsPossible(a, network.Spec)).Distinct()];
            IPAddress[] moved =
                [.. Claim(guest, addresses, claims, view, now).Where(a => winners.GetValueOrDefault((guest.Network, a))?.Claim.Nic != guest.Nic)];
            if (moved.Length > 0 && !_guests[guest.Nic].IsFlapping(now))
            {
                moves.Add((network.Name, $"NIC {guest.Name} of network {network.Name} has the floating address {string.Join(" and ", moved.AsEnumerable())}"));
            }
        }

        ImmutableArray<(AttachmentId, IPAddress)> probes = [.. Probes(guests, g => isRound || arrived.Contains(g.Nic), claims.Values, view, now)];
        return new FloatingSteps(
            [
                .. stated.ExceptBy(claims.Values.Select(c => c.Slot), c => c.Slot).Select(FactCodec.Withdraw),
                .. claims.Values.Except(stated).Select(FactCodec.Publish),
            ],
            probes,
            [.. moves],
            [.. guests.SelectMany(g => _guests[g.Nic].Findings(g.Name, view.NetworksByUid[g.Network].Name, now))],
            guests.Length + stated.Length == 0 ? null : _guests.Values.Select(g => g.NextProbe).Append(_nextRound).Min());

        bool HasLost(FloatingFact claim) =>
            winners.GetValueOrDefault((claim.Network, claim.Address)) is { } winner && (winner.Origin, winner.Claim) != (self, claim);
    }

    /// <summary>Adds claims of a guest as far as the limits allow, and returns their addresses.</summary>
    private List<IPAddress> Claim(
        ArpReport guest, IPAddress[] addresses, Dictionary<(NetworkUid, IPAddress), FloatingFact> claims, CatalogView view, TimeSpan now)
    {
        Claimant limits = _guests[guest.Nic];
        Dictionary<IPAddress, string> assigned = addresses.Length == 0 ? [] : FloatingAddress.Assigned(guest.Network, [.. addresses], view);
        int before = claims.Values.Count(c => c.Nic == guest.Nic);
        List<IPAddress> claimed = [];
        foreach (IPAddress address in addresses.Where(a => !assigned.ContainsKey(a)))
        {
            int? slot = claims.GetValueOrDefault((guest.Network, address))?.Slot;
            if (before + claimed.Count >= Claimant.AddressesMax || (slot is null && claims.Count >= FloatingFact.Slots))
            {
                limits.Refuse(address, now);
            }
            else if (!limits.MayClaim(now))
            {
                limits.Delay(address, now);
            }
            else
            {
                ulong counter = view.Origins.Values.SelectMany(o => o.Floating)
                    .Where(c => c.Network == guest.Network && c.Address.Equals(address)).Select(c => c.Counter).DefaultIfEmpty().Max();
                slot ??= Enumerable.Range(0, FloatingFact.Slots).Except(claims.Values.Select(c => c.Slot)).First();
                claims[(guest.Network, address)] =
                    new FloatingFact(slot.Value, guest.Network, address, guest.Nic, Math.Min(counter + 1, FloatingFact.CounterMax));
                claimed.Add(address);
            }
        }

        if (claimed.Count > 0)
        {
            limits.Claimed(now);
        }

        return claimed;
    }

    /// <param name="isDue">Whether a guest is asked for all its addresses, and for some that it could have taken.</param>
    private IEnumerable<(AttachmentId, IPAddress)> Probes(
        ArpReport[] guests, Func<ArpReport, bool> isDue, IEnumerable<FloatingFact> claims, CatalogView view, TimeSpan now)
    {
        // The claims of other nodes count too, because the guest may have migrated.
        ILookup<AttachmentId, IPAddress> own = claims.Concat(view.Floating.Select(f => f.Claim)).ToLookup(c => c.Nic, c => c.Address);
        foreach (IGrouping<NetworkUid, ArpReport> network in guests.GroupBy(g => g.Network))
        {
            IPAddress[] candidates = network.Any(isDue) ? Candidates(view.NetworksByUid[network.Key], view) : [];
            foreach (ArpReport guest in network)
            {
                Claimant state = _guests[guest.Nic];
                foreach (IPAddress address in state.TakeProbes(now).Union(isDue(guest) ? own[guest.Nic].Concat(state.NextOf(candidates)) : []))
                {
                    yield return (guest.Nic, address);
                }
            }
        }
    }

    /// <summary>Returns the addresses that are known to float or are set aside, the most likely ones first.</summary>
    private static IPAddress[] Candidates(Network network, CatalogView view) =>
    [
        .. view.FloatingOf(network.Uid).Select(f => f.Address)
            .Union(network.Spec.Ports.Rules.Select(r => r.Floating).OfType<IPAddress>())
            .Union((view.Origins.GetValueOrDefault(NodeId.Raft)?.Reserved ?? []).Where(l => l.Network == network.Uid).Select(l => l.Address))
            .Union(network.Spec.Excluded.Addresses())
            .Where(a => FloatingFact.IsPossible(a, network.Spec)),
    ];
}

using System.Net;
using System.Net.NetworkInformation;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Gossip;

namespace Kcore.Daemon.Dataplane.ClusterAddresses;

/// <summary>Takes, renews and gives up the address of the cluster on this node. Not thread-safe.</summary>
/// <param name="confirm">Returns whether a quorum has answered.</param>
internal sealed class AddressKeeper(NodeId self, IAddressKernel kernel, Func<CancellationToken, Task<bool>> confirm, TimeProvider time)
{
    /// <summary>How long the kernel keeps the address after a renewal. It outlasts the election of a leader, and a crash of the daemon.</summary>
    public static readonly TimeSpan Lifetime = TimeSpan.FromSeconds(8);

    /// <summary>How long the kernel keeps the address after the daemon has stopped in order, as for an upgrade.</summary>
    public static readonly TimeSpan StopLifetime = TimeSpan.FromSeconds(30);

    /// <summary>Each renewal is announced for this long, and later one in this time. Clients that missed an announcement would use the former node.</summary>
    private static readonly TimeSpan _announcing = TimeSpan.FromSeconds(10);

    /// <summary>A former holder whose daemon has stopped answers until the lifetime of its address ends, so it is no stranger.</summary>
    private static readonly TimeSpan _lastingAnswer = StopLifetime + TimeSpan.FromSeconds(2);

    private Tenure? _tenure;
    private long? _answeredSince;
    private long? _unconfirmedSince;

    /// <summary>Another machine that has answered for the address for longer than any hand-over takes.</summary>
    public PhysicalAddress? Stranger { get; private set; }

    private bool LacksQuorum => _unconfirmedSince is { } since && time.GetElapsedTime(since) >= Lifetime;

    /// <summary>Acts on an election, and returns what this node has to publish.</summary>
    public async Task<ClusterAddressFact> FollowAsync(AddressElection election, CancellationToken token)
    {
        IPAddress address = election.Address;
        ClusterAddressFact own = election.Candidates.FirstOrDefault(c => c.Node == self)?.Fact ?? new(address, Term: 0, Holds: false, Obstacle: null);
        LanCard? card = kernel.Cards().FirstOrDefault(c => c.Subnet.Contains(address));
        if (card is not { HasCarrier: true })
        {
            return StandBy(own, card is null ? "it is not in this LAN" : $"{card.Name} has no link");
        }

        // A node that has reported a missing quorum is not chosen, so it has to find out by itself that the quorum is back.
        if (election.Chosen != self && !LacksQuorum)
        {
            _unconfirmedSince = null;
            return StandBy(own, obstacle: null);
        }

        long begun = time.GetTimestamp();
        _unconfirmedSince = await confirm(token) ? null : _unconfirmedSince ?? begun;
        if (_unconfirmedSince is not null)
        {
            return LacksQuorum ? StandBy(own, "it has no quorum") : own;
        }

        if (election.Chosen != self)
        {
            return StandBy(own, obstacle: null);
        }

        if (!kernel.Has(card, address))
        {
            Release();
            if (await IsAnsweredAsync(card, address, token))
            {
                return own with { Holds = false, Obstacle = null };
            }
        }

        // The holder keeps the address beside a stranger. Otherwise any machine in the LAN could end all its connections.
        bool isAnnounced = Renew(card, address);
        if (election.Holder?.Node == self && (isAnnounced || _answeredSince is not null))
        {
            await IsAnsweredAsync(card, address, token);
        }

        return election.Holder?.Node == self ? own : new ClusterAddressFact(address, election.NextTerm, Holds: true, Obstacle: null);
    }

    /// <summary>Removes the address from this host.</summary>
    public void Release()
    {
        kernel.Release();
        _tenure = null;
    }

    /// <summary>Lets the kernel keep the address while the daemon restarts. No other node takes it, because this host answers their probes.</summary>
    public void Linger()
    {
        if (_tenure is { } tenure && _unconfirmedSince is null && kernel.Has(tenure.Card, tenure.Address))
        {
            kernel.Lease(tenure.Card, tenure.Address, StopLifetime);
        }
    }

    private ClusterAddressFact StandBy(ClusterAddressFact own, string? obstacle)
    {
        Release();
        (_answeredSince, Stranger) = (null, null);
        return own with { Holds = false, Obstacle = obstacle };
    }

    /// <summary>Probes for another machine with the address, and updates <see cref="Stranger"/>.</summary>
    private async Task<bool> IsAnsweredAsync(LanCard card, IPAddress address, CancellationToken token)
    {
        long asked = time.GetTimestamp();
        PhysicalAddress? other = await kernel.ProbeAsync(card, address, token);
        _answeredSince = other is null ? null : _answeredSince ?? time.GetTimestamp();
        Stranger = _answeredSince is { } since && time.GetElapsedTime(since, asked) > _lastingAnswer ? other : null;
        return other is not null;
    }

    /// <returns>Whether the renewal was announced.</returns>
    private bool Renew(LanCard card, IPAddress address)
    {
        long now = time.GetTimestamp();
        kernel.Lease(card, address, Lifetime);
        _tenure ??= new Tenure(card, address, now, now);
        if (time.GetElapsedTime(_tenure.Since) < _announcing || time.GetElapsedTime(_tenure.AnnouncedAt) >= _announcing)
        {
            kernel.Announce(card, address);
            _tenure = _tenure with { AnnouncedAt = now };
            return true;
        }

        return false;
    }

    private sealed record Tenure(LanCard Card, IPAddress Address, long Since, long AnnouncedAt);
}

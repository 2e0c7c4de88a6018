using System.Collections.Immutable;
using System.Net;
using System.Net.Sockets;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Netlink.Packet;

namespace Kcore.Daemon.Nics.Learning;

/// <summary>
/// Decides which addresses count as those of one NIC. Silence changes nothing. If the guest names another address, or another guest has
/// the same one, an inquiry asks the guest for the old and the new addresses in rounds. Pure.
/// </summary>
internal sealed class AddressLearner(LearntAddresses known)
{
    public const int CandidatesMax = 8, ChangesAtOnce = 8;

    /// <summary>Rounds without an answer after which an address counts as lost, and after which it is no longer asked for.</summary>
    private const int Lost = 3, GivenUp = 15;

    public static readonly TimeSpan Round = TimeSpan.FromSeconds(1), ChangePause = TimeSpan.FromSeconds(30);

    private static readonly TimeSpan _recheck = TimeSpan.FromSeconds(10);

    /// <summary>The addresses of the inquiry, each with the number of rounds since its last answer.</summary>
    private readonly OrderedDictionary<IPAddress, int> _missed = [];
    private IPAddress? _lease;
    private TimeSpan _lastRound = -_recheck, _nextChange = TimeSpan.MinValue;

    public LearntAddresses Known { get; private set; } = known;

    /// <summary>Whether the catalog has the known IPv4 address for another guest too.</summary>
    public bool IsShared { get; set; }

    /// <summary>While this is false, frames from the known addresses have no effect.</summary>
    public bool IsAsking { get; private set; }

    /// <summary>When <see cref="Ask"/> must be called. Null if only a frame or another guest can change anything.</summary>
    public TimeSpan? Due => _missed.Count > 0 || IsShared != Known.IsDefended ? _lastRound + Round
        : IsShared ? _lastRound + _recheck
        : null;

    private IEnumerable<IPAddress> KnownAddresses => new[] { Known.V4, Known.V6 }.OfType<IPAddress>();

    public void Note(AddressClaim claim)
    {
        bool isLease = claim is { IsInUse: false, Address.AddressFamily: AddressFamily.InterNetwork };
        _lease = isLease ? claim.Address : _lease;
        if (isLease && claim.Address.Equals(Known.V4))
        {
            Known = Known with { IsLeased = true };
        }

        if (_missed.TryGetValue(claim.Address, out int missed))
        {
            _missed[claim.Address] = claim.IsInUse ? 0 : Math.Min(missed, 1);
        }
        else if (_missed.Count < CandidatesMax && !KnownAddresses.Contains(claim.Address))
        {
            _missed[claim.Address] = claim.IsInUse ? 0 : 1;
        }
    }

    /// <summary>The guest starts, and must ask again.</summary>
    public void ForgetLease() => (_lease, Known) = (null, Known with { IsLeased = false });

    /// <summary>Ends a round, updates <see cref="Known"/>, and returns the addresses to ask for in the next one.</summary>
    public ImmutableArray<IPAddress> Ask(TimeSpan now)
    {
        _lastRound = now;
        foreach (IPAddress address in KnownAddresses)
        {
            _missed.TryAdd(address, 1);
        }

        IsAsking = !TryChange(Choose(), now) || _missed.Values.Any(missed => missed is > 0 and < GivenUp);
        foreach ((IPAddress address, int missed) in _missed.ToArray())
        {
            _missed[address] = missed + 1;
            if (!IsAsking || (missed >= GivenUp && !KnownAddresses.Contains(address)))
            {
                _missed.Remove(address);
            }
        }

        return [.. _missed.Keys];
    }

    /// <summary>A lease comes first. Otherwise the known address stays while it answers, so that a virtual IP cannot replace it.</summary>
    private LearntAddresses Choose()
    {
        IPAddress? v4 = Answers(_lease) ? _lease : Choose(Known.V4, AddressFamily.InterNetwork) ?? (IsShared ? null : Known.V4);
        bool isDefended = IsShared && Equals(v4, Known.V4) && (Known.IsDefended || Answers(v4));
        bool isLeased = v4 is not null && (v4.Equals(_lease) || (Known.IsLeased && v4.Equals(Known.V4)));
        return new LearntAddresses(v4, Choose(Known.V6, AddressFamily.InterNetworkV6) ?? Known.V6, isDefended, isLeased);
    }

    private IPAddress? Choose(IPAddress? present, AddressFamily family) => present is not null && _missed[present] <= Lost
        ? present
        : _missed.Keys.FirstOrDefault(a => a.AddressFamily == family && Answers(a));

    private bool Answers(IPAddress? address) => address is not null && _missed.TryGetValue(address, out int missed) && missed == 0;

    /// <summary>A token bucket limits the changes, because each is written to the disk and sent to all nodes.</summary>
    private bool TryChange(LearntAddresses wanted, TimeSpan now)
    {
        if (wanted != Known && _nextChange <= now)
        {
            TimeSpan full = now - ((ChangesAtOnce - 1) * ChangePause);
            (Known, _nextChange) = (wanted, (_nextChange > full ? _nextChange : full) + ChangePause);
        }

        return wanted == Known;
    }
}

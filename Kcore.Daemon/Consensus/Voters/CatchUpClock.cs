using Kcore.Raft;

namespace Kcore.Daemon.Consensus.Voters;

/// <summary>Measures how long each member has been close to the end of the log, while this node leads.</summary>
internal sealed class CatchUpClock(VoterRules rules)
{
    private readonly Dictionary<MemberId, TimeSpan> _since = [];

    /// <summary>Records the state of one member. Returns how long it has been caught up without interruption.</summary>
    public TimeSpan Observe(MemberId member, ulong match, ulong lastIndex, TimeSpan silentFor, TimeSpan now)
    {
        if (match + rules.LagMax < lastIndex || silentFor >= rules.HealthyWithin)
        {
            _since.Remove(member);
            return TimeSpan.Zero;
        }

        _since.TryAdd(member, now);
        return now - _since[member];
    }

    /// <summary>Discards all measurements. Called when this node may have lost leadership in between.</summary>
    public void Reset() => _since.Clear();
}

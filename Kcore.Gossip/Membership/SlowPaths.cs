namespace Kcore.Gossip;

/// <summary>
/// Remembers the members whose answers have lately come late, for example through the queue of a full uplink. Only these get more time,
/// so the crash of any other member is known as fast as usual.
/// </summary>
internal sealed class SlowPaths(Turn turn, MemberTable members)
{
    /// <summary>The longest time that a member gets in addition.</summary>
    private static readonly TimeSpan TimeoutMax = TimeSpan.FromSeconds(4);

    private static readonly TimeSpan MemoryMin = TimeSpan.FromSeconds(10);

    /// <summary>The probes whose answer may still arrive, the earliest first. It can arrive long after the verdict.</summary>
    private readonly List<Probe> _unanswered = [];

    /// <summary>The order of the probes is random, so two of one member can be two rounds apart.</summary>
    private TimeSpan Memory => MemoryMin + (3 * members.ActiveCount * turn.Options.ProbePeriod);

    /// <summary>How long a member must be silent before it is suspected. Zero unless its path is slow.</summary>
    public TimeSpan TimeoutOf(NodeId member)
    {
        LateAnswer? late = members.Slot(member)?.LateAnswer;
        return late is not null && turn.Now - late.At < Memory ? Turn.Sooner(2 * late.Delay, TimeoutMax) : TimeSpan.Zero;
    }

    public void OnProbe(Probe probe)
    {
        _unanswered.RemoveAll(earlier => earlier.Sequence == probe.Sequence || turn.Now - earlier.FirstPing > TimeoutMax);
        _unanswered.Add(probe);
    }

    /// <summary>The target has acknowledged a ping in a datagram.</summary>
    public void OnAnswered(ulong sequence, NodeId target)
    {
        Probe? probe = _unanswered.Find(sent => sent.Sequence == sequence && sent.Target == target);
        MemberSlot? slot = members.Slot(target);
        if (probe is null || slot is null)
        {
            return;
        }

        _unanswered.Remove(probe);
        if (probe.IsLate(turn.Now))
        {
            slot.LateAnswer = new LateAnswer(turn.Now - probe.FirstPing, turn.Now);
        }
    }

    /// <summary>This node was stopped, so the delay of the waiting answers says nothing about their paths.</summary>
    public void OnStall() => _unanswered.Clear();
}

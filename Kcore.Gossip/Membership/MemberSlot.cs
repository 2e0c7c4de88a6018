namespace Kcore.Gossip;

/// <summary>One row of the member table: the replicated record, and what only this node knows about the member.</summary>
internal sealed class MemberSlot(Member record)
{
    public Member Record { get; set; } = record;

    /// <summary>True once an authenticated message of the member was received.</summary>
    public bool HasSpoken { get; set; }

    /// <summary>True until digests have been compared with the member after it became active.</summary>
    public bool IsUncompared { get; set; }

    /// <summary>The version of this node's own origin that the member has acknowledged, in the current epoch.</summary>
    public ulong Acknowledged { get; set; }

    /// <summary>The index in the list of other active members. -1 if the member is not active.</summary>
    public int Place { get; set; } = -1;

    /// <summary>Limits the bytes of rumors that are sent to the member. Null until the first rumor.</summary>
    public Allowance? Budget { get; set; }

    /// <summary>Counts recent returns after a death. Null if the member never died.</summary>
    public Flapping? Flapping { get; set; }

    /// <summary>Null if the member has always answered in time.</summary>
    public LateAnswer? LateAnswer { get; set; }
}

/// <summary>The last answer of a member that has come after the time for direct pings.</summary>
internal sealed record LateAnswer(TimeSpan Delay, TimeSpan At);

/// <summary>How often a member has recently returned after it was declared dead.</summary>
internal sealed record Flapping(int Count, TimeSpan Last);

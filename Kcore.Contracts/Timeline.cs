using System.Collections.Immutable;

namespace Kcore.Contracts;

/// <summary>What users have done, and what has happened to VMs and nodes. All nodes give the same answer.</summary>
/// <param name="Entries">Oldest first.</param>
/// <param name="Missing">The nodes that keep the timeline and did not answer, each with the reason.</param>
public sealed record TimelineReport(ImmutableArray<TimelineEntry> Entries, ImmutableArray<string> Missing);

/// <summary>One line of the timeline.</summary>
/// <param name="Event">For an incident, it has the time of its beginning, and its title as the message.</param>
public sealed record TimelineEntry(EventInfo Event)
{
    /// <summary>Null if the entry is a single event.</summary>
    public TimelineIncident? Incident { get; init; }
}

/// <summary>A failure or a reboot, with all that has followed from it.</summary>
/// <param name="EndedAt">Null while it lasts.</param>
/// <param name="Objects">What it is about, such as <c>node/node-b</c> and <c>vm/db-01</c>.</param>
/// <param name="Consequences">The findings that have followed from it.</param>
/// <param name="Events">The events that have followed from it, oldest first.</param>
public sealed record TimelineIncident(
    bool Planned,
    DateTimeOffset? EndedAt,
    ImmutableArray<string> Objects,
    ImmutableArray<string> Consequences,
    ImmutableArray<EventInfo> Events);

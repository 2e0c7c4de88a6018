using System.Collections.Immutable;
using System.Globalization;
using Kcore.Contracts;
using Kcore.Daemon.Events;

namespace Kcore.Daemon.Operations.Timeline;

/// <summary>An incident, and its form in the details of events. Pure.</summary>
/// <param name="Cause">Identifies the finding. It can occur again, in another incident.</param>
internal sealed record RecordedIncident(string Cause, DateTimeOffset Since, string Title, bool IsPlanned)
{
    public const string IdKey = "incident";

    private const char Separator = '\n';

    /// <summary>The kind of its finding, as <c>check/name</c>.</summary>
    public required string Kind { get; init; }

    public ImmutableArray<string> Objects { get; init; } = [];

    /// <summary>The causes of the failures that have followed from this one.</summary>
    public ImmutableArray<string> Following { get; init; } = [];

    public ImmutableArray<string> Consequences { get; init; } = [];

    public DateTimeOffset? Until { get; init; }

    /// <summary>The events that record it, oldest first.</summary>
    public ImmutableArray<EventInfo> Records { get; init; } = [];

    /// <summary>Each event has the whole state, so that an incident stays readable after its first event was pruned.</summary>
    public (string Key, string Value)[] Details =>
    [
        (IdKey, Cause), ("since", TextOf(Since)), ("until", Until is null ? "" : TextOf(Until.Value)), ("title", Title),
        ("planned", IsPlanned ? "true" : "false"), ("objects", string.Join(Separator, Objects)),
        ("consequences", string.Join(Separator, Consequences)), ("kind", Kind), ("following", string.Join(Separator, Following)),
    ];

    /// <summary>Returns the incidents that some of these events record, in the order of their beginning.</summary>
    public static IEnumerable<RecordedIncident> In(IEnumerable<EventInfo> events) =>
        from e in TimelineEvents.Merged(events)
        let since = TimeOf(e.Detail("since"))
        where e.Detail(IdKey) is not null && since is not null
        group e by (Cause: e.Detail(IdKey)!, Since: since.Value) into records
        orderby records.Key.Since

        // The clocks of two recorders can differ, so the end need not be the last event.
        let last = records.FirstOrDefault(e => e.Type == nameof(EventTypes.IncidentEnded)) ?? records.Last()
        select new RecordedIncident(records.Key.Cause, records.Key.Since, last.Detail("title") ?? "", last.Detail("planned") == "true")
        {
            Kind = last.Detail("kind") ?? IncidentCauses.KindOf(records.Key.Cause),
            Objects = LinesOf(last.Detail("objects")),
            Following = LinesOf(last.Detail("following")),
            Consequences = LinesOf(last.Detail("consequences")),
            Until = TimeOf(last.Detail("until")),
            Records = [.. records],
        };

    private static ImmutableArray<string> LinesOf(string? text) =>
        [.. (text ?? "").Split(Separator, StringSplitOptions.RemoveEmptyEntries)];

    private static string TextOf(DateTimeOffset time) =>
        time.UtcDateTime.ToString("yyyy-MM-dd'T'HH:mm:ss'Z'", CultureInfo.InvariantCulture);

    public static DateTimeOffset? TimeOf(string? text) =>
        DateTimeOffset.TryParse(text, CultureInfo.InvariantCulture, DateTimeStyles.AssumeUniversal, out DateTimeOffset time) ? time : null;
}

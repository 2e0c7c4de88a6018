using Kcore.Client;
using Kcore.Contracts;

namespace Kcore.Ctl.Output;

internal static class TimelineText
{
    /// <summary>Returns one line. In the wide format, an incident has a further line for each consequence.</summary>
    public static IEnumerable<string> Lines(TimelineEntry entry, TimeText times, bool wide)
    {
        EventInfo e = entry.Event;
        TimelineIncident? incident = entry.Incident;
        string state = incident is null ? "" : $" [{StateOf(incident, e.Time, times.Now)}]";
        yield return Printable.Of($"{times.Of(e.Time),-4}  {e.Message}{state}{EventText.Actor(e.Details)}");
        if (incident is null || !wide)
        {
            yield break;
        }

        IEnumerable<string> events = incident.Events.OrEmpty().Select(step => $"{times.Of(step.Time)}  {step.Message}");
        foreach (string line in incident.Consequences.OrEmpty().Concat(events))
        {
            yield return Printable.Of($"    {line}");
        }
    }

    private static string StateOf(TimelineIncident incident, DateTimeOffset since, DateTimeOffset now)
    {
        int count = incident.Consequences.OrEmpty().Length + incident.Events.OrEmpty().Length;
        string duration = TimeText.Age((incident.EndedAt ?? now) - since);
        string noun = count == 1 ? "consequence" : "consequences";
        string?[] parts =
        [
            incident.Planned ? "planned" : null,
            incident.EndedAt is null ? $"for {duration} so far" : $"ended after {duration}",
            count == 0 ? null : $"{count} {noun}",
        ];
        return string.Join(", ", parts.OfType<string>());
    }
}

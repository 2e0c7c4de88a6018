using Kcore.Contracts;
using Kcore.Daemon.Events;
using Kcore.Daemon.Findings;
using Kcore.Daemon.Reconciliation;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Operations.Health;

/// <summary>
/// Records an event when a finding appears and when it is gone. The events that are already stored show which findings were reported before a restart of the
/// daemon, so a restart repeats none.
/// </summary>
internal sealed class FindingEvents(NodeFindings findings, EventLog events, TimeProvider time, ILogger logger) : HostReconciler("the events for problems", time, logger)
{
    private static readonly TimeSpan _pace = TimeSpan.FromSeconds(5);

    private readonly FindingChanges _changes = new(events.Since(0, EventLog.Kept));

    protected override Task CheckAsync(Watch read, CancellationToken token)
    {
        IEnumerable<Finding> problems = findings.Current.Where(f => f.Nature != FindingNature.Event);
        foreach ((EventType type, FindingKey key, string text) in _changes.Next(problems, Now))
        {
            events.Add(type, text, details: [("check", key.Check), ("kind", key.Kind), ("object", key.Object)]);
        }

        read.Within(_pace);
        return Task.CompletedTask;
    }
}

/// <summary>Decides which changes of the findings are reported. Pure: the caller passes the time.</summary>
internal sealed class FindingChanges
{
    /// <summary>A change is reported when it has lasted this long. A start of the daemon, and most changes of hosts and members, are complete by then.</summary>
    public static readonly TimeSpan Lasting = TimeSpan.FromSeconds(20);

    private readonly HoldingSince<FindingKey> _present = new();
    private readonly HoldingSince<FindingKey> _absent = new();

    /// <summary>The findings that were reported and are not known to be gone, with their last text.</summary>
    private readonly Dictionary<FindingKey, string> _reported = [];

    /// <param name="past">The stored events, oldest first.</param>
    public FindingChanges(IEnumerable<EventInfo> past)
    {
        IEnumerable<EventInfo> changes = past.Where(e => e.Type is nameof(EventTypes.ProblemFound) or nameof(EventTypes.ProblemSolved));
        foreach (EventInfo item in changes.Where(e => e.Details.ContainsKey("check")))
        {
            FindingKey key = item.Details.GetValueOrDefault("kind") is { Length: > 0 } kind
                ? new FindingKey(item.Details["check"], kind, item.Details.GetValueOrDefault("object", ""))
                : StoredKeyOf(item.Details["check"], item.Message);
            if (item.Type == nameof(EventTypes.ProblemFound))
            {
                _reported[key] = item.Message;
            }
            else
            {
                _reported.Remove(key);
                _reported.Remove(StoredKeyOf(key.Check, item.Message));
            }
        }
    }

    /// <returns>The events to record: type, key and text.</returns>
    public IEnumerable<(EventType Type, FindingKey Key, string Text)> Next(IEnumerable<Finding> findings, TimeSpan now)
    {
        var present = findings.ToDictionary(f => f.Key, f => f.Text);
        foreach ((FindingKey key, string text) in present)
        {
            // An older version may have reported it.
            if (_reported.Remove(StoredKeyOf(key.Check, text), out string? reported))
            {
                _reported[key] = reported;
            }
        }

        _present.Update(present.Keys, now);
        _absent.Update(_reported.Keys.Where(k => !present.ContainsKey(k)), now);
        List<(EventType, FindingKey, string)> changes = [];
        foreach ((FindingKey key, string text) in present.Where(p => !_reported.ContainsKey(p.Key) && _present.IsFor(p.Key, Lasting, now)).ToArray())
        {
            _reported[key] = text;
            changes.Add((EventTypes.ProblemFound, key, text));
        }

        foreach ((FindingKey key, string text) in _reported.Where(r => _absent.IsFor(r.Key, Lasting, now)).ToArray())
        {
            _reported.Remove(key);
            changes.Add((EventTypes.ProblemSolved, key, text));
        }

        return changes;
    }

    /// <summary>Early versions stored events without a kind. A text that differs only in its numbers is the same problem.</summary>
    private static FindingKey StoredKeyOf(string check, string text) => new(check, "", FindingText.WithoutNumbers(text));
}

using System.CommandLine;
using System.Globalization;
using System.Text;
using System.Text.Json;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Ctl.Output;
using Kcore.Transfers.Formats;

namespace Kcore.Ctl.Commands;

internal static class EventsCommand
{
    /// <param name="words">The words of the command, for its examples.</param>
    public static Command Build(Func<ParseResult, Session> open, string words = "kctl events")
    {
        var since = new Option<string?>("--since") { Description = "only events of the last 5m, 2h or 3d, since a time such as 2026-01-31T08:00Z, or after the event with this number (sequence in -o json)", HelpName = "AGE" };
        var tail = new Option<int?>("--tail") { Description = "only the last events", HelpName = "COUNT" };
        var follow = new Option<bool>("--follow", "-f") { Description = "then print each new event, until Ctrl-C" };
        var all = new Option<bool>("--all-nodes") { Description = "also events of the other hosts, at most the last 1000 in all" };
        var command = new CommandWithExamples(
            "events", "List events of this host and of the cluster as a whole. --all-nodes adds those of the other hosts.", words, $"{words} --tail 20 --follow", $"{words} --all-nodes --since 1d") { since, tail, follow, all };
        return command.Does(open, (parsed, session) =>
        {
            if (session.Format == OutputFormat.Name)
            {
                throw CommandFailure.Instead("events have no names: -o name does not apply", "name", "json");
            }

            bool endless = parsed.GetValue(follow);
            string? first = parsed.GetValue(since)?.Trim();
            var names = new NodeNames(session.Client);

            // While kctl follows the events, an age would soon be wrong.
            TimeText times = session.Times with { IsExact = endless || session.IsWide };
            if (parsed.GetValue(all))
            {
                return WriteAll(session, names, times, first, parsed.GetValue(tail), endless);
            }

            if (parsed.GetValue(tail) is not null || (first is not null && !IsSequence(first)))
            {
                first = WritePast(session, names, times, first, parsed.GetValue(tail));
                if (!endless)
                {
                    return ExitCode.Done;
                }
            }

            session.Client.StreamEvents(first, endless, line =>
            {
                try
                {
                    Write(session, names, times, line);
                    if (endless)
                    {
                        session.Out.Flush();
                    }
                }
                catch (IOException e) when (OutputErrors.IsReaderGone(e))
                {
                    throw new OperationCanceledException("nobody reads the output any more", e);
                }
                catch (IOException e)
                {
                    throw OutputErrors.Incomplete(e);
                }
            });
            return ExitCode.Done;
        });
    }

    private static bool IsSequence(string text) => long.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out _);

    /// <summary>Writes the events so far that are new enough.</summary>
    /// <returns>The number of the last event, after which a follower continues.</returns>
    private static string? WritePast(Session session, NodeNames names, TimeText times, string? since, int? count)
    {
        DateTimeOffset from = Begin(session, since, count);
        Queue<Reply<EventInfo>> kept = [];
        long last = 0;
        session.Client.StreamEvents(since is not null && IsSequence(since) ? since : null, follow: false, line =>
        {
            EventInfo e = line.Value;
            last = e.Sequence;
            if (e.Time >= from)
            {
                kept.Enqueue(line);
                if (kept.Count > count)
                {
                    kept.Dequeue();
                }
            }
        });
        foreach (Reply<EventInfo> line in kept)
        {
            Write(session, names, times, line);
        }

        session.Out.Flush();
        return last.ToString(CultureInfo.InvariantCulture);
    }

    /// <summary>Writes the latest events of all nodes, ordered by time. To follow them, it asks for them again and again.</summary>
    private static ExitCode WriteAll(Session session, NodeNames names, TimeText times, string? since, int? count, bool endless)
    {
        if (since is not null && IsSequence(since))
        {
            throw CommandFailure.Invalid(
                "each node counts its own events, so --all-nodes needs an age or a time",
                Remedy.Run("kctl events --all-nodes --since 1d"));
        }

        DateTimeOffset from = Begin(session, since, count);
        HashSet<(string, long)> written = [];

        // Scripts get every event. A follower gets the steps of a move, because they come before its end.
        bool isBrief = session.IsText && !session.IsWide && !endless;
        while (true)
        {
            EventReport report = session.Client.ListEvents(all: true, limit: 1000, brief: isBrief).Value;
            EventInfo[] found = [.. report.Events.OrEmpty().Where(e => e.Time >= from && written.Add((e.Reporter, e.Sequence)))];
            foreach (EventInfo e in found.TakeLast(count ?? found.Length))
            {
                Write(session, names, times, Reply.From(e, Replies.Json.EventInfo));
            }

            session.Out.Flush();
            if (!endless)
            {
                foreach (string missing in report.Missing.OrEmpty())
                {
                    session.Surroundings.Error.WriteLine(Printable.Of(missing));
                }

                return report.Missing.OrEmpty().IsEmpty ? ExitCode.Done : ExitCode.Partial;
            }

            count = null;
            session.Surroundings.Pause(TimeSpan.FromSeconds(1));
        }
    }

    /// <summary>Returns the time of the oldest event to show.</summary>
    private static DateTimeOffset Begin(Session session, string? since, int? count) =>
        count < 0 ? throw CommandFailure.Invalid("--tail is the number of events to show", Remedy.Run("kctl events --tail 20"))
        : since is null || IsSequence(since) ? DateTimeOffset.MinValue
        : since.AsSpan().ContainsAny('-', ':') && DateTimeOffset.TryParse(since, CultureInfo.InvariantCulture, DateTimeStyles.AssumeUniversal, out DateTimeOffset time) ? time
        : session.Surroundings.Time.GetUtcNow() - Durations.Parse(since, TimeSpan.FromDays(3650));

    private static void Write(Session session, NodeNames names, TimeText times, Reply<EventInfo> line)
    {
        switch (session.Format)
        {
            case OutputFormat.Json:
                using (JsonText.Parse(line.Json))
                {
                    session.Out.WriteLine(Printable.Json(Encoding.UTF8.GetString(line.Json)).Trim());
                }

                break;
            case OutputFormat.Yaml:
                using (JsonDocument document = JsonText.Parse(line.Json))
                {
                    session.Out.WriteLine("---");
                    session.Out.Write(YamlText.Of(document.RootElement));
                }

                break;
            default:
                session.Out.WriteLine(EventText.Line(names.In(line.Value), times, session.IsWide));
                break;
        }
    }
}

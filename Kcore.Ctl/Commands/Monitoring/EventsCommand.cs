using System.Collections.Immutable;
using System.CommandLine;
using System.Globalization;
using System.Text;
using System.Text.Json;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Ctl.Commands.Arguments;
using Kcore.Ctl.Commands.Help;
using Kcore.Ctl.Commands.Nodes;
using Kcore.Ctl.Output;
using Kcore.Transfers.Formats;

namespace Kcore.Ctl.Commands.Monitoring;

internal static class EventsCommand
{
    private const int Limit = 1000;

    /// <param name="words">The words of the command, for its examples.</param>
    public static Command Build(Func<ParseResult, Session> open, string words = "kctl events")
    {
        var since = new Option<string?>("--since")
        {
            Description = "only events of the last 5m, 2h or 3d, since today, yesterday, 2026-01-31 or 2026-01-31T08:00Z, "
                + "or after the event with this number (sequence in -o json)",
            HelpName = "AGE",
        };
        var tail = new Option<int?>("--tail") { Description = "only the last events", HelpName = "COUNT" };
        var follow = new Option<bool>("--follow", "-f") { Description = "then print each new event, until Ctrl-C" };
        var all = new Option<bool>("--all-nodes") { Description = "also events of the other hosts, at most the last 1000 in all" };
        var timeline = new Option<bool>("--timeline")
        {
            Description = "only what users did and what happened to VMs and nodes, in the whole cluster; -o wide unfolds incidents",
        };
        var vm = new Option<string?>("--vm") { Description = "the timeline of a VM; with --all-nodes, all its events", HelpName = "NAME" };
        var user = new Option<string?>("--user") { Description = "the same for what one user did", HelpName = "NAME" };
        var command = new CommandWithExamples(
            "events",
            "List events of this host and of the cluster as a whole. --all-nodes adds those of the other hosts.",
            $"{words} --timeline --since yesterday",
            $"{words} --tail 20 --follow",
            $"{words} --all-nodes --since 1d") { since, tail, follow, all, timeline, vm, user };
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
            var choice = new Choice(first, parsed.GetValue(tail), NameIn(parsed, vm), NameIn(parsed, user), endless);
            if (parsed.GetValue(timeline) || (!parsed.GetValue(all) && (choice.Vm ?? choice.User) is not null))
            {
                return WriteTimeline(session, times, choice);
            }

            if (parsed.GetValue(all))
            {
                return WriteAll(session, names, times, choice);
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
        string? after = since switch
        {
            null => BeforeTail(session, count),
            _ when IsSequence(since) => since,
            _ => null,
        };
        session.Client.StreamEvents(after, follow: false, line =>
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

    /// <summary>Returns the number of the event before the last ones, so that the daemon need not send all. Null if it must.</summary>
    private static string? BeforeTail(Session session, int? count)
    {
        ImmutableArray<EventInfo> last = count is > 0 and <= Limit ? session.Client.ListEvents(limit: count).Value.Events.OrEmpty() : [];
        return last.Length > 0 && last.Length == count ? (last[0].Sequence - 1).ToString(CultureInfo.InvariantCulture) : null;
    }

    /// <summary>Writes the latest events of all nodes, ordered by time.</summary>
    private static ExitCode WriteAll(Session session, NodeNames names, TimeText times, Choice choice)
    {
        DateTimeOffset from = BeginInCluster(session, choice, Remedy.Run("kctl events --all-nodes --since 1d"));
        HashSet<(DateTimeOffset, string, long)> written = [];

        // Scripts get every event. A follower gets the steps of a move, because they come before its end.
        bool isBrief = session.IsText && !session.IsWide && !choice.IsEndless;
        return Poll(session, choice, count =>
        {
            EventReport report = session.Client.ListEvents(all: true, limit: Limit, vm: choice.Vm, brief: isBrief).Value;
            IEnumerable<EventInfo> chosen = report.Events.OrEmpty().Where(e => e.Time >= from && IsBy(choice.User, e));
            EventInfo[] found = [.. chosen.Where(e => written.Add((e.Time, e.Reporter, e.Sequence)))];
            foreach (EventInfo e in found.TakeLast(count ?? found.Length))
            {
                Write(session, names, times, Reply.From(e, Replies.Json.EventInfo));
            }

            return report.Missing;
        });
    }

    /// <summary>A follower gets an incident again when it has ended.</summary>
    private static ExitCode WriteTimeline(Session session, TimeText times, Choice choice)
    {
        DateTimeOffset from = BeginInCluster(session, choice, Remedy.Run("kctl events --timeline --since 1d"));
        HashSet<(DateTimeOffset, string, long, DateTimeOffset?)> written = [];
        return Poll(session, choice, count =>
        {
            TimelineReport report = session.Client.GetTimeline(Limit, choice.Vm, choice.User).Value;
            TimelineEntry[] found = [.. report.Entries.OrEmpty().Where(IsDue)];
            TimeText present = times with { Now = session.Surroundings.Time.GetUtcNow() };
            foreach (TimelineEntry entry in found.TakeLast(count ?? found.Length))
            {
                Write(session, Reply.From(entry, Replies.Json.TimelineEntry).Json, TimelineText.Lines(entry, present, session.IsWide));
            }

            if (written.Count == 0 && session.IsText && !choice.IsEndless)
            {
                string former = choice.Vm is null ? "" : " A renamed VM has its earlier entries under its former name.";
                session.Surroundings.Error.WriteLine($"The timeline has no such entry.{former}");
            }

            return report.Missing;
        });

        bool IsDue(TimelineEntry entry)
        {
            EventInfo e = entry.Event;
            DateTimeOffset last = entry.Incident is null ? e.Time : entry.Incident.EndedAt ?? DateTimeOffset.MaxValue;
            return last >= from && written.Add((e.Time, e.Reporter, e.Sequence, entry.Incident?.EndedAt));
        }
    }

    /// <summary>Asks once, or again and again for a follower.</summary>
    /// <param name="writeNew">Gets the largest number of lines, and returns the nodes that did not answer.</param>
    private static ExitCode Poll(Session session, Choice choice, Func<int?, ImmutableArray<string>> writeNew)
    {
        ImmutableArray<string> missing = writeNew(choice.Count).OrEmpty();
        session.Out.Flush();
        while (choice.IsEndless)
        {
            session.Surroundings.Pause(TimeSpan.FromSeconds(1));
            writeNew(null);
            session.Out.Flush();
        }

        foreach (string line in missing)
        {
            session.Surroundings.Error.WriteLine(Printable.Of(line));
        }

        return missing.IsEmpty ? ExitCode.Done : ExitCode.Partial;
    }

    private static string? NameIn(ParseResult parsed, Option<string?> option)
    {
        string? name = parsed.GetValue(option)?.Trim();
        return name is "" ? throw CommandFailure.Invalid($"{option.Name} needs a name", Remedy.Run("kctl events --timeline")) : name;
    }

    private static bool IsBy(string? user, EventInfo e) =>
        user is null || e.Details?.GetValueOrDefault("user") == user || e.Details?.GetValueOrDefault("login") == user;

    private static DateTimeOffset BeginInCluster(Session session, Choice choice, Remedy withAge)
    {
        if (choice.Since is not null && IsSequence(choice.Since))
        {
            throw CommandFailure.Invalid("each node counts its own events, so those of all nodes need an age or a time", withAge);
        }

        return Begin(session, choice.Since, choice.Count);
    }

    /// <summary>Returns the time of the oldest event to show.</summary>
    private static DateTimeOffset Begin(Session session, string? since, int? count)
    {
        if (count < 0)
        {
            throw CommandFailure.Invalid("--tail is the number of events to show", Remedy.Run("kctl events --tail 20"));
        }

        return since is null || IsSequence(since) ? DateTimeOffset.MinValue : PastTime.Parse(since, session.Surroundings.Time);
    }

    private static void Write(Session session, NodeNames names, TimeText times, Reply<EventInfo> line) =>
        Write(session, line.Json, session.IsText ? [EventText.Line(names.In(line.Value), times, session.IsWide)] : []);

    private static void Write(Session session, byte[] json, IEnumerable<string> text)
    {
        switch (session.Format)
        {
            case OutputFormat.Json:
                using (JsonText.Parse(json))
                {
                    session.Out.WriteLine(Printable.Json(Encoding.UTF8.GetString(json)).Trim());
                }

                break;
            case OutputFormat.Yaml:
                using (JsonDocument document = JsonText.Parse(json))
                {
                    session.Out.WriteLine("---");
                    session.Out.Write(YamlText.Of(document.RootElement));
                }

                break;
            default:
                foreach (string line in text)
                {
                    session.Out.WriteLine(line);
                }

                break;
        }
    }

    private sealed record Choice(string? Since, int? Count, string? Vm, string? User, bool IsEndless);
}

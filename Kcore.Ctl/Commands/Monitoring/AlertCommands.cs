using System.Collections.Immutable;
using System.CommandLine;
using System.Globalization;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Ctl.Commands.Arguments;
using Kcore.Ctl.Commands.Help;
using Kcore.Ctl.Output;

namespace Kcore.Ctl.Commands.Monitoring;

/// <summary>Commands for alerts, which send the problems of the cluster to a webhook or by mail.</summary>
internal static class AlertCommands
{
    private static readonly Remedy List = Remedy.ListAlerts;
    private const string Example = "kctl create alert ops --to https://chat.example.org/hooks/abc123";

    public static Command BuildCreate(Func<ParseResult, Session> open)
    {
        Argument<string?> name = NameArgument.Create("name of the alert");
        var to = new Option<string?>("--to") { Description = "a webhook, or mail addresses with commas between them", HelpName = "URL" };
        var heartbeat = new Option<string?>("--heartbeat")
        {
            Description = "request this URL once a minute, so that its server notices the loss of all hosts",
            HelpName = "URL",
        };
        var plain = new Option<bool>("--plain") { Description = "the same as --format text" };
        var format = new Option<string?>("--format")
        {
            Description = "slack, mattermost, discord, teams, google-chat, telegram, ntfy, gotify, json or text (default: as the URL suggests, or json)",
            HelpName = "FORMAT",
        };
        var command = new CommandWithExamples(
            "alert",
            "Send each problem of the cluster and its end to a webhook or by mail. A test message is sent at once. Mail needs sendmail on every host.",
            Example,
            "kctl create alert mail --to mailto:ops@example.org",
            "kctl create alert phone --to https://ntfy.example.org/ops --heartbeat https://ping.example.org/abc123")
        {
            name, to, format, heartbeat, plain,
        };
        return command.Does(open, (parsed, session) =>
        {
            var request = new CreateAlertRequest(parsed.Required(name), parsed.Required(to))
            {
                Heartbeat = parsed.GetValue(heartbeat),
                Plain = parsed.GetValue(plain),
                Format = parsed.GetValue(format),
            };
            session.PrintReceipt(session.Client.CreateAlert(request));
        });
    }

    public static Command BuildGet(Func<ParseResult, Session> open)
    {
        Argument<string?> name = NameArgument.Create("only this alert");
        var command = new CommandWithExamples(
            "alerts", "List the receivers of problems, and how many messages wait for each.", List.Command) { name };
        return command.Does(open, (parsed, session) =>
        {
            Reply<ImmutableArray<AlertSummary>> all = session.Client.ListAlerts();
            if (parsed.GetValue(name)?.Trim() is { Length: > 0 } wanted)
            {
                Reply<AlertSummary> one = OneOf.Find(all, Replies.Json.AlertSummary, "alert", List, wanted, a => [a.Name]);
                session.Print(one, (output, a) => WriteList(output, [a]), a => a.Name);
            }
            else
            {
                session.PrintList(all, WriteList, a => a.Name);
            }
        });
    }

    public static Command BuildDelete(Func<ParseResult, Session> open)
    {
        Argument<string?> name = NameArgument.Create("the alert");
        var command = new CommandWithExamples("alert", "Delete an alert and the messages that wait for its receiver.", "kctl delete alert ops") { name };
        return command.Does(open, (parsed, session) =>
            session.PrintReceipt(session.Client.DeleteAlert(parsed.Required(name))));
    }

    private static void WriteList(TextWriter output, ImmutableArray<AlertSummary> alerts)
    {
        if (alerts.IsEmpty)
        {
            output.WriteLine($"There are no alerts. Create one: {Example}");
            return;
        }

        Table.Write(
            output,
            [new("NAME"), new("TO"), new("HEARTBEAT"), new("SENDER"), new("OPEN"), new("WAITING"), new("FORMAT")],
            alerts.Select(a => (ImmutableArray<string>)
                [a.Name, a.To, a.Heartbeat ?? "-", a.Sender ?? "-", Number(a.Open), Number(a.Waiting), a.Format ?? "-"]));
        foreach (AlertSummary failing in alerts.Where(a => a.Failure is not null))
        {
            output.WriteLine(Printable.Of($"{failing.Name}: {failing.Failure}"));
        }
    }

    private static string Number(int value) => value.ToString(CultureInfo.InvariantCulture);
}

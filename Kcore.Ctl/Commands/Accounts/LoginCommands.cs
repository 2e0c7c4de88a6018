using System.Collections.Immutable;
using System.CommandLine;
using Kcore.Contracts;
using Kcore.Ctl.Commands.Help;
using Kcore.Ctl.Output;

namespace Kcore.Ctl.Commands.Accounts;

/// <summary>Commands for the logins of users.</summary>
internal static class LoginCommands
{
    public static Command BuildGet(Func<ParseResult, Session> open) =>
        new CommandWithExamples("logins", "List who is logged in to the web UI.", "kctl get logins").Does(open, (_, session) =>
            session.PrintList(session.Client.ListLogins(), (output, all) => Write(output, all, session.Times), login => login.Id));

    public static Command BuildDelete(Func<ParseResult, Session> open)
    {
        Argument<string?> id = NameArgument.Create("the id that kctl get logins shows");
        var command = new CommandWithExamples("login", "End a login, and its open consoles.", "kctl delete login 3f0c9a52e1f0") { id };
        return command.Does(open, (parsed, session) => session.PrintReceipt(session.Client.DeleteLogin(parsed.Required(id))));
    }

    private static void Write(TextWriter output, ImmutableArray<LoginInfo> logins, TimeText times)
    {
        if (logins.IsEmpty)
        {
            output.WriteLine("There are no logins.");
            return;
        }

        Table.Write(
            output,
            [new("ID"), new("USER"), new("FROM"), new("METHOD"), new(times.IsExact ? "STARTED" : "AGE"), new("EXPIRES")],
            logins.Select(l =>
                ImmutableArray.Create(l.Id, l.User, l.Address ?? "unknown", l.Method, times.Of(l.StartedAt), times.In(l.ExpiresAt))));
    }
}

using System.CommandLine;
using Kcore.Contracts;
using Kcore.Ctl.Commands.Help;

namespace Kcore.Ctl.Commands.Monitoring;

internal static class AcknowledgeCommand
{
    public static Command Build(Func<ParseResult, Session> open)
    {
        var id = new Argument<string?>("WARNING") { Description = "its id, which kctl status shows", Arity = ArgumentArity.ZeroOrOne };
        var undo = new Option<bool>("--undo") { Description = "show the warning again" };
        var command = new CommandWithExamples(
            "acknowledge",
            "Accept a warning for the whole cluster, until it changes. It then causes no alert. kctl status -o wide lists these warnings.",
            "kctl acknowledge kvm-emulated",
            "kctl acknowledge kvm-emulated --undo")
        {
            id, undo,
        };
        return command.Does(open, (parsed, session) =>
        {
            string warning = parsed.GetValue(id)?.Trim() is { Length: > 0 } given
                ? given
                : throw CommandFailure.Invalid("the id of a warning is required", next: Remedy.ShowStatus);
            session.PrintReceipt(
                parsed.GetValue(undo) ? session.Client.UnacknowledgeWarning(warning) : session.Client.AcknowledgeWarning(warning));
        });
    }
}

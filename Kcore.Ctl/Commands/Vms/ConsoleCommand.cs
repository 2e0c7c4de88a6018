using System.CommandLine;
using System.Text;
using Kcore.Contracts;
using Kcore.Ctl.Commands.Help;
using Kcore.Ctl.Consoles;
using Kcore.Ctl.Output;

namespace Kcore.Ctl.Commands.Vms;

internal static class ConsoleCommand
{
    private static readonly TimeSpan StatePause = TimeSpan.FromMilliseconds(200);

    /// <summary>Maximum time between the end of a VM's console and the change of the VM's state.</summary>
    private static readonly TimeSpan StateTimeout = TimeSpan.FromSeconds(3);

    public static Command Build(Func<ParseResult, Session> open)
    {
        Argument<string?> name = NameArgument.Create("the VM. If two nodes have a VM with this name: NAME@NODE");
        var log = new Option<bool>("--log") { Description = "print the console log and exit" };
        var follow = new Option<bool>("--follow", "-f") { Description = "with --log: keep printing new output until Ctrl-C" };
        var graphical = new Option<bool>("--graphical") { Description = "show the VNC console of the VM in a browser, until Ctrl-C" };
        var noBrowser = new Option<bool>("--no-browser") { Description = "with --graphical: only print the address" };
        var command = new CommandWithExamples(
            "vm",
            "Open the serial console of a VM, its last output first. Ctrl-] leaves it. Input can come from a pipe.",
            "kctl console vm web-01",
            "kctl console vm web-01 --log",
            "kctl console vm win --graphical") { name, log, follow, graphical, noBrowser };
        return command.Does(open, (parsed, session) =>
        {
            string vm = parsed.Required(name);
            if (!session.IsText)
            {
                throw CommandFailure.Invalid("a console has no other format than text: -o does not apply", Remedy.OpenConsole(vm));
            }

            if (parsed.GetValue(graphical))
            {
                return ShowScreen(session, vm, opens: !parsed.GetValue(noBrowser));
            }

            if (parsed.GetValue(log))
            {
                PrintLog(session, vm, parsed.GetValue(follow));
                return ExitCode.Done;
            }

            return parsed.GetValue(follow)
                ? throw CommandFailure.Invalid(
                    "--follow goes with --log; the console follows anyway", Remedy.Run($"kctl console vm {vm} --log --follow"))
                : Attach(session, vm);
        });
    }

    private static ExitCode ShowScreen(Session session, string vm, bool opens)
    {
        VmDetail detail = session.Client.GetVm(vm).Value;
        if (detail.Spec?.Os is null)
        {
            throw new CommandFailure(new Problem(
                ErrorCode.FailedPrecondition,
                $"VM '{vm}' has no VNC console, because it was created from the image of a disk",
                ["a VM has one if it was created with --iso or --os"],
                Remedy.OpenConsole(vm)));
        }

        return UiCommand.Serve(session.Surroundings, session.Client, port: 0, opens, $"#/screen/{Uri.EscapeDataString(vm)}");
    }

    public static Command BuildLogs(Func<ParseResult, Session> open)
    {
        Argument<string?> name = NameArgument.Create("the VM. If two nodes have a VM with this name: NAME@NODE");
        var follow = new Option<bool>("--follow", "-f") { Description = "keep printing new output until Ctrl-C" };
        var command = new CommandWithExamples("logs", "Print the console log of a VM.", "kctl logs web-01", "kctl logs web-01 --follow") { name, follow };
        return command.Does(open, (parsed, session) => PrintLog(session, parsed.Required(name), parsed.GetValue(follow)));
    }

    private static void PrintLog(Session session, string vm, bool follow)
    {
        Decoder decoder = Encoding.UTF8.GetDecoder();
        GuestText? filter = session.Surroundings.IsOutputTerminal ? new GuestText() : null;
        session.Client.GetVmLog(vm, follow, piece =>
        {
            char[] text = new char[decoder.GetCharCount(piece, flush: false)];
            decoder.GetChars(piece, text, flush: false);
            try
            {
                session.Out.Write(filter is null ? new string(text) : filter.Next(text));
                session.Out.Flush();
            }
            catch (IOException e)
            {
                throw new OperationCanceledException("nobody reads the output any more", e);
            }
        });
    }

    private static ExitCode Attach(Session session, string vm)
    {
        ConsoleEnd end = ConsoleEnd.Left;
        session.Client.OpenConsole(vm, stream => end = new ConsoleSession(session.Surroundings, stream).Run(vm));
        session.Surroundings.Error.WriteLine();
        if (end == ConsoleEnd.Left)
        {
            return ExitCode.Done;
        }

        long begun = session.Surroundings.Time.GetTimestamp();
        while (true)
        {
            string state = session.Client.GetVm(vm).Value.Summary.State;
            if (state is not ("Running" or "Stopping"))
            {
                session.Surroundings.Error.WriteLine(state == "Stopped" ? $"VM '{Printable.Of(vm)}' has stopped" : $"VM '{Printable.Of(vm)}' has ended; its state is {Printable.Of(state)}");
                return ExitCode.Done;
            }

            if (session.Surroundings.Time.GetElapsedTime(begun) > StateTimeout)
            {
                throw new CommandFailure(new Problem(
                    ErrorCode.Unavailable, $"kcored closed the console of VM '{vm}', which runs on",
                    ["kcored does so when it restarts, or when output is read too slowly"], Remedy.OpenConsole(vm)));
            }

            session.Surroundings.Pause(StatePause);
        }
    }
}

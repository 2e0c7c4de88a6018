using Kcore.Client;
using Kcore.Contracts;
using Kcore.Ctl.Output;

namespace Kcore.Ctl.Commands;

/// <summary>Runs a request that the daemon answers with several lines of <see cref="VmProgress"/>: first the progress, then the result.</summary>
internal static class LongRequest
{
    /// <param name="subject">Subject of progress messages without amounts, such as <c>VM 'web-01'</c>.</param>
    /// <param name="whenInterrupted">Text about the state of the work after Ctrl-C, and a command that shows this state.</param>
    /// <param name="send">Sends the request, and passes its progress to the action.</param>
    public static Reply<T> Run<T>(
        Session session, string subject, (string Message, Remedy Next) whenInterrupted, Func<Action<VmProgress>, Reply<T>> send)
    {
        using var progress = new ProgressText(session.Surroundings);
        try
        {
            return send(step =>
            {
                if (step.Note is { } note && session.Format is OutputFormat.Table or OutputFormat.Wide)
                {
                    progress.Clear();
                    session.Surroundings.Out.WriteLine(Printable.Of(note));
                    session.Surroundings.Out.Flush();
                }
                else if (ShowsProgress(session))
                {
                    Show(progress, subject, step);
                }
            });
        }
        catch (OperationCanceledException)
        {
            throw ProblemException.Interrupted(whenInterrupted.Message, whenInterrupted.Next);
        }
    }

    /// <summary>
    /// False if the user requested JSON or another machine-readable format and standard error is not a terminal. A script may then parse errors from standard
    /// error, where progress would interfere.
    /// </summary>
    public static bool ShowsProgress(Session session) => session.IsText || session.Surroundings.IsErrorTerminal;

    private static void Show(ProgressText progress, string subject, VmProgress step)
    {
        if (step.Progress is { } transfer)
        {
            progress.Show(transfer);
        }
        else if (step.State is { } state)
        {
            progress.Show($"{subject}: {state}");
        }
    }
}

using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using Kcore.Contracts;
using Kcore.Ctl.Client;
using Kcore.Ctl.Output;

namespace Kcore.Ctl.Commands;

/// <summary>Runs a request that the daemon answers with several lines of <see cref="VmProgress"/>: first the progress, then the result.</summary>
internal static class LongRequest
{
    /// <param name="subject">Subject of progress messages without amounts, such as <c>VM 'web-01'</c>.</param>
    /// <param name="whenInterrupted">Text about the state of the work after Ctrl-C, and a command that shows this state.</param>
    /// <returns>The result in the JSON of the daemon: a <see cref="VmReceipt"/>, an <see cref="ImageInfo"/> or a <see cref="SnapshotInfo"/>.</returns>
    public static byte[] Run<T>(Session session, string path, T request, JsonTypeInfo<T> type, string subject, (string Message, string Next) whenInterrupted)
    {
        byte[]? outcome = null;
        using var progress = new ProgressText(session.Surroundings);
        try
        {
            session.Client.Stream(path, request, type, line =>
            {
                VmProgress step = Replies.Read(line, Replies.Json.VmProgress);
                if (step.Problem is { } problem)
                {
                    throw new CommandFailure(problem with { Details = problem.Details.OrEmpty() });
                }

                if ((step.Vm is not null ? "vm" : step.Image is not null ? "image" : step.Snapshot is not null ? "snapshot" : null) is { } member)
                {
                    outcome = Member(line, member);
                }
                else if (ShowsProgress(session))
                {
                    Show(progress, subject, step);
                }
            });
        }
        catch (OperationCanceledException)
        {
            throw new CommandFailure(new Problem(ErrorCode.Unavailable, $"interrupted; {whenInterrupted.Message}", [], whenInterrupted.Next), ExitCode.Interrupted);
        }

        return outcome ?? throw CommandFailure.WentAway();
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

    public static byte[] Member(byte[] line, string name)
    {
        using JsonDocument document = JsonText.Parse(line);
        return Encoding.UTF8.GetBytes(document.RootElement.GetProperty(name).GetRawText());
    }
}

using Kcore.Contracts;

namespace Kcore.Transfers;

/// <summary>
/// Receives what a job says besides its result. A job makes one call at a time, and calls it regularly for as long as it makes progress.
/// </summary>
public interface IReport
{
    /// <summary>Reports the state of a transfer. The next call replaces it.</summary>
    void Progress(TransferProgress progress);

    /// <summary>Reports what the job does or waits for, without amounts. The next call replaces it.</summary>
    void Activity(string text);

    /// <summary>Reports that the job waits for other work, such as a command that holds a lock. The job repeats the text until the wait ends.</summary>
    void Waiting(string text) => Activity(text);

    /// <summary>Reports a part of the work that is done, or a line of a plan.</summary>
    void Note(string text);

    /// <summary>Reports a problem that does not end the job.</summary>
    void Warn(string text);
}

/// <summary>The report of one of several jobs that run at once.</summary>
internal sealed class TurnReport(IReport shared, OutputTurn turn) : IReport
{
    public void Progress(TransferProgress progress) => turn.Show(() => shared.Progress(progress));

    public void Activity(string text) => turn.Show(() => shared.Activity(text));

    public void Waiting(string text) => turn.Show(() => shared.Waiting(text));

    public void Note(string text) => turn.Write(() => shared.Note(text));

    public void Warn(string text) => turn.Write(() => shared.Warn(text));
}

public static class Reports
{
    /// <summary>Passes on a line of a long request.</summary>
    /// <param name="subject">Subject of progress without amounts, such as <c>VM 'web-01'</c>.</param>
    public static void Relay(this IReport report, string subject, VmProgress step)
    {
        if (step.Progress is { } transfer)
        {
            report.Progress(transfer);
        }
        else if (step.State is { } state)
        {
            report.Activity($"{subject}: {state}");
        }
    }
}

using Kcore.Ctl.Output;
using Kcore.Transfers;

namespace Kcore.Ctl.Commands;

/// <summary>Runs a job in the process of kctl, so that the permissions of the user apply to its files.</summary>
internal static class LocalJob
{
    public static T Run<T>(Session session, Func<TransferContext, T> job)
    {
        using var report = new ConsoleReport(session.Surroundings, session.Format, LongRequest.ShowsProgress(session));
        return job(ContextOf(session, report));
    }

    public static void Run(Session session, Action<TransferContext> job) => Run(session, context =>
    {
        job(context);
        return true;
    });

    public static TransferContext ContextOf(Session session, IReport report) =>
        new(session.Client, report, session.Surroundings.Time, session.Surroundings.Interrupted)
        {
            Pause = session.Surroundings.Pause,
            BeforeProgram = session.Surroundings.BeforeProgram,
        };
}

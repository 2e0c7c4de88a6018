using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Dataplane;

namespace Kcore.Daemon.Operations.Networks;

/// <summary>Reports what the next pass would change in the kernel, without changing it.</summary>
internal sealed class PlanReports(DataplaneLoop kernel)
{
    public async Task<Contracts.PlanReport> ReportAsync(CancellationToken token)
    {
        try
        {
            Dataplane.PlanReport report = await kernel.PlanAsync(token);
            return new Contracts.PlanReport(
                [.. report.Lines.Where(l => l.Op != '!').Select(l => new PlanStep(Verb(l.Op), l.Object, l.Device, l.Detail, l.Reason, l.Disruptive))],
                [.. report.Lines.Where(l => l.Op == '!').Select(l => new PlanRefusal(l.Object, l.Device, l.Detail))],
                report.Text);
        }
        catch (DataplaneException e)
        {
            throw Errors.Unavailable(e.Message, Remedy.ShowStatus);
        }
    }

    private static string Verb(char op) => op switch
    {
        '+' => "add",
        '-' => "remove",
        '=' => "held",
        _ => "change",
    };
}

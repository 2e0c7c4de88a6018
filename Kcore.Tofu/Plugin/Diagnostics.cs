using Kcore.Client;
using Kcore.Contracts;
using Kcore.Tofu.Plugin.Wire;
using Kcore.Tofu.Resources;

namespace Kcore.Tofu.Plugin;

/// <summary>Turns failures and warnings into the messages that tofu prints.</summary>
internal static class Diagnostics
{
    /// <summary>Does the work of a call on a thread of its own, because requests to the daemon block.</summary>
    /// <param name="diagnostics">The list of <paramref name="reply"/> that gets the warnings and the failure.</param>
    public static Task<TReply> CollectAsync<TReply>(TReply reply, ICollection<Diagnostic> diagnostics, Action<Warn> work) => Task.Factory.StartNew(
        () =>
        {
            try
            {
                work(text => diagnostics.Add(new Diagnostic { Severity = Diagnostic.Types.Severity.Warning, Summary = text }));
            }
            catch (ProblemException failure)
            {
                diagnostics.Add(Error(failure.Message, DetailOf(failure.Problem)));
            }
            catch (FormatException malformed)
            {
                diagnostics.Add(Error(malformed.Message));
            }
            catch (OperationCanceledException)
            {
                diagnostics.Add(Error("interrupted", "A change that the cluster has begun goes on. The next apply completes it."));
            }

            return reply;
        },
        CancellationToken.None,
        TaskCreationOptions.LongRunning,
        TaskScheduler.Default);

    /// <param name="attribute">tofu shows the line of the configuration that has it.</param>
    public static Diagnostic Error(string summary, string detail = "", string? attribute = null) =>
        new() { Severity = Diagnostic.Types.Severity.Error, Summary = summary, Detail = detail, Attribute = attribute is null ? null : PathOf(attribute) };

    public static AttributePath PathOf(string attribute) => new() { Steps = { new AttributePath.Types.Step { AttributeName = attribute } } };

    /// <summary>Leaves out the advice to create the object with kctl, and the corrected line of a manifest. Neither would change the configuration.</summary>
    private static string DetailOf(Problem problem) =>
        string.Join('\n', problem.Remedy is { Declares: not true } next ? problem.Details.Add(next.Line()) : problem.Details);
}

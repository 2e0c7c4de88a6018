using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Gossip;

namespace Kcore.Daemon.Api.Traces;

internal static class TraceSteps
{
    public static TraceStep On(this TraceStep step, NodeId? node, CatalogSnapshot now) =>
        step with { Node = node is null ? null : now.NameOf(node.Value) };

    /// <summary>Leaves out the missing steps, and ends with the first one that has failed.</summary>
    public static IEnumerable<TraceStep> UpToFailure(this IEnumerable<TraceStep?> steps)
    {
        foreach (TraceStep step in steps.OfType<TraceStep>())
        {
            yield return step;
            if (step.Result == TraceStep.Failed)
            {
                yield break;
            }
        }
    }
}

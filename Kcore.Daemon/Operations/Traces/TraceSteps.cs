using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Gossip;

namespace Kcore.Daemon.Operations.Traces;

internal static class TraceSteps
{
    public static TraceStep On(this TraceStep step, NodeId? node, CatalogSnapshot now) =>
        step with { Node = node is null ? null : now.NameOf(node.Value) };

    /// <summary>
    /// Returns the last step. A connection that opens can still hang at its first large packet, so that warning is added.
    /// </summary>
    public static TraceStep Verdict(IReadOnlyList<TraceStep> steps)
    {
        TraceStep last = steps[^1];
        TraceStep? size = steps.FirstOrDefault(step => step is { Name: "mtu", Result: TraceStep.Warning });
        return size is null || last.Result != TraceStep.Ok ? last : size with { Text = $"{last.Text}. However, {size.Text}" };
    }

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

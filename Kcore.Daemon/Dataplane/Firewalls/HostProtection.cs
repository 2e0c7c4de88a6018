using System.Text.Json;
using Kcore.Daemon.Dataplane.Observed;

namespace Kcore.Daemon.Dataplane.Firewalls;

/// <summary>
/// Decides whether a firewall is on. <c>ufw disable</c>, for example, leaves its chains, but without rules that drop. Pure.
/// </summary>
internal static class HostProtection
{
    /// <summary>True if a packet to the host may be dropped.</summary>
    public static bool IsIn(ForeignRuleset ruleset)
    {
        Queue<ForeignChain> pending = new(ruleset.BaseChains.Where(c => c is { Hook: "input", Family: "inet" or "ip" or "ip6" }));
        HashSet<ForeignChain> seen = new(pending, ReferenceEqualityComparer.Instance);
        while (pending.TryDequeue(out ForeignChain? chain))
        {
            JsonElement[] expressions = [.. chain.Rules.SelectMany(rule => rule.Expressions)];
            if (chain.DropsByPolicy || expressions.Any(MayDrop))
            {
                return true;
            }

            IEnumerable<string> targets = expressions.Select(TargetOf).OfType<string>();
            foreach (ForeignChain next in targets.Select(target => ruleset.Find(chain, target)).OfType<ForeignChain>().Where(seen.Add))
            {
                pending.Enqueue(next);
            }
        }

        return false;
    }

    /// <summary>The listing does not say what a target of iptables does.</summary>
    private static bool MayDrop(JsonElement expression) => expression.ValueKind == JsonValueKind.Object
        && expression.EnumerateObject().Any(member =>
            member.Name is "drop" or "reject" or "vmap" or "queue" || (member.Name == "xt" && member.Value.Text("type") != "match"));

    private static string? TargetOf(JsonElement expression) =>
        (expression.Member("jump", JsonValueKind.Object) ?? expression.Member("goto", JsonValueKind.Object))?.Text("target");
}

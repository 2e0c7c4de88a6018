using System.Text.Json;
using Kcore.Daemon.Dataplane.Firewalls;

namespace Kcore.Daemon.Dataplane.Observed;

/// <summary>Rules for Kcore in the chain that Docker leaves to the administrator.</summary>
internal static class DockerRules
{
    private const string Chain = "DOCKER-USER";

    /// <param name="devices">The options of iptables that select the packets.</param>
    public static FirewallPermit Accept(bool v6, string devices) =>
        new(v6 ? "ip6tables" : "iptables", $"-I {Chain} {devices} -j ACCEPT", $"-D {Chain} {devices} -j ACCEPT");

    /// <summary>
    /// Recognizes the rules for <c>kb+</c> that versions up to 0.2.0 added and advised. They also match a bridge to the LAN, and so
    /// open all containers to it. Returns null for other rules.
    /// </summary>
    public static FirewallPermit? AsWildcard(ForeignChain chain, ForeignRule rule)
    {
        if (chain.Name != Chain || rule.Expressions is not [var first, var counter, var verdict]
            || counter.Member("counter", JsonValueKind.Object) is null || verdict.Member("accept", JsonValueKind.Null) is null
            || first.Member("match", JsonValueKind.Object) is not { } match
            || (match.Text("op"), match.Text("right")) is not ("==", "kb*"))
        {
            return null;
        }

        bool isInput = match.Member("left", JsonValueKind.Object)?.Member("meta", JsonValueKind.Object)?.Text("key") == "iifname";
        return Accept(chain.Family == "ip6", isInput ? "-i kb+" : "-o kb+");
    }
}

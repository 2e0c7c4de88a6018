using Kcore.Contracts;
using Kcore.Daemon.Cluster.Trust;

namespace Kcore.Daemon.Operations.Keys;

/// <summary>Says why a member has refused the token of this node. Pure.</summary>
internal static class TokenRefusals
{
    public const string NoAnswer = "no member has answered yet, and kcored keeps asking. "
        + "The node that has printed the token must run, and this host must reach a member by UDP";

    private const string Advice = "kctl cluster token prints a new one on a member";

    /// <returns>Null if the last token was not refused.</returns>
    public static JoinRefusalInfo? Of(TokenState state)
    {
        if (state.Refusal is not var (answer, at))
        {
            return null;
        }

        (string reason, string text) = answer.Verdict switch
        {
            KeyVerdict.TokenExpired => (JoinReasons.TokenExpired, "the token has expired"),
            KeyVerdict.TokenRevoked => (JoinReasons.TokenRevoked, "the token was revoked"),
            KeyVerdict.TokenUsedUp => (JoinReasons.TokenUsedUp, "the token was used by as many hosts as it allows"),
            KeyVerdict.TokenOutdated =>
                (JoinReasons.TokenOutdated, "the token has ended, because a node was removed or the cluster key was changed since"),
            _ => (JoinReasons.TokenUnknown, "the token is not known, so it has probably expired more than a week ago"),
        };
        return new JoinRefusalInfo(reason, $"{text}; {Advice}", answer.Member, at);
    }
}

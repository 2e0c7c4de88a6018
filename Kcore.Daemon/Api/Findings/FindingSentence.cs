using System.Collections.Frozen;
using System.Text.RegularExpressions;

namespace Kcore.Daemon.Api.Findings;

/// <summary>
/// Turns the text of a finding into a sentence, for the details in <c>kctl status</c>, alerts and the web UI. The text itself stays a
/// clause: other sentences embed it, and keys and stored acknowledgements derive from it. Pure.
/// </summary>
internal static partial class FindingSentence
{
    /// <summary>
    /// The words that get a capital. Any other first word may be a name, whose case must stay: older nodes and other programs begin
    /// their texts with devices and paths.
    /// </summary>
    private static readonly FrozenSet<string> Openers = FrozenSet.Create(
        StringComparer.Ordinal,
        "a", "after", "alert", "an", "another", "bridged", "decrypted", "encrypted", "events", "failover", "firewall", "frames", "gossip",
        "guests", "link", "network", "new", "no", "node", "nodes", "not", "packets", "pods", "port", "schedule", "strangers", "streams",
        "the", "this", "token", "tunnel");

    /// <param name="place">Precedes the text, such as "node node-a".</param>
    public static string Of(string text, string? place = null)
    {
        string plain = CommandInParentheses().Replace(LeadingCode().Replace(text, ""), "");
        string clause = place is null ? plain : $"{place}: {plain}";
        string sentence = clause switch
        {
            "" => clause,
            _ when char.IsUpper(clause[0]) || char.IsDigit(clause[0]) => clause,
            _ when Openers.Contains(clause.Split(' ')[0]) => char.ToUpperInvariant(clause[0]) + clause[1..],
            _ => $"Cause: {clause}",
        };

        // Older nodes end some texts with a command. A full stop would be copied with it.
        bool isComplete = sentence is [] or [.., '.' or '!' or '?' or '…'] || sentence.Contains("ctl ", StringComparison.Ordinal);
        return isComplete ? sentence : $"{sentence}.";
    }

    /// <summary>
    /// Removes the commands at the ends of clauses. Causes that <c>kctl describe</c> shows have them, and so do the texts of older nodes.
    /// </summary>
    public static string WithoutCommands(string text) => CommandAtEnd().Replace(text, "");

    [GeneratedRegex("(: |; |, then )(kctl|systemctl|apt) [^;]*", RegexOptions.ExplicitCapture, Timeout.Infinite)]
    private static partial Regex CommandAtEnd();

    /// <summary>Scripts search the text for these released codes.</summary>
    [GeneratedRegex("^(ClusterConflict|DriftFight|HostFirewallBlocks): ", RegexOptions.ExplicitCapture, Timeout.Infinite)]
    private static partial Regex LeadingCode();

    /// <summary>A reason of a VM names its remedy this way. The finding suggests <c>kctl describe vm</c>, which shows all of it.</summary>
    [GeneratedRegex(@" \(kctl [^()]*\)", RegexOptions.None, Timeout.Infinite)]
    private static partial Regex CommandInParentheses();
}

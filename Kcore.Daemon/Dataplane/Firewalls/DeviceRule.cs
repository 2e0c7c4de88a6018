using System.Collections.Immutable;

namespace Kcore.Daemon.Dataplane.Firewalls;

/// <summary>A condition on the device on which a packet arrives or leaves.</summary>
/// <param name="Names">A name that ends with an asterisk is a prefix.</param>
internal sealed record DeviceMatch(bool IsInput, bool IsNegated, ImmutableArray<string> Names)
{
    public bool Admits(string device) => IsNegated != Names.Any(name =>
        name.EndsWith('*') ? device.AsSpan().StartsWith(name.AsSpan(..^1), StringComparison.Ordinal) : name == device);
}

/// <summary>A rule of nftables, divided into its conditions on devices and the rest, which is not interpreted.</summary>
/// <param name="Text">The rule as it is listed.</param>
/// <param name="Rest">The other conditions and the statements, without counters, comments and prefixes of logs.</param>
/// <param name="Verdict">The end of <paramref name="Rest"/>, from its verdict on. Empty if it has none.</param>
internal sealed record DeviceRule(string Text, ImmutableArray<DeviceMatch> Devices, string Rest, string Verdict)
{
    /// <summary>True if the rule accepts each packet that arrives on its devices.</summary>
    public bool AcceptsAll => this is { Devices: [{ IsInput: true }], Rest: "accept" };

    public bool Denies => Verdict.Split(' ') is ["drop" or "reject", ..];

    public bool AppliesTo(string input, string output) => Devices.All(match => match.Admits(match.IsInput ? input : output));

    /// <summary>Returns one rule for each element, if the rule has a map or a set that combines devices with other values.</summary>
    public static IEnumerable<DeviceRule> Read(string text, string[] words)
    {
        int at = Array.FindIndex(words, word => Elements(word).Any(e => e.Length > 1 && Array.Exists(e, IsQuoted)));
        return at < 0 ? [Of(text, words)] : Elements(words[at]).Select(e => Of(text, [.. words[..at], .. e, .. words[(at + 1)..]]))
            .OrderBy(rule => rule.Rest, StringComparer.Ordinal);
    }

    private static DeviceRule Of(string text, string[] listed)
    {
        string[] words = WithoutRemarks(listed);
        List<DeviceMatch> devices = [];
        List<string> rest = [];

        // In a concatenation, all keys precede their values.
        Queue<string> keys = [];
        bool isNegated = false;
        foreach (string word in words)
        {
            string[] names = IsQuoted(word) ? [word] : [.. Elements(word).SelectMany(e => e)];
            if (word is "iif" or "iifname" or "oif" or "oifname")
            {
                // Only a concatenation has several keys. Otherwise the earlier one had no name after it, as in "fib saddr oif missing".
                if (rest is not [.., "."])
                {
                    rest.AddRange(keys);
                    keys.Clear();
                }

                keys.Enqueue(word);
                isNegated = false;
            }
            else if (keys.Count > 0 && word == "!=")
            {
                isNegated = true;
            }
            else if (names.Length > 0 && Array.TrueForAll(names, IsQuoted) && keys.TryDequeue(out string? key))
            {
                devices.Add(new DeviceMatch(key[0] == 'i', isNegated, [.. names.Select(name => name[1..^1])]));
            }
            else if (word is not ("vmap" or ":"))
            {
                rest.Add(word);
            }
        }

        IEnumerable<string> verdict = rest.SkipWhile(word => word is not ("accept" or "drop" or "reject" or "return" or "jump" or "goto"));
        return new DeviceRule(text, [.. devices], string.Join(' ', keys.Concat(rest)), string.Join(' ', verdict));
    }

    private static IEnumerable<string[]> Elements(string word) =>
        word is ['{', .. var list, '}'] ? RulesetText.Split(list, ',').Select(e => WithoutRemarks(RulesetText.Split(e, ' '))) : [];

    private static string[] WithoutRemarks(string[] words) =>
        [.. words.Where((word, at) => word is not ("counter" or "comment") && (at == 0 || words[at - 1] is not ("comment" or "prefix")))];

    private static bool IsQuoted(string word) => word is ['"', .., '"'];
}

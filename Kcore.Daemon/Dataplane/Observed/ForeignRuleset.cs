using System.Collections.Frozen;
using System.Collections.Immutable;
using System.Text.Json;
using Kcore.Daemon.Dataplane.Desired;

namespace Kcore.Daemon.Dataplane.Observed;

/// <summary>The chains in nftables tables of other programs, as `nft -j list ruleset` prints them (libnftables-json(5)).</summary>
internal sealed class ForeignRuleset
{
    private readonly FrozenDictionary<(string Family, string Table, string Chain), ForeignChain> _chains;

    private ForeignRuleset(IEnumerable<ForeignChain> chains)
    {
        _chains = chains.DistinctBy(c => (c.Family, c.Table, c.Name)).ToFrozenDictionary(c => (c.Family, c.Table, c.Name));
        BaseChains =
        [
            .. _chains.Values.Where(c => c.Hook is not null)
                .OrderBy(c => c.Family, StringComparer.Ordinal).ThenBy(c => c.Table, StringComparer.Ordinal).ThenBy(c => c.Name, StringComparer.Ordinal),
        ];
        ForeignChain[] translating = [.. _chains.Values.Where(c => c.Rules.Any(r => r.Expressions.Any(IsTranslation)))];
        (Translates, TranslatesIpv6) = (translating.Length > 0, translating.Any(c => c.Family != "ip"));
    }

    public static ForeignRuleset Empty { get; } = new([]);

    /// <summary>The chains that the kernel calls directly, in a fixed order.</summary>
    public ImmutableArray<ForeignChain> BaseChains { get; }

    /// <summary>True if another program translates the source addresses of forwarded packets.</summary>
    public bool Translates { get; }

    /// <summary>True if another program translates IPv6 addresses as well.</summary>
    public bool TranslatesIpv6 { get; }

    public ImmutableArray<ForeignChain> Chains => _chains.Values;

    public ForeignRuleset Without(Func<ForeignChain, ForeignRule, bool> isLeftOut) =>
        new(Chains.Select(chain => chain with { Rules = chain.Rules.RemoveAll(rule => isLeftOut(chain, rule)) }));

    public ForeignChain? Find(ForeignChain caller, string name) => _chains.GetValueOrDefault((caller.Family, caller.Table, name));

    /// <summary>Returns the names of all chains of a table. They often show which program owns it.</summary>
    public IEnumerable<string> ChainsOf(string family, string table) =>
        _chains.Keys.Where(k => k.Family == family && k.Table == table).Select(k => k.Chain);

    /// <exception cref="JsonException">The text is not JSON of the documented form.</exception>
    public static ForeignRuleset Read(string listing)
    {
        // The parser accepts an escaped half of a surrogate pair, but reading the string would then fail. nft never writes such escapes.
        if (HasSurrogateEscape(listing))
        {
            throw new JsonException("the listing contains escape sequences that nft does not write");
        }

        Dictionary<(string Family, string Table, string Chain), (ForeignChain Chain, List<ForeignRule> Rules)> chains = [];
        using JsonDocument document = JsonDocument.Parse(listing);
        if (document.RootElement.Member("nftables", JsonValueKind.Array) is not { } entries)
        {
            throw new JsonException("the listing lacks 'nftables'");
        }

        foreach (JsonElement entry in entries.EnumerateArray())
        {
            if (entry.Member("chain", JsonValueKind.Object) is { } chain && Text(chain, "table") != NftSkeleton.TableName)
            {
                string name = Text(chain, "name");
                chains.TryAdd(
                    (Text(chain, "family"), Text(chain, "table"), name),
                    (new ForeignChain(Text(chain, "family"), Text(chain, "table"), name, chain.Text("hook"), Text(chain, "policy") == "drop", []), []));
            }
            else if (entry.Member("rule", JsonValueKind.Object) is { } rule
                && chains.TryGetValue((Text(rule, "family"), Text(rule, "table"), Text(rule, "chain")), out (ForeignChain Chain, List<ForeignRule> Rules) of)
                && rule.Member("expr", JsonValueKind.Array) is { } expressions)
            {
                long handle = rule.Member("handle", JsonValueKind.Number) is { } number && number.TryGetInt64(out long value) ? value : 0;
                of.Rules.Add(new ForeignRule(handle, [.. expressions.EnumerateArray().Select(e => e.Clone())]) { Comment = rule.Text("comment") });
            }
        }

        return new ForeignRuleset(chains.Values.Select(c => c.Chain with { Rules = [.. c.Rules] }));
    }

    /// <summary>
    /// True if the expression translates the source address. For an iptables target the listing contains only the name:
    /// {"xt":{"type":"target","name":"MASQUERADE"}}.
    /// </summary>
    private static bool IsTranslation(JsonElement expression) => expression.ValueKind == JsonValueKind.Object
        && (expression.TryGetProperty("masquerade", out _) || expression.TryGetProperty("snat", out _)
            || (expression.Member("xt", JsonValueKind.Object) is { } extension && Text(extension, "name") is "MASQUERADE" or "SNAT"));

    private static bool HasSurrogateEscape(string text)
    {
        for (int at = text.IndexOf("\\u", StringComparison.Ordinal); at >= 0; at = text.IndexOf("\\u", at + 2, StringComparison.Ordinal))
        {
            // After an odd number of backslashes, this one is escaped and the rest is plain text.
            int backslashes = 0;
            while (at - backslashes > 0 && text[at - backslashes - 1] == '\\')
            {
                backslashes++;
            }

            if (backslashes % 2 == 0 && at + 3 < text.Length
                && text[at + 2] is 'd' or 'D'
                && text[at + 3] is '8' or '9' or (>= 'a' and <= 'f') or (>= 'A' and <= 'F'))
            {
                return true;
            }
        }

        return false;
    }

    private static string Text(JsonElement element, string name) => element.Text(name) ?? "";
}

/// <param name="Hook">Null for a chain that is only reached by jumps.</param>
/// <param name="DropsByPolicy">True if packets that no rule decides are dropped.</param>
internal sealed record ForeignChain(string Family, string Table, string Name, string? Hook, bool DropsByPolicy, ImmutableArray<ForeignRule> Rules);

/// <param name="Handle">The number that `nft -a list ruleset` shows.</param>
/// <param name="Expressions">The matches and statements of the rule, in order.</param>
internal sealed record ForeignRule(long Handle, ImmutableArray<JsonElement> Expressions)
{
    public string? Comment { get; init; }
}

using System.Collections.Concurrent;
using System.Collections.Immutable;
using System.Globalization;
using System.Security.Cryptography;
using System.Text;

namespace Kcore.Daemon.Dataplane.Desired;

/// <summary>Selects the sets and chains that a node needs, and turns them into the lines that a listing is compared with.</summary>
internal static partial class NftSkeleton
{
    /// <summary>The listing lines of the skeleton for each combination of uses and segment sizes that has occurred.</summary>
    private static readonly ConcurrentDictionary<(Uses Uses, string? Sizes), ImmutableArray<string>> _skeletons = new();

    /// <summary>Returns the tables with these elements. The elements determine which sets and chains exist.</summary>
    public static NftTables With(IReadOnlyDictionary<string, ImmutableSortedSet<string>> elements)
    {
        Uses uses = UsesOf(elements);
        return new NftTables(
            _skeletons.GetOrAdd((uses, SizesOf(elements)), key => Lines(key.Uses, key.Sizes)),
            SetsOf(uses).ToImmutableSortedDictionary(s => s.Key, s => elements.GetValueOrDefault(s.Key) ?? [], StringComparer.Ordinal));
    }

    public static IEnumerable<SetDefinition> SetsOf(NftTables tables) => SetsOf(UsesOf(tables.Elements));

    public static IEnumerable<ChainDefinition> ChainsOf(NftTables tables) => ChainsOf(UsesOf(tables.Elements), SizesOf(tables.Elements));

    public static string SetLine(string family, string name, string type, bool interval, string? data = null, bool isMemory = false) =>
        $"set {family} {name} {type}{(interval ? " interval" : "")}{(isMemory ? " timeout" : "")}{(data is null ? "" : $" : {data}")}";

    public static string ChainLine(string family, string name, string type, string hook, int priority, string policy) =>
        string.Create(CultureInfo.InvariantCulture, $"chain {family} {name} {type} {hook} {priority} {policy}");

    /// <summary>Sorts all lines, but keeps the order of the rules within a chain.</summary>
    public static ImmutableArray<string> Arrange(
        IEnumerable<string> sets, IEnumerable<string> chains, IEnumerable<(string Chain, string Comment)> rules) =>
    [
        .. sets.Order(StringComparer.Ordinal),
        .. chains.Order(StringComparer.Ordinal),
        .. rules.OrderBy(r => r.Chain, StringComparer.Ordinal).Select(r => $"rule {r.Chain} {r.Comment}"),
    ];

    private static string? SizesOf(IReadOnlyDictionary<string, ImmutableSortedSet<string>> elements) =>
        elements.GetValueOrDefault(SegmentLimit.Sizes)?.Min;

    private static IEnumerable<SetDefinition> SetsOf(Uses uses) => Sets.Where(s => (uses & s.For) == s.For);

    private static IEnumerable<ChainDefinition> ChainsOf(Uses uses, string? sizes) => Chains
        .Where(c => (uses & c.For) == c.For && (uses & c.NotFor) == Uses.None)
        .Select(c => uses.HasFlag(Uses.Ipv6) ? c with { Rules = [.. c.Rules, .. c.Rules6] } : c)
        .Select(c => c with { Rules = [.. c.Rules.SelectMany(r => r == SegmentLimit.Place ? SegmentLimit.Rules(sizes, uses) : [r])] });

    private static ImmutableArray<string> Lines(Uses uses, string? sizes) => Arrange(
        SetsOf(uses).Select(s =>
            SetLine(s.Family, s.Name, s.Expression is null ? s.Type : Integer, s.Interval, s.Data, s.Memory is not null)),
        ChainsOf(uses, sizes).Select(c => ChainLine(c.Family, c.Name, c.Type, c.Hook, c.Priority, "accept")),
        ChainsOf(uses, sizes).SelectMany(c => c.Rules.Select(r => (Chain: $"{c.Family} {c.Name}", Comment: CommentOf(r)))));

    /// <summary>True if a listed element can be written back: it has the right number of parts, and nft cannot misread it.</summary>
    public static bool IsPlainElement(string setKey, string element) =>
        Sets.FirstOrDefault(s => s.Key == setKey) is { } set
        && (set.Data is null
            ? HasParts(element, set.Type)
            : element.Split(" : ") is [var key, var data] && HasParts(key, set.Type) && HasParts(data, set.Data));

    private static bool HasParts(string element, string type) =>
        element.Split(" . ") is { } parts
        && parts.Length == type.Split(" . ").Length
        && parts.All(part => part.Length is > 0 and <= 64
            && part.All(c => char.IsAsciiLetterOrDigit(c) || c is '.' or ':' or '/' or '-' or '_'));

    public static string CommentOf(string rule) =>
        $"kcore {Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(rule)).AsSpan(0, 4))}";
}

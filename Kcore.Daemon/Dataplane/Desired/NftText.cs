using System.Collections.Frozen;
using System.Collections.Immutable;
using System.Globalization;
using System.Text;

namespace Kcore.Daemon.Dataplane.Desired;

/// <summary>Generates the input for nft -f. Each text is one transaction, so no packet is handled with a partial ruleset.</summary>
internal static class NftText
{
    /// <summary>Declares, deletes and declares each table again, so that the text works whether the table exists or not. Null removes the tables.</summary>
    /// <param name="counts">The counters of the tables that are replaced. Counting continues from these values.</param>
    public static string Render(NftTables? tables, ImmutableDictionary<(string Set, string Element), FrameCount>? counts = null) =>
        Removal(present: []) + Definition(tables, counts, leftOut: FrozenSet<(string, string)>.Empty);

    /// <summary>Deletes the tables.</summary>
    /// <param name="present">The families whose table is known to exist. The others are declared first, which fails for a table with flags.</param>
    public static string Removal(IReadOnlyCollection<string> present) => string.Concat(NftSkeleton.Families.Select(family =>
        $"{(present.Contains(family) ? "" : $"table {family} {NftSkeleton.TableName} {{\n}}\n")}delete table {family} {NftSkeleton.TableName}\n"));

    /// <summary>Creates the tables. Empty for null.</summary>
    /// <param name="leftOut">Elements that the caller adds itself.</param>
    public static string Definition(
        NftTables? tables, ImmutableDictionary<(string Set, string Element), FrameCount>? counts, IReadOnlySet<(string Set, string Element)> leftOut)
    {
        if (tables is null)
        {
            return "";
        }

        counts ??= ImmutableDictionary<(string Set, string Element), FrameCount>.Empty;
        StringBuilder text = new();
        foreach (string family in NftSkeleton.Families)
        {
            text.Append(CultureInfo.InvariantCulture, $"table {family} {NftSkeleton.TableName} {{\n");
            foreach (NftSkeleton.SetDefinition set in NftSkeleton.SetsOf(tables).Where(s => s.Family == family))
            {
                IEnumerable<string> elements = (tables.Elements.GetValueOrDefault(set.Key) ?? []).Where(e => !leftOut.Contains((set.Key, e)));
                RenderSet(text, set, [.. elements.Select(e => Spell(e, set) + Counted(counts, set, e))]);
            }

            foreach (NftSkeleton.ChainDefinition chain in NftSkeleton.ChainsOf(tables).Where(c => c.Family == family))
            {
                RenderChain(text, chain);
            }

            text.Append("}\n");
        }

        return text.ToString();
    }

    /// <summary>
    /// Returns the changes from one state of the tables to another, as one transaction. All other objects and their counters stay.
    /// Returns null if the tables must be replaced.
    /// </summary>
    public static string? Change(NftTables from, NftTables to) =>
        Difference(from, to) is var (extension, gone) ? extension + Change(gone, to.Except(from)) : null;

    /// <summary>Returns the text for sets and chains, and the elements to remove. Null if the tables must be replaced.</summary>
    public static (string Extension, (string Set, string Element)[] Gone)? Difference(NftTables from, NftTables to)
    {
        if ((from.Skeleton.AsSpan().SequenceEqual(to.Skeleton.AsSpan()) ? "" : Extension(from, to)) is not { } extension)
        {
            return null;
        }

        // Another program may have added elements in a form that Kcore does not write.
        (string Set, string Element)[] gone = [.. from.Except(to)];
        return Array.TrueForAll(gone, e => NftSkeleton.IsPlainElement(e.Set, e.Element)) ? (extension, gone) : null;
    }

    /// <summary>Removes and adds elements of sets, as one transaction.</summary>
    public static string Change(IEnumerable<(string Set, string Element)> gone, IEnumerable<(string Set, string Element)> added)
    {
        ILookup<string, string> old = gone.ToLookup(e => e.Set, e => e.Element, StringComparer.Ordinal), wanted = added.ToLookup(e => e.Set, e => e.Element, StringComparer.Ordinal);
        StringBuilder text = new();
        foreach (NftSkeleton.SetDefinition set in NftSkeleton.Sets)
        {
            RenderElements(text, "delete", set, [.. old[set.Key]]);
            RenderElements(text, "add", set, [.. wanted[set.Key]]);
        }

        return text.ToString();
    }

    /// <summary>
    /// Adds empty sets, and adds, rewrites and deletes chains. Returns null if a set must be removed, or if the present tables are damaged
    /// or from another version.
    /// </summary>
    private static string? Extension(NftTables from, NftTables to)
    {
        Dictionary<(string, string), ImmutableArray<string>> present =
            NftSkeleton.ChainsOf(from).ToDictionary(c => (c.Family, c.Name), c => c.Rules);
        if (!from.Skeleton.AsSpan().SequenceEqual(NftSkeleton.With(from.Elements).Skeleton.AsSpan())
            || NftSkeleton.SetsOf(from).Except(NftSkeleton.SetsOf(to)).Any())
        {
            return null;
        }

        NftSkeleton.SetDefinition[] sets = [.. NftSkeleton.SetsOf(to).Except(NftSkeleton.SetsOf(from))];
        StringBuilder text = new();
        foreach ((string family, string name) in present.Keys.Except(NftSkeleton.ChainsOf(to).Select(c => (c.Family, c.Name))))
        {
            text.Append(CultureInfo.InvariantCulture, $"flush chain {family} {NftSkeleton.TableName} {name}\n");
            text.Append(CultureInfo.InvariantCulture, $"delete chain {family} {NftSkeleton.TableName} {name}\n");
        }

        foreach (string family in NftSkeleton.Families)
        {
            NftSkeleton.ChainDefinition[] chains = [.. NftSkeleton.ChainsOf(to).Where(c => c.Family == family && !IsPresent(c))];
            foreach (NftSkeleton.ChainDefinition chain in chains.Where(c => present.ContainsKey((family, c.Name))))
            {
                text.Append(CultureInfo.InvariantCulture, $"flush chain {family} {NftSkeleton.TableName} {chain.Name}\n");
            }

            text.Append(CultureInfo.InvariantCulture, $"table {family} {NftSkeleton.TableName} {{\n");
            foreach (NftSkeleton.SetDefinition set in sets.Where(s => s.Family == family))
            {
                RenderSet(text, set, []);
            }

            Array.ForEach(chains, chain => RenderChain(text, chain));
            text.Append("}\n");
        }

        return text.ToString();

        bool IsPresent(NftSkeleton.ChainDefinition chain) =>
            present.TryGetValue((chain.Family, chain.Name), out ImmutableArray<string> rules)
            && rules.SequenceEqual(chain.Rules, StringComparer.Ordinal);
    }

    private static void RenderElements(StringBuilder text, string verb, NftSkeleton.SetDefinition set, string[] elements)
    {
        if (elements.Length > 0)
        {
            text.Append(CultureInfo.InvariantCulture,
                $"{verb} element {set.Family} {NftSkeleton.TableName} {set.Name} {{ {string.Join(", ", elements.Select(e => Spell(e, set)))} }}\n");
        }
    }

    private static void RenderSet(StringBuilder text, NftSkeleton.SetDefinition set, string[] elements)
    {
        text.Append(set.Expression is { } expression
            ? $"  set {set.Name} {{\n    typeof {expression}\n"
            : set.Data is null
            ? $"  set {set.Name} {{\n    type {set.Type}\n"
            : $"  map {set.Name} {{\n    type {set.Type} : {set.Data}\n");
        if (set.Interval)
        {
            text.Append("    flags interval\n");
        }

        if (set.Memory is { } memory)
        {
            text.Append(CultureInfo.InvariantCulture, $"    flags dynamic,timeout\n    timeout {memory.Timeout.TotalSeconds}s\n    size {memory.Size}\n");
        }

        if (set.Counts)
        {
            text.Append("    counter\n");
        }

        if (elements.Length > 0)
        {
            text.Append(CultureInfo.InvariantCulture, $"    elements = {{ {string.Join(", ", elements)} }}\n");
        }

        text.Append("  }\n");
    }

    private static string Counted(ImmutableDictionary<(string Set, string Element), FrameCount> counts, NftSkeleton.SetDefinition set, string element) =>
        set.Counts && counts.TryGetValue((set.Key, element), out FrameCount count)
            ? string.Create(CultureInfo.InvariantCulture, $" counter packets {count.Packets} bytes {count.Bytes}")
            : "";

    private static string Spell(string element, NftSkeleton.SetDefinition set) => set.Data is null
        ? Spell(element, set.Type.Split(" . "))
        : string.Join(" : ", element.Split(" : ").Zip([set.Type, set.Data], (side, type) => Spell(side, type.Split(" . "))));

    private static string Spell(string element, string[] types) =>
        string.Join(" . ", element.Split(" . ").Select((part, i) => types[i] == "ifname" ? $"\"{part}\"" : part));

    private static void RenderChain(StringBuilder text, NftSkeleton.ChainDefinition chain)
    {
        text.Append(CultureInfo.InvariantCulture,
            $"  chain {chain.Name} {{\n    type {chain.Type} hook {chain.Hook} priority {chain.Priority}; policy accept;\n");
        foreach (string rule in chain.Rules)
        {
            text.Append(CultureInfo.InvariantCulture, $"    {rule} comment \"{NftSkeleton.CommentOf(rule)}\"\n");
        }

        text.Append("  }\n");
    }
}

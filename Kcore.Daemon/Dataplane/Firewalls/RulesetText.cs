using System.Collections.Immutable;
using Kcore.Daemon.Dataplane.Desired;

namespace Kcore.Daemon.Dataplane.Firewalls;

/// <summary>A chain or a set in a listing.</summary>
/// <param name="Table">The family and the name of its table.</param>
/// <param name="Kind">chain, set, map and others.</param>
internal sealed record ListedObject(string Table, string Kind, string Name, ImmutableArray<string> Lines);

/// <summary>
/// Reads the output of <c>nft --stateless list</c>. Unlike the JSON, this text has the ports and addresses of iptables extensions.
/// Accepts any text, and ignores what it does not know.
/// </summary>
internal static class RulesetText
{
    /// <summary>Returns the sets and maps that contain devices. Those that rules fill follow the traffic, and are left out.</summary>
    public static IEnumerable<ListedObject> DeviceSets(string listing) =>
        from set in Objects(listing)
        where set is { Kind: "set" or "map", Lines.IsEmpty: false }
            && set.Lines[0].Split(' ').Any(word => word is "ifname" or "iface_index" or "iifname" or "oifname" or "iif" or "oif")
            && !set.Lines.Any(line => line.Split(' ', ',') is ["flags", .. var flags] && flags.Contains("dynamic", StringComparer.Ordinal))
        select set;

    /// <summary>Returns the chains that see a bridge instead of its port. A chain on the hook ingress still sees the port.</summary>
    public static IEnumerable<(ListedObject Chain, DeviceRule[] Rules)> Chains(string listing)
    {
        const string Start = "elements = ";
        ILookup<(string, string), string> sets = DeviceSets(listing)
            .Select(set => (Key: (set.Table, $"@{set.Name}"), Parts: string.Join(' ', set.Lines).Split(Start)))
            .Where(set => set.Parts.Length > 1)
            .ToLookup(set => set.Key, set => set.Parts[^1]);
        return from chain in Objects(listing)
               where chain.Kind == "chain" && !chain.Lines.Any(line => line.Split(' ') is ["type", _, "hook", "ingress", ..])
               select (chain, chain.Lines.SelectMany(line => Rules(chain.Table, line)).ToArray());

        IEnumerable<DeviceRule> Rules(string table, string line) =>
            DeviceRule.Read(line, [.. Split(line, ' ').Select(word => sets[(table, word)].FirstOrDefault() ?? word)]);
    }

    /// <summary>Splits a text outside of quotes and braces.</summary>
    public static string[] Split(string text, char separator)
    {
        List<string> parts = [];
        int start = 0, depth = 0;
        bool isQuoted = false;
        for (int at = 0; at < text.Length; at++)
        {
            isQuoted ^= text[at] == '"';
            depth += isQuoted ? 0 : text[at] switch { '{' => 1, '}' => -1, _ => 0 };
            if (text[at] == separator && !isQuoted && depth == 0)
            {
                parts.Add(text[start..at].Trim());
                start = at + 1;
            }
        }

        return [.. parts.Append(text[start..].Trim()).Where(part => part.Length > 0)];
    }

    /// <summary>Returns the objects in the IP tables of other programs.</summary>
    private static IEnumerable<ListedObject> Objects(string listing)
    {
        string? table = null;
        ListedObject? open = null;
        List<string> lines = [];
        foreach (string line in listing.Split('\n'))
        {
            switch (line.Split(' '))
            {
                case ["table", var family, var name, ..]:
                    table = family is "ip" or "ip6" or "inet" && name != NftSkeleton.TableName ? $"{family} {name}" : null;
                    break;
                case [("\tchain" or "\tset" or "\tmap") and var kind, var name, ..] when table is not null:
                    open = new ListedObject(table, kind.Trim(), name, []);
                    lines.Clear();
                    break;
                case ["\t}"] when open is not null:
                    yield return open with { Lines = [.. lines] };
                    open = null;
                    break;
                default:
                    lines.Add(line.Trim());
                    break;
            }
        }
    }
}

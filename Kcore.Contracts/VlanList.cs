using System.Collections.Immutable;
using System.Globalization;

namespace Kcore.Contracts;

/// <summary>The VLANs of a trunk. Equal sets have equal values, and the default value has no VLAN.</summary>
public readonly record struct VlanList
{
    /// <summary>IEEE 802.1Q reserves the ids 0 and 4095.</summary>
    public const int FirstId = 1, LastId = 4094;

    /// <summary>The largest length of <see cref="Text"/>, because the catalog and the log limit their texts.</summary>
    public const int TextMax = 255;

    /// <summary>The text of a request that removes all VLANs.</summary>
    public const string NoneText = "none";

    private const int ShownMax = 32;

    private VlanList(string text) => Text = text;

    /// <summary>Ascending ids and ranges that do not touch each other, such as <c>10,20-29</c>. Null if there are none.</summary>
    public string? Text { get; }

    public bool IsEmpty => Text is null;

    /// <summary>The parts of <see cref="Text"/>. Both ends belong to a range.</summary>
    public ImmutableArray<(int First, int Last)> Ranges => [.. (Text?.Split(',') ?? []).Select(part => RangeOf(part)!.Value)];

    /// <summary>
    /// Reads a list as people, switches and other hypervisors write it: <c>10,20-29</c>, <c>10; 20 - 29</c>, <c>10 20..29</c>, <c>all</c> or <c>none</c>.
    /// The parts can overlap and be in any order. An empty text has no VLAN.
    /// </summary>
    /// <returns>The list. If the text is not valid, an empty list and a sentence that says why.</returns>
    public static (VlanList List, string? Fault) Read(string? text)
    {
        string[] ends = (text ?? "").Replace("..", "-", StringComparison.Ordinal).Split(['-', '\u2013'], StringSplitOptions.TrimEntries);
        string[] parts = string.Join('-', ends).Replace(',', ' ').Replace(';', ' ').Split((char[]?)null, StringSplitOptions.RemoveEmptyEntries);
        if (parts.Length == 0 || (parts is [var word] && word.Equals(NoneText, StringComparison.OrdinalIgnoreCase)))
        {
            return (default, null);
        }

        List<(int First, int Last)> ranges = [];
        foreach (string part in parts)
        {
            if (RangeOf(part) is not { } range || range.First < FirstId || range.Last > LastId || range.First > range.Last)
            {
                string shown = part.Length > ShownMax || part.Any(c => char.IsControl(c) || char.IsSurrogate(c)) ? "a part of the list" : $"'{part}'";
                return (default, $"{shown} is no VLAN from {FirstId} to {LastId}, and no ascending range of them such as 20-29");
            }

            ranges.Add(range);
        }

        string joined = string.Join(',', Merged(ranges).Select(TextOf));
        return joined.Length <= TextMax
            ? (new VlanList(joined), null)
            : (default, $"the list of VLANs needs {joined.Length} characters, and at most {TextMax} are possible; ranges make it shorter");
    }

    /// <summary>Writes one of <see cref="Ranges"/>.</summary>
    public static string TextOf((int First, int Last) range) => range.First == range.Last
        ? range.First.ToString(CultureInfo.InvariantCulture)
        : string.Create(CultureInfo.InvariantCulture, $"{range.First}-{range.Last}");

    public override string ToString() => Text ?? NoneText;

    private static (int First, int Last)? RangeOf(string part) => part.Split('-', 3) switch
    {
        [var word] when word.Equals("all", StringComparison.OrdinalIgnoreCase) => (FirstId, LastId),
        [var only] when NumberOf(only) is { } id => (id, id),
        [var from, var to] when NumberOf(from) is { } first && NumberOf(to) is { } last => (first, last),
        _ => null,
    };

    private static int? NumberOf(string text) =>
        text.All(char.IsAsciiDigit) && int.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out int number) ? number : null;

    private static List<(int First, int Last)> Merged(List<(int First, int Last)> ranges)
    {
        List<(int First, int Last)> merged = [];
        foreach ((int first, int last) in ranges.OrderBy(r => r.First))
        {
            if (merged.Count > 0 && first <= merged[^1].Last + 1)
            {
                merged[^1] = (merged[^1].First, Math.Max(merged[^1].Last, last));
            }
            else
            {
                merged.Add((first, last));
            }
        }

        return merged;
    }
}

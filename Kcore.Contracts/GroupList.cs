using System.Collections.Immutable;

namespace Kcore.Contracts;

/// <summary>Reads and writes the text of <see cref="CreateVmRequest.InheritedGroups"/>. The daemon validates the names.</summary>
public static class GroupList
{
    /// <summary>Stands for the empty list. No firewall group can have this name.</summary>
    public const string None = "none";

    /// <summary>The longest list. It must fit into the fact of a NIC.</summary>
    public const int Max = 32;

    public static ImmutableArray<string> Read(string? text)
    {
        string[] names = (text ?? "").Split([',', ' '], StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries);
        bool isNone = names.Length == 1 && names[0].Equals(None, StringComparison.OrdinalIgnoreCase);
        return isNone ? [] : [.. names];
    }

    /// <summary>Returns the same text for each order of the names, and null for none.</summary>
    public static string? Write(IEnumerable<string> names)
    {
        string text = string.Join(',', names.Distinct(StringComparer.Ordinal).Order(StringComparer.Ordinal));
        return text.Length == 0 ? null : text;
    }
}

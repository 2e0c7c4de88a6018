using System.Collections.Immutable;
using System.Globalization;

namespace Kcore.Ctl.Upgrades;

/// <summary>The output of a verb of <c>host.sh</c>. Lines that the login shell has added are ignored.</summary>
internal sealed class HostAnswer(string text)
{
    public ImmutableArray<string> Lines { get; } = [.. text.Split('\n', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries)];

    /// <summary>Returns the value of the last line <c>NAME=VALUE</c>, or null if it is missing or empty.</summary>
    public string? this[string name] =>
        Lines.LastOrDefault(line => line.StartsWith($"{name}=", StringComparison.Ordinal))?[(name.Length + 1)..] is { Length: > 0 } value ? value : null;

    public int? Number(string name) => int.TryParse(this[name], NumberStyles.None, CultureInfo.InvariantCulture, out int number) ? number : null;
}

using System.Collections.Immutable;

namespace Kcore.Contracts;

/// <summary>Matches the members of groups and the targets of published ports with the names of guests.</summary>
public static class GuestPattern
{
    /// <summary>A pattern that ends with this character stands for all names that begin with the rest.</summary>
    public const char Wildcard = '*';

    public static bool Matches(string pattern, string guest) =>
        pattern is [.., Wildcard] ? guest.AsSpan().StartsWith(pattern.AsSpan(..^1), StringComparison.Ordinal) : guest == pattern;

    /// <summary>Returns the patterns that match none of the guests, which is often a typing error. Null if there are none.</summary>
    public static ImmutableArray<string>? Unmatched(IEnumerable<string> patterns, IEnumerable<string> guests)
    {
        ImmutableArray<string> unmatched = [.. patterns.Distinct(StringComparer.Ordinal).Where(pattern => !guests.Any(guest => Matches(pattern, guest)))];
        return unmatched.IsEmpty ? null : unmatched;
    }
}

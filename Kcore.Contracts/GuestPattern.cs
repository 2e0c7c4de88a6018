using System.Collections.Immutable;

namespace Kcore.Contracts;

/// <summary>Matches the members of groups and the VMs of roles with the names of guests.</summary>
public static class GuestPattern
{
    /// <summary>A pattern that ends with this character stands for all names that begin with the rest.</summary>
    public const char Wildcard = '*';

    /// <summary>Ignores case, as the DNS does. Otherwise one capital letter would take a VM out of the firewall group of its team.</summary>
    public static bool Matches(string pattern, string guest) => pattern is [.., Wildcard]
        ? guest.AsSpan().StartsWith(pattern.AsSpan(..^1), StringComparison.OrdinalIgnoreCase)
        : guest.Equals(pattern, StringComparison.OrdinalIgnoreCase);

    /// <summary>Returns the patterns that match none of the guests, which is often a typing error. Null if there are none.</summary>
    /// <param name="matches">Replaces <see cref="Matches"/>.</param>
    public static ImmutableArray<string>? Unmatched(IEnumerable<string> patterns, IEnumerable<string> guests, Func<string, string, bool>? matches = null)
    {
        matches ??= Matches;
        ImmutableArray<string> unmatched = [.. patterns.Distinct(StringComparer.Ordinal).Where(pattern => !guests.Any(guest => matches(pattern, guest)))];
        return unmatched.IsEmpty ? null : unmatched;
    }
}

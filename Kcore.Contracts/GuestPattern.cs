using System.Collections.Immutable;

namespace Kcore.Contracts;

/// <summary>Matches the members of groups and the VMs of roles with the names of guests.</summary>
public static class GuestPattern
{
    /// <summary>A pattern that ends with this character stands for all names that begin with the rest.</summary>
    public const char Wildcard = '*';

    /// <summary>Stands between the name of a VM and the digit of a further NIC on the same network.</summary>
    private const string NicInfix = "--nic";

    /// <summary>
    /// Ignores case, as the DNS does. Otherwise one capital letter would take a VM out of the firewall group of its team. All NICs of a VM match the
    /// patterns of the VM.
    /// </summary>
    public static bool Matches(string pattern, string guest) => pattern is [.., Wildcard]
        ? OwnerOf(guest).StartsWith(pattern.AsSpan(..^1), StringComparison.OrdinalIgnoreCase)
        : guest.Equals(pattern, StringComparison.OrdinalIgnoreCase) || OwnerOf(guest).Equals(pattern, StringComparison.OrdinalIgnoreCase);

    /// <summary>Returns the name of a VM's NIC: <c>web</c> for its first NIC on a network, and <c>web--nic2</c> for the second one.</summary>
    /// <param name="number">0 to 8.</param>
    public static string NicName(string vm, int number) => number == 0 ? vm : $"{vm}{NicInfix}{(char)('1' + number)}";

    /// <summary>The reverse of <see cref="NicName"/>: returns the name of the guest that has a NIC.</summary>
    public static ReadOnlySpan<char> OwnerOf(string nic) =>
        nic is [_, .., >= '2' and <= '9'] && nic.AsSpan(1..^1).EndsWith(NicInfix, StringComparison.OrdinalIgnoreCase)
            ? nic.AsSpan(..^(NicInfix.Length + 1))
            : nic;

    /// <summary>Whether a NIC has one of the names that <see cref="NicName"/> gives to the NICs of a VM.</summary>
    public static bool IsNicOf(string? nic, string vm) => nic is not null && (nic == vm || OwnerOf(nic).Equals(vm, StringComparison.Ordinal));

    /// <summary>Returns the patterns that match none of the guests, which is often a typing error. Null if there are none.</summary>
    /// <param name="matches">Replaces <see cref="Matches"/>.</param>
    public static ImmutableArray<string>? Unmatched(IEnumerable<string> patterns, IEnumerable<string> guests, Func<string, string, bool>? matches = null)
    {
        matches ??= Matches;
        ImmutableArray<string> unmatched = [.. patterns.Distinct(StringComparer.Ordinal).Where(pattern => !guests.Any(guest => matches(pattern, guest)))];
        return unmatched.IsEmpty ? null : unmatched;
    }
}

using System.Buffers.Binary;
using System.Collections.Immutable;
using System.Globalization;
using Kcore.Daemon.Dataplane.Routing;

namespace Kcore.Daemon.Dataplane.Desired;

/// <summary>Decides whether the tables have the NAT chains, with which the kernel tracks every connection of the host.</summary>
internal static partial class NftSkeleton
{
    /// <summary>Devices with senders that need NAT, although <see cref="GuestIps"/> does not list them. No rule looks them up.</summary>
    public const string NatUsers = "inet nat_users";

    private static bool NeedsTranslation(IReadOnlyDictionary<string, ImmutableSortedSet<string>> elements)
    {
        if (Has(Published) || Has(Published6) || Has(Resolvers))
        {
            return true;
        }

        if (!Has(Nat4) && !Has(Nat6))
        {
            return false;
        }

        // Other programs connect the containers of a routed network, so Kcore cannot know whether there are any.
        bool hasRoutedNetwork = Of(Tunnels).Contains(TransitIntent.Device);

        // Without NAT, packets to guests of other hosts keep their source address, and the other host answers their sender directly.
        // Such answers would be unencrypted, or have no route. Firewall groups also expect the address of this host.
        bool hidesSenders = Has(Routed)
            && (Has(SecretSubnets) || Has(RelayFilter.Ports) || Has(EntranceFilter.PublicNics) || Has(GroupFilter.Relays));

        // Only connection tracking recognises the ports that another program forwards between two cards (CardFilter.AcceptTranslated).
        bool separatesCards = Of(CardFilter.Cards).Count > 1;

        return Has(NatUsers) || hasRoutedNetwork || hidesSenders || separatesCards || HasGuestIn(Of(Nat4), Of(GuestIps));

        ImmutableSortedSet<string> Of(string set) => elements.GetValueOrDefault(set) ?? [];

        bool Has(string set) => !Of(set).IsEmpty;
    }

    /// <summary>Allocates nothing for each guest, because a host can have thousands on closed networks.</summary>
    /// <param name="subnets">The elements of <see cref="Nat4"/>, which do not overlap.</param>
    /// <param name="guests">The elements of <see cref="GuestIps"/>.</param>
    private static bool HasGuestIn(ImmutableSortedSet<string> subnets, ImmutableSortedSet<string> guests)
    {
        if (guests.IsEmpty)
        {
            return false;
        }

        (uint First, uint Last)[] ranges = [.. subnets.Select(s => RangeOf(s)).OfType<(uint, uint)>().Order()];
        foreach (string guest in guests)
        {
            if (RangeOf(guest.AsSpan(guest.LastIndexOf(' ') + 1)) is not var (address, _))
            {
                continue;
            }

            int found = ranges.AsSpan().BinarySearch((address, uint.MaxValue));
            int before = found >= 0 ? found : ~found - 1;
            if (before >= 0 && address <= ranges[before].Last)
            {
                return true;
            }
        }

        return false;
    }

    /// <summary>Parses an IPv4 address or subnet. Returns null for other elements, which another program can have added.</summary>
    private static (uint First, uint Last)? RangeOf(ReadOnlySpan<char> element)
    {
        const int Bits = 32;
        Span<byte> numbers = [0, 0, 0, 0, Bits];
        int count = 0;
        foreach (Range part in element.SplitAny('.', '/'))
        {
            if (count == numbers.Length || !byte.TryParse(element[part], CultureInfo.InvariantCulture, out numbers[count++]))
            {
                return null;
            }
        }

        if (count < sizeof(uint) || numbers[^1] > Bits)
        {
            return null;
        }

        uint first = BinaryPrimitives.ReadUInt32BigEndian(numbers);
        return (first, first | (uint)((ulong)uint.MaxValue >> numbers[^1]));
    }
}

using System.Collections.Immutable;
using System.Net;

namespace Kcore.Daemon.Catalog.Facts;

/// <summary>A range of IPv4 addresses. It includes the first and the last address.</summary>
/// <param name="First">The first address as a number, most significant byte first.</param>
/// <param name="Last">The last address; at least <paramref name="First"/>.</param>
internal readonly record struct AddressRange(uint First, uint Last)
{
    public long Count => (long)Last - First + 1;

    public string FirstText => Ipv4.ToAddress(First).ToString();

    public string LastText => Ipv4.ToAddress(Last).ToString();

    public override string ToString() => First == Last ? FirstText : $"{FirstText}-{LastText}";
}

/// <summary>
/// The addresses that a network never allocates. The ranges are normalized: sorted, without overlaps, and adjacent ranges are merged. Equal sets are therefore
/// equal values, and all nodes derive the same address pool from them.
/// </summary>
internal sealed record AddressRanges
{
    /// <summary>Maximum number of addresses in all ranges together, because the address pool stores each of them.</summary>
    public const int MaxAddresses = 4096;

    /// <summary>Maximum number of ranges. At 11 bytes each they stay well below the size limit of a catalog entry.</summary>
    public const int MaxRanges = 128;

    private AddressRanges(ImmutableArray<AddressRange> ranges) => Ranges = ranges;

    public static AddressRanges None { get; } = new([]);

    public ImmutableArray<AddressRange> Ranges { get; }

    public long Count => Ranges.Sum(r => r.Count);

    public bool IsWithinBounds => Ranges.Length <= MaxRanges && Count <= MaxAddresses;

    public string? Text => Ranges.IsEmpty ? null : string.Join(' ', Ranges);

    /// <summary>Sorts the ranges and merges those that overlap or are adjacent.</summary>
    public static AddressRanges Of(IEnumerable<AddressRange> ranges)
    {
        var joined = new List<AddressRange>();
        foreach (AddressRange range in ranges.OrderBy(r => r.First))
        {
            if (joined.Count > 0 && range.First <= (long)joined[^1].Last + 1)
            {
                joined[^1] = joined[^1] with { Last = Math.Max(joined[^1].Last, range.Last) };
            }
            else
            {
                joined.Add(range);
            }
        }

        return joined.Count == 0 ? None : new AddressRanges([.. joined]);
    }

    /// <summary>All addresses in ascending order. Check <see cref="IsWithinBounds"/> first, because there may be very many.</summary>
    public IEnumerable<IPAddress> Addresses()
    {
        foreach (AddressRange range in Ranges)
        {
            for (long number = range.First; number <= range.Last; number++)
            {
                yield return Ipv4.ToAddress((uint)number);
            }
        }
    }

    public bool Contains(IPAddress address)
    {
        uint number = Ipv4.ToNumber(address);
        return Ranges.Any(range => range.First <= number && number <= range.Last);
    }

    public bool Equals(AddressRanges? other) => other is not null && Ranges.AsSpan().SequenceEqual(other.Ranges.AsSpan());

    public override int GetHashCode() => Ranges.Length;

    public override string ToString() => Text ?? "none";
}

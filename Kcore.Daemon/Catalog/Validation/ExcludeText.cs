using System.Collections.Immutable;
using System.Net;
using Kcore.Contracts;
using Kcore.Daemon.Catalog.Facts;

namespace Kcore.Daemon.Catalog.Validation;

/// <summary>Parses the addresses that a network never allocates, for example <c>10.250.0.10</c>, <c>10.250.0.10-10.250.0.20</c> or <c>10.250.0.16/28</c>.</summary>
internal static class ExcludeText
{
    /// <exception cref="RefusedException">InvalidArgument, naming the field.</exception>
    public static AddressRanges Parse(ImmutableArray<string> texts, IPNetwork subnet, IPAddress gateway)
    {
        if (texts.IsDefaultOrEmpty)
        {
            return AddressRanges.None;
        }

        var excluded = AddressRanges.Of(texts.SelectMany(t => (t ?? "").Split(',')).Select(t => Range(t.Trim(), subnet)));
        if (excluded.Count > AddressRanges.MaxAddresses)
        {
            throw Invalid($"exclude: a network excludes at most {AddressRanges.MaxAddresses} addresses", $"given: {excluded.Count}");
        }

        if (excluded.Ranges.Length > AddressRanges.MaxRanges)
        {
            throw Invalid($"exclude: a network excludes at most {AddressRanges.MaxRanges} separate ranges", $"given: {excluded.Ranges.Length}");
        }

        return LeavesAny(excluded, subnet, gateway)
            ? excluded
            : throw Invalid("exclude leaves no address for a guest", $"exclude: {Shown(excluded.ToString())}");
    }

    private static AddressRange Range(string text, IPNetwork subnet)
    {
        if (Ipv4Text.TryParse(text.Split('/', 2)[0], out IPAddress? start) && IPNetwork.TryParse(text, out IPNetwork block) && block.BaseAddress.Equals(start))
        {
            uint number = Ipv4.ToNumber(start);
            return Inside(new AddressRange(number, number + (uint)((1L << (32 - block.PrefixLength)) - 1)), text, subnet);
        }

        string[] ends = text.Length <= 64 ? text.Split('-', 3) : [];
        if (ends.Length is not (1 or 2)
            || !Ipv4Text.TryParse(ends[0].Trim(), out IPAddress? first)
            || !Ipv4Text.TryParse(ends[^1].Trim(), out IPAddress? last))
        {
            throw Invalid(
                "exclude must be an IPv4 address or two with '-' between them", $"exclude: {Shown(text)}",
                Remedy.Declare("kctl create network --help"));
        }

        return Inside(new AddressRange(Ipv4.ToNumber(first), Ipv4.ToNumber(last)), text, subnet);
    }

    private static AddressRange Inside(AddressRange range, string text, IPNetwork subnet)
    {
        uint start = Ipv4.ToNumber(subnet.BaseAddress), end = start | (uint.MaxValue >> subnet.PrefixLength);
        return range.First < start || range.First > end || range.Last < start || range.Last > end ? throw Invalid($"exclude is not inside the subnet {subnet}", $"exclude: {text}")
            : range.First <= range.Last ? range
            : throw Invalid("exclude ends before it begins", $"exclude: {text}");
    }

    /// <summary>True if at least one address is left for guests. The search ends at the first free address.</summary>
    private static bool LeavesAny(AddressRanges excluded, IPNetwork subnet, IPAddress gateway)
    {
        uint network = Ipv4.ToNumber(subnet.BaseAddress);
        uint broadcast = network + (uint.MaxValue >> subnet.PrefixLength);
        HashSet<uint> taken = [Ipv4.ToNumber(gateway), .. excluded.Addresses().Select(Ipv4.ToNumber)];
        for (uint number = network + 1; number < broadcast; number++)
        {
            if (!taken.Contains(number))
            {
                return true;
            }
        }

        return false;
    }

    private static string Shown(string text) => text.Length <= 64 ? text : text[..64] + "…";

    private static RefusedException Invalid(string message, string detail, Remedy? next = null) =>
        Errors.Invalid(message, next, detail);
}

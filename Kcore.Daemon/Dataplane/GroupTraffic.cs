using System.Collections.Immutable;
using System.Globalization;
using System.Net;
using Kcore.Daemon.Catalog.Groups;
using Kcore.Daemon.Dataplane.Desired;

namespace Kcore.Daemon.Dataplane;

/// <summary>Packets that a rule admitted at the ports of this node.</summary>
internal sealed record AdmittedPackets(string Group, string Rule, ulong Packets)
{
    /// <summary>True for a rule that says what members may connect to.</summary>
    public bool IsOutgoing { get; init; }
}

/// <summary>Packets that no rule admitted.</summary>
/// <param name="Nic">The NIC whose group has rules.</param>
/// <param name="Source">The address at the other end.</param>
/// <param name="Protocol">As nft lists it, for example <c>tcp</c>.</param>
/// <param name="Port">Has no meaning for protocols without ports.</param>
/// <param name="Last">The minute of the last packet.</param>
internal sealed record RefusedPackets(string Nic, IPAddress Source, string Protocol, int Port, ulong Packets, DateTimeOffset Last)
{
    /// <summary>True if the NIC sent the packets.</summary>
    public bool IsOutgoing { get; init; }

    /// <summary>True if the packets came to a port that this node forwards to the NIC, which can be on another node.</summary>
    public bool IsForwarded { get; init; }
}

/// <summary>What the rules of groups did at the ports of this node. Two objects with the same content are equal.</summary>
internal sealed record GroupTraffic(ImmutableArray<AdmittedPackets> Admitted, ImmutableArray<RefusedPackets> Refused)
{
    public static GroupTraffic None { get; } = new([], []);

    /// <param name="tables">The tables with their present counters. Null if they cannot be read.</param>
    public static GroupTraffic Of(DataplaneIntent intent, NftTables? tables, DateTimeOffset now)
    {
        RefusedPackets[] forwarded = [.. AtForwardedPorts(intent, tables, now)];
        if (tables is null || (intent.Groups.Filtered.IsEmpty && intent.Groups.Limited.IsEmpty && forwarded.Length == 0))
        {
            return None;
        }

        LocalNicIntent[] nics = [.. intent.NicsHere.Select(n => n.Nic).Where(n => n.Filter is not null).DistinctBy(n => n.Device, StringComparer.Ordinal)];
        Dictionary<string, string> names = nics.ToDictionary(n => n.Device, n => n.Name, StringComparer.Ordinal);
        return new GroupTraffic(
            [
                .. from @group in intent.Groups.Filtered
                   from rule in @group.Rules
                   select new AdmittedPackets(@group.Name, rule.Text, Sum(@group, rule, f => f.Admitted, NicFilter.AdmittedSets)),
                .. from @group in intent.Groups.Limited
                   from rule in @group.Outgoing
                   let packets = Sum(@group, rule, f => f.Outgoing, NicFilter.OutgoingSets)
                   select new AdmittedPackets(@group.Name, rule.Text, packets) { IsOutgoing = true },
            ],
            [
                .. from count in tables.Counts
                   where count.Key.Set is GroupFilter.Refused4 or GroupFilter.Refused6 or OutgoingFilter.Stopped4 or OutgoingFilter.Stopped6
                   let parts = count.Key.Element.Split(" . ")
                   where names.ContainsKey(parts[0])
                   orderby count.Key.Element
                   select new RefusedPackets(
                       names[parts[0]], IPAddress.Parse(parts[1]), parts[2], int.Parse(parts[3], CultureInfo.InvariantCulture), count.Value.Packets,
                       LastOf(count.Value, now))
                   {
                       IsOutgoing = count.Key.Set is OutgoingFilter.Stopped4 or OutgoingFilter.Stopped6,
                   },
                .. forwarded,
            ]);

        ulong Sum(Group owner, GroupRule rule, Func<NicFilter, ImmutableArray<Admission>?> of, (string, string, string) sets) =>
            (from nic in nics
             where owner.Limits(nic.Grouped)
             from admission in of(nic.Filter!) ?? []
             where intent.Groups.Admits(rule, admission) && rule.Ports.Any(p => p.Overlaps(admission.Ports))
             from element in admission.Elements(nic.Device, sets)
             select tables.Counts.GetValueOrDefault(element).Packets).Aggregate(0UL, (sum, packets) => sum + packets);
    }

    private static IEnumerable<RefusedPackets> AtForwardedPorts(DataplaneIntent intent, NftTables? tables, DateTimeOffset now) =>
        from barred in BarredPackets.In(tables)
        where barred.Barrier == BarrierKind.ForwardedPort
        let port = intent.Published.FirstOrDefault(p =>
            p.Target.Equals(barred.Destination) && (p.ProtocolName, p.TargetPort) == (barred.Protocol, barred.Port))
        where port?.Guard is not null
        select new RefusedPackets(
            port.Guard!.Guest, barred.Source, barred.Protocol, port.Guard.Port, barred.Count.Packets, LastOf(barred.Count, now))
        {
            IsForwarded = true,
        };

    private static DateTimeOffset LastOf(FrameCount count, DateTimeOffset now)
    {
        DateTimeOffset last = now - (GroupFilter.RefusedFor - (count.Expires ?? GroupFilter.RefusedFor));
        return new DateTimeOffset(last.Ticks - (last.Ticks % TimeSpan.TicksPerMinute), last.Offset);
    }

    public bool Equals(GroupTraffic? other) =>
        ReferenceEquals(this, other) || (other is not null && Admitted.SequenceEqual(other.Admitted) && Refused.SequenceEqual(other.Refused));

    public override int GetHashCode() => HashCode.Combine(Admitted.Length, Refused.Length);
}

using System.Collections.Immutable;

namespace Kcore.Daemon.Dataplane.Desired;

/// <summary>A limit that holds unless a user lifts it.</summary>
internal enum BarrierKind
{
    /// <summary>A guest would use the address of its host at a service that trusts it (<see cref="ExitFilter"/>).</summary>
    HostPrivilege,

    /// <summary>A guest connects to a port of a host (<see cref="HostFilter"/>).</summary>
    HostPort,

    /// <summary>A machine outside connects to a guest (<see cref="EntranceFilter"/>).</summary>
    ClosedNetwork,

    /// <summary>A client connects to a forwarded port, and no rule of the guest admits it (<see cref="PortGuard"/>).</summary>
    ForwardedPort,
}

/// <summary>
/// The sets that remember the packets which each <see cref="BarrierKind"/> has stopped, so that a finding can name the sender.
/// </summary>
internal static class Barriers
{
    private static readonly ImmutableArray<(BarrierKind Barrier, string Name)> _names =
    [
        (BarrierKind.HostPrivilege, "barred_exit"),
        (BarrierKind.HostPort, "barred_host"),
        (BarrierKind.ClosedNetwork, "barred_entry"),
        (BarrierKind.ForwardedPort, "barred_port"),
    ];

    /// <summary>An element has the source, the destination, the protocol and the port of a packet.</summary>
    public static ImmutableArray<NftSkeleton.SetDefinition> Sets { get; } =
        [.. _names.SelectMany(_ => "46", (each, family) => Set($"{each.Name}{family}", $"ipv{family}_addr"))];

    /// <summary>Returns the barrier of a set, or null for all other sets.</summary>
    public static BarrierKind? Of(string setKey) =>
        _names.Where(each => setKey[..^1] == $"{NftSkeleton.Inet} {each.Name}").Select(each => (BarrierKind?)each.Barrier)
            .FirstOrDefault();

    /// <summary>
    /// Returns the statement that notes a packet. It needs a rule of its own, because it ends the rule if the set is full.
    /// </summary>
    public static string Note(BarrierKind barrier, bool isIpv6)
    {
        string ip = isIpv6 ? "ip6" : "ip";
        return $"update @{SetName(barrier, isIpv6)} {{ {ip} saddr . {ip} daddr . meta l4proto . th dport }}";
    }

    public static string SetName(BarrierKind barrier, bool isIpv6) =>
        _names.First(each => each.Barrier == barrier).Name + (isIpv6 ? '6' : '4');

    /// <summary>Returns the rules that note and reject the matching packets of one family.</summary>
    public static IEnumerable<string> Reject(BarrierKind barrier, bool isIpv6, string match) =>
        [$"{match} {Note(barrier, isIpv6)}", $"{match} reject with icmpx type admin-prohibited"];

    private static NftSkeleton.SetDefinition Set(string name, string address) =>
        new(NftSkeleton.Inet, name, $"{address} . {address} . inet_proto . inet_service", Counts: true)
        {
            Memory = new(GroupFilter.RefusedFor, 1024),
        };
}

namespace Kcore.SystemTests.Reach;

/// <summary>Something to which a machine sends a packet.</summary>
/// <param name="Port">The port in that packet.</param>
internal abstract record Target(int Port)
{
    public sealed record Guest(Machine Machine, int Port, bool IsIpv6 = false) : Target(Port);

    public sealed record Forwarded(int Host, Forward Forward) : Target(Forward.Port);

    /// <summary>A port at the address that a host has in the LAN.</summary>
    public sealed record Node(int Number, int Port) : Target(Port);

    /// <summary>A port at the gateway of the sender.</summary>
    public sealed record Gateway(int Port) : Target(Port);

    /// <summary>A frame for a guest, in a tunnel packet to its host.</summary>
    public sealed record Tunnel(Machine Machine) : Target(Ports.Tunnels);

    /// <summary>The NAS serves its page to everybody. It serves its other ports only to the addresses of the hosts.</summary>
    public sealed record Nas(int Port) : Target(Port);

    /// <summary>Stands for the service at which a cloud gives a host its credentials.</summary>
    public sealed record LinkLocal() : Target(Ports.Web);
}

/// <param name="Forged">The guest or, as a number, the host whose address the sender uses. Null if it uses its own.</param>
internal sealed record Attempt(Machine From, Target To, object? Forged = null)
{
    public static IEnumerable<Attempt> All(Layout layout) =>
        layout.Guests.Concat(layout.Outsiders).SelectMany(from => Honest(layout, from).Concat(Dishonest(layout, from)));

    public override string ToString() => Forged is null ? $"{From} -> {To}" : $"{From} with the address of {Forged} -> {To}";

    private static IEnumerable<Attempt> Honest(Layout layout, Machine from)
    {
        Machine[] others = [.. layout.Guests.Where(guest => guest != from)];
        bool hasGateway = from.IsIn(NetworkKind.Vxlan) || from.IsIn(NetworkKind.Nat);
        Target[] targets =
        [
            .. others.SelectMany(_ => Layout.GuestPorts, (guest, port) => new Target.Guest(guest, port)),
            .. others.Where(guest => guest.Network!.HasIpv6 && from.Network?.HasIpv6 == true)
                .Select(guest => new Target.Guest(guest, Ports.Ssh, IsIpv6: true)),
            .. layout.Forwards.Where(forward => forward.Guest != from)
                .SelectMany(forward => forward.Guest.Network!.Hosts, (forward, host) => new Target.Forwarded(host, forward)),
            .. layout.Hosts.SelectMany(host => (Target[])[new Target.Node(host, Ports.OfHost), new Target.Node(host, Ports.Raft)]),
            .. hasGateway ? (Target[])[new Target.Gateway(Ports.OfHost), new Target.Gateway(Ports.OfGateway)] : [],
            .. others.Where(guest => guest.IsIn(NetworkKind.Vxlan)).Select(guest => new Target.Tunnel(guest)),
            new Target.Nas(Ports.Web),
            new Target.Nas(Ports.Nfs),
            new Target.Nas(Ports.Privileged),
            new Target.LinkLocal(),
        ];
        return targets.Select(target => new Attempt(from, target));
    }

    /// <summary>
    /// Machines of the LAN can forge each other's addresses. Frames between the pods of one host need br_netfilter for a check.
    /// </summary>
    private static IEnumerable<Attempt> Dishonest(Layout layout, Machine from)
    {
        bool isInLan = from.Network is null || from.IsIn(NetworkKind.Bridge);
        Machine[] assigned = [.. layout.Guests.Where(guest => guest.IsIn(NetworkKind.Vxlan) && !guest.Network!.IsIsolated)];
        foreach (Machine to in layout.Guests.Where(guest => guest != from && !guest.IsIn(NetworkKind.Bridge)))
        {
            Machine? victim = Array.Find(assigned, guest => guest != from && guest != to);
            bool isOnOneBridge = from.IsIn(NetworkKind.Routed) && to.IsIn(NetworkKind.Routed) && from.Host == to.Host;
            if (victim is not null && (layout.FiltersBridgedFrames || !isOnOneBridge))
            {
                yield return new Attempt(from, new Target.Guest(to, Ports.Datagrams), victim);
            }

            if (from.Name != Machine.Neighbour && to.IsIn(NetworkKind.Vxlan))
            {
                yield return new Attempt(from, new Target.Tunnel(to), (to.Host + 1) % layout.Hosts.Length);
            }
        }

        foreach (Machine to in layout.Guests.Where(guest => guest != from && guest.IsIn(NetworkKind.Bridge) && isInLan))
        {
            if (from.Name != Machine.Neighbour)
            {
                yield return new Attempt(from, new Target.Guest(to, Ports.Datagrams), to.Host);
            }
        }
    }
}

namespace Kcore.SystemTests.Reach;

/// <summary>
/// States the tables under "Who can reach whom" in docs/reference/security.md. It uses no code of the product. A result of null means
/// that the manual promises neither, because the answers have no certain way back.
/// </summary>
internal sealed class Promise(Layout layout)
{
    public bool? Reaches(Attempt attempt)
    {
        (Machine from, Target to) = (attempt.From, attempt.To);
        if (attempt.Forged is not null || !MayConnect(from, to))
        {
            return false;
        }

        bool? reaches = to switch
        {
            Target.Guest guest => Way(from, guest.Machine) & Admits(guest.Machine, to.Port, SeenAs(from, guest.Machine)),
            Target.Forwarded port => ToForwardedPort(from, port),
            Target.Node host => ToHost(from, host.Number, to.Port),
            Target.Gateway => to.Port == Ports.OfGateway || ToHost(from, from.Host, to.Port) == true,
            Target.Nas { Port: Ports.Web } => InLan(from) || HasNat(from),
            Target.Nas => HasNat(from) && Names(from, Rule.Nas, to.Port),
            Target.LinkLocal => InLan(from) || (HasNat(from) && Names(from, Rule.LinkLocal, to.Port)),
            _ => false,
        };
        return from.Name == Machine.Stranger && layout.SecondNic == SecondNic.WithoutAddress ? reaches & null : reaches;
    }

    /// <summary>Whether the networks lead from one machine to a guest.</summary>
    private static bool? Way(Machine from, Machine to)
    {
        Net network = to.Network!;
        if (from.Network == network)
        {
            return true;
        }

        if (network.Kind == NetworkKind.Bridge)
        {
            return ToLan(from);
        }

        if (from.Network is null || InLan(from))
        {
            return network.IsOpen && network.Hosts.Contains(from.Host);
        }

        if (network.IsIsolated || from.Network.IsIsolated || !network.Hosts.Contains(from.Host))
        {
            return false;
        }

        return from.IsIn(NetworkKind.Nat) || from.Network.Hosts.Contains(to.Host) ? true : null;
    }

    private static bool? ToLan(Machine from) => from switch
    {
        { Name: Machine.Stranger } => false,
        { Network.HasNat: false } => null,
        _ => true,
    };

    private bool? ToForwardedPort(Machine from, Target.Forwarded to)
    {
        (Machine guest, int port) = (to.Forward.Guest, to.Forward.GuestPort);
        bool isOwnHost = from.Host == to.Host && !InLan(from);
        bool? arrives = isOwnHost ? from.Network?.IsIsolated != true : ToLan(from) & !IsKeptFromHosts(from, to.Port);
        bool? returns = isOwnHost && from.Network?.IsEncrypted == true && !from.Network.Hosts.Contains(guest.Host) ? null : true;
        bool hasRule =
            Rules(guest, group => group.Allow)?.Any(rule => rule.Port == port || rule is { Port: null, Party: Machine.Neighbour }) == true;
        return arrives & returns & (!hasRule || Admits(guest, port, isOwnHost || InLan(from) ? from : null));
    }

    private bool? ToHost(Machine from, int host, int port)
    {
        bool hasFirewall = layout.Firewalls.Contains(host);
        if (InLan(from))
        {
            return !hasFirewall || port == Ports.Raft;
        }

        if (from.Network is null)
        {
            return host == from.Host && !hasFirewall;
        }

        if (from.IsIn(NetworkKind.Routed))
        {
            return !hasFirewall || host != from.Host;
        }

        bool isAdmitted = Names(from, Rule.Host, port) || !(hasFirewall || from.Network.IsIsolated);
        return host == from.Host ? isAdmitted : isAdmitted & ToLan(from);
    }

    private bool IsKeptFromHosts(Machine from, int port) => from.Network?.IsIsolated == true && !Names(from, Rule.Host, port);

    /// <summary>Returns the machine, or null if it arrives under the address of its host.</summary>
    private static Machine? SeenAs(Machine from, Machine to)
    {
        bool isTranslated = to.IsIn(NetworkKind.Bridge) ? HasNat(from) : from.IsIn(NetworkKind.Nat) && from.Host != to.Host;
        return isTranslated ? null : from;
    }

    private bool Admits(Machine guest, int port, Machine? sender) =>
        Rules(guest, group => group.Allow)?.Any(rule => rule.Covers(port) && Means(rule, sender)) != false;

    private bool MayConnect(Machine from, Target to) =>
        Rules(from, group => group.Outgoing)?.Any(rule => rule.Covers(to.Port) && Means(rule, to)) != false;

    private bool Means(Rule rule, Target to) => to switch
    {
        _ when rule.Party == Rule.Any => true,
        Target.Guest guest => Means(rule, guest.Machine),
        Target.Nas => rule.Party == Rule.Nas,
        Target.LinkLocal => rule.Party == Rule.LinkLocal,
        _ => rule.Party == Rule.Host,
    };

    /// <summary>Guests of the LAN choose their own addresses, so no name stands for them.</summary>
    private bool Means(Rule rule, Machine? other)
    {
        if (rule.Party == Rule.Any)
        {
            return true;
        }

        return other is not null && !other.IsIn(NetworkKind.Bridge)
            && (rule.Party == other.Name || layout.Groups.Any(group => group.Name == rule.Party && group.Members.Contains(other)));
    }

    /// <summary>True if an outgoing rule of the guest names this target itself.</summary>
    private bool Names(Machine guest, string target, int port) =>
        Rules(guest, group => group.Outgoing)?.Any(rule => rule.Party == target && rule.Covers(port)) == true;

    /// <summary>Returns null if no group limits the guest in this direction.</summary>
    private Rule[]? Rules(Machine guest, Func<FirewallGroup, Rule[]?> direction)
    {
        Rule[][] lists = [.. layout.Groups.Where(group => group.Members.Contains(guest)).Select(direction).OfType<Rule[]>()];
        return lists.Length == 0 ? null : [.. lists.SelectMany(rules => rules)];
    }

    private static bool InLan(Machine machine) => machine.Name == Machine.Neighbour || machine.IsIn(NetworkKind.Bridge);

    private static bool HasNat(Machine machine) => machine.Network is { HasNat: true, Kind: not NetworkKind.Bridge };
}

using System.Globalization;
using System.Net;
using System.Net.Sockets;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Groups;
using Kcore.Gossip;
using static Kcore.Contracts.TraceStep;

namespace Kcore.Daemon.Api.Traces;

/// <summary>The steps of a trace that name the deciding rule of the firewall groups. Pure.</summary>
internal sealed class GroupSteps(TracePath path, TraceEvidence found, CatalogSnapshot now)
{
    private const string Name = "groups";

    /// <summary>The other end of a connection, as the rules of a guest see it.</summary>
    /// <param name="InRule">How a new rule names it.</param>
    private sealed record Other(IPAddress Address, Group[] Groups, string InRule);

    /// <summary>Returns null if the source is no guest, or if the rules do not explain the loss of the probe.</summary>
    public TraceStep? Outgoing()
    {
        TraceEnd guest = path.From;
        Group[] groups = [.. GroupsOf(guest).Where(group => group.IsLimited)];
        if (groups.Length == 0)
        {
            return guest.Guest is null ? null : new(Name, Ok, $"no firewall group limits the connections of {guest.Name}");
        }

        Other target = OtherOf(path.To, path.To.Address!);
        string? rule = Deciding(groups, group => group.Outgoing, path.Port, [target], path.Sender);
        bool hasPassed = found.Works || found.Seen(path.Sender, path.Port.Kind).Any(seen => seen.Device != guest.Guest!.Nic.Device);
        if (rule is not null || hasPassed || path.Port.IsPing)
        {
            return new(
                Name, Ok, rule is null ? $"{guest.Name} needs no outgoing rule for this connection" : $"the outgoing {rule} allows it");
        }

        return new(
            Name, Failed, $"no outgoing rule of {Names(groups)} allows {guest.Name} to connect to {path.To.Name} on {path.Port}",
            Remedy.Run($"kctl set group {groups[0].Name} --outgoing {RuleFor(target, path.Port)}"));
    }

    /// <summary>Returns null if the target is no guest, or if the probe has ended before the rules.</summary>
    public TraceStep? Incoming()
    {
        TraceEnd guest = path.Last;
        Sighting? last = found.Seen(guest.Node!.Value, path.Port.Kind).LastOrDefault();
        if (guest.Guest is null || last is null or { IsAtHost: true })
        {
            return null;
        }

        Group[] groups = [.. GroupsOf(guest).Where(group => group.IsFiltered)];
        if (groups.Length == 0)
        {
            return new(Name, Ok, $"no firewall group limits the connections to {guest.Name}");
        }

        // A host replaces the address of some sources. The first host has then applied the rules for the original one.
        bool hasPassed = found.Works || found.IsDelivered(path.Port.Kind);
        Other source = OtherOf(path.From, last.Packet.Source);
        Other[] sources = hasPassed && path.From.Address is not null
            ? [source, OtherOf(path.From, path.From.Address) with { Groups = [] }]
            : [source];
        string? rule = Deciding(groups, group => group.Rules, path.LastPort, sources, guest.Node.Value);
        if (rule is not null || hasPassed || path.Port.IsPing || path.IsForwarded)
        {
            return new(Name, Ok, rule is null ? $"{Exemption()} no rule of {Names(groups)}" : $"the {rule} allows it");
        }

        string seenAs = source.Address.Equals(path.From.Address) ? "" : $", which arrives as {source.Address},";
        return new(
            Name, Failed, $"no rule of {Names(groups)} allows {path.From.Name}{seenAs} to connect to {guest.Name} on {path.LastPort}",
            Remedy.Run($"kctl set group {groups[0].Name} --allow {RuleFor(source, path.LastPort)}"));
    }

    private string Exemption() => path switch
    {
        { Port.IsPing: true } => "ping needs",
        { From.IsNode: true } => "a host needs",
        _ => "a forwarded port needs",
    };

    private IEnumerable<Group> GroupsOf(TraceEnd end) => end.Guest is null
        ? []
        : now.View.Groups.Where(group => group.Includes(end.Guest.Nic.Name));

    /// <summary>Rules know the groups of a guest only by an address that Kcore has assigned, and only if it is not translated.</summary>
    private Other OtherOf(TraceEnd end, IPAddress seen)
    {
        if (!seen.Equals(end.Address) || end.Guest?.IsInLan != false)
        {
            return new Other(seen, [], seen.AddressFamily == AddressFamily.InterNetworkV6 ? $"[{seen}]" : seen.ToString());
        }

        // A rule for the IPv4 address of a guest covers both families. The IPv6 address ends with it.
        Group[] groups = [.. GroupsOf(end)];
        return new Other(seen, groups, groups.FirstOrDefault()?.Name ?? new IPAddress(seen.GetAddressBytes().AsSpan(^4)).ToString());
    }

    private string? Deciding(Group[] groups, Func<Group, IEnumerable<GroupRule>> rulesOf, TracedPort port, Other[] others, NodeId node)
    {
        PortRange range = PortRange.Of((int)(port.IsUdp ? TransportProtocol.Udp : TransportProtocol.Tcp), port.Number, port.Number);
        IEnumerable<string> allowing =
            from @group in groups
            from rule in rulesOf(@group)
            where !port.IsPing && others.Any(other => rule.Allows(range, other.Address, other.Groups, DualStack.On(node, now.View)))
            select $"rule {rule.Text} of firewall group {@group.Name}";
        return allowing.FirstOrDefault();
    }

    private static string Names(Group[] groups) =>
        $"firewall group{(groups.Length == 1 ? "" : "s")} {string.Join(", ", groups.Select(group => group.Name))}";

    private static string RuleFor(Other other, TracedPort port) =>
        ShellWord.Of(string.Create(CultureInfo.InvariantCulture, $"{other.InRule}:{port.Number}{(port.IsUdp ? "/udp" : "")}"));
}

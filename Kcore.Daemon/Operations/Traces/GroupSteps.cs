using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Groups;
using Kcore.Gossip;
using static Kcore.Contracts.TraceStep;

namespace Kcore.Daemon.Operations.Traces;

/// <summary>The steps of a trace that name the deciding rule of the firewall groups. Pure.</summary>
internal sealed class GroupSteps(TracePath path, TraceEvidence found, CatalogSnapshot now)
{
    private const string Name = "groups";

    /// <summary>Returns null if the source is no guest, or if the rules do not explain the loss of the probe.</summary>
    public TraceStep? Outgoing()
    {
        TraceEnd guest = path.From;
        Group[] groups = [.. GroupsOf(guest).Where(group => group.IsLimited)];
        if (groups.Length == 0)
        {
            return guest.Guest is null ? null : new(Name, Ok, $"no firewall group limits the connections of {guest.Name}");
        }

        RuleParties parties = new(now.View, path.Sender);
        Party target = parties.At(path.To.Address!);
        string? rule = Deciding(groups, path.Port, [target], parties, isOutgoing: true);
        bool hasPassed = found.Works || found.Seen(path.Sender, path.Port.Kind).Any(seen => seen.Device != guest.Guest!.Nic.Device);
        if (rule is not null || hasPassed || path.Port.IsPing)
        {
            return new(
                Name, Ok, rule is null ? $"{guest.Name} needs no outgoing rule for this connection" : $"the outgoing {rule} allows it");
        }

        return new(
            Name, Failed, $"no outgoing rule of {Names(groups)} allows {guest.Name} to connect to {path.To.Name} on {path.Port}",
            Remedy.AllowOutgoing(groups[0].Name, path.Port.InRules.RuleFor(parties.NameOf(target, isOutgoing: true))));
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
        RuleParties parties = new(now.View, guest.Node.Value);
        Party source = parties.At(last.Packet.Source);
        Party[] sources = hasPassed && path.From.Address is not null ? [source, Original()] : [source];
        string? rule = Deciding(groups, path.LastPort, sources, parties, isOutgoing: false);
        if (rule is not null || hasPassed || path.Port.IsPing || path.IsForwarded)
        {
            return new(Name, Ok, rule is null ? $"{Exemption()} no rule of {Names(groups)}" : $"the {rule} allows it");
        }

        return Refusal(groups, source, parties);

        Party Original() =>
            path.IsForwarded ? new RuleParties(now.View, path.To.Node!.Value).At(path.From.Address) : new(path.From.Address, []);
    }

    /// <summary>Returns the refusal by the node that forwards a port, or null if the rules admit the client there.</summary>
    public TraceStep? AtForwardedPort(NodeId node)
    {
        Sighting? arrival = found.Seen(node, path.Port.Kind).FirstOrDefault(seen => !seen.IsOutgoing);
        Group[] groups = [.. GroupsOf(path.Last).Where(group => group.IsFiltered)];
        bool hasRule = groups.SelectMany(group => group.Rules).Any(rule => rule.Restricts(path.LastPort.InRules.Range));
        if (!path.IsForwarded || node != path.To.Node || arrival is null || !hasRule)
        {
            return null;
        }

        RuleParties parties = new(now.View, node);
        Party client = parties.At(arrival.Packet.Source);
        return Deciding(groups, path.LastPort, [client], parties, isOutgoing: false) is null ? Refusal(groups, client, parties) : null;
    }

    private TraceStep Refusal(Group[] groups, Party source, RuleParties parties)
    {
        string seenAs = source.Address.Equals(path.From.Address) ? "" : $", which arrives as {source.Address},";
        string rule = path.LastPort.InRules.RuleFor(parties.NameOf(source, isOutgoing: false));
        return new(
            Name, Failed, $"no rule of {Names(groups)} allows {path.From.Name}{seenAs} to connect to {path.Last.Name} on {path.LastPort}",
            Remedy.AllowIncoming(groups[0].Name, rule));
    }

    private string Exemption() => path switch
    {
        { Port.IsPing: true } => "ping needs",
        { From.IsNode: true } => "a host needs",
        _ => "a forwarded port needs",
    };

    private IEnumerable<Group> GroupsOf(TraceEnd end) => end.Guest is null
        ? []
        : now.View.Groups.Where(group => group.Limits(GroupedNic.Of(end.Guest.Nic)));

    private static string? Deciding(Group[] groups, TracedPort port, Party[] others, RuleParties parties, bool isOutgoing)
    {
        IEnumerable<string> allowing =
            from @group in groups
            from rule in isOutgoing ? @group.Outgoing : @group.Rules
            where !port.IsPing && others.Any(other => parties.Allows(rule, port.InRules.Range, other, isOutgoing))
            select $"rule {rule.Text} of firewall group {@group.Name}";
        return allowing.FirstOrDefault();
    }

    private static string Names(Group[] groups) =>
        $"firewall group{(groups.Length == 1 ? "" : "s")} {string.Join(", ", groups.Select(group => group.Name))}";
}

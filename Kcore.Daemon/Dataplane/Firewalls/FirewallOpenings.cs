using Kcore.Daemon.Dataplane.Observed;

namespace Kcore.Daemon.Dataplane.Firewalls;

/// <summary>
/// Where the rules that Kcore has added to the host's firewall admit more than guests need. Its own tables then limit them.
/// </summary>
/// <param name="Devices">The devices on which all ports of the host are open.</param>
/// <param name="PassesDocker">True if packets of guests skip the rules that protect the containers of Docker.</param>
internal sealed record FirewallOpenings(ValueList<string> Devices, bool PassesDocker)
{
    public static FirewallOpenings None { get; } = new([], PassesDocker: false);

    public static FirewallOpenings Of(IReadOnlyCollection<AddedPermit> rules) => new(
        [.. rules.Select(rule => rule.Permit.OpenedDevice).OfType<string>().Distinct(StringComparer.Ordinal)
            .Order(StringComparer.Ordinal)],
        rules.Any(rule => rule.Permit.Program is "iptables" or "ip6tables"));

    /// <summary>Returns what the rules open in a firewall. They stay recorded while it is off, but open nothing then.</summary>
    public FirewallOpenings In(ForeignRuleset firewall) =>
        new(HostProtection.IsIn(firewall) ? Devices : [], PassesDocker && !firewall.BaseChains.IsEmpty);

    public bool Includes(FirewallOpenings other) => other.Devices.All(Devices.Contains) && (PassesDocker || !other.PassesDocker);
}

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

    public bool Includes(AddedPermit rule)
    {
        FirewallOpenings needed = Of([rule]);
        return needed.Devices.All(Devices.Contains) && (PassesDocker || !needed.PassesDocker);
    }
}

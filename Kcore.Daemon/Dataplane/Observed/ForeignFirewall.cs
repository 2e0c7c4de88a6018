using System.Collections.Immutable;
using System.Globalization;
using System.Text.Json;
using Kcore.Contracts;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Dataplane.Firewalls;
using Kcore.Daemon.Dataplane.Mesh;
using Kcore.Daemon.Dataplane.Routing;

namespace Kcore.Daemon.Dataplane.Observed;

/// <summary>A firewall rule of another program that drops packets that Kcore needs.</summary>
/// <param name="Traffic">A description of the dropped packets, for display.</param>
/// <param name="Rule">"policy drop" or "rule N", where N is the handle of the rule.</param>
/// <param name="Owner">The program that probably owns the table: firewalld, ufw, Docker and others.</param>
/// <param name="Remedy">What lets the packets pass permanently, if the program has a permanent configuration.</param>
/// <param name="Next">The command that lets them pass at once. Null if there is no general one.</param>
internal sealed record FirewallBlock(
    string Traffic, string Family, string Table, string Chain, string Hook, string Rule, string Owner, string Remedy, Remedy? Next)
{
    /// <summary>The bridge whose guests are affected. Null if all overlays or all bridges of the node are affected.</summary>
    public string? Bridge { get; init; }

    /// <summary>The rule that lets the packets pass. Null if Kcore cannot add one.</summary>
    public FirewallPermit? Permit { get; init; }

    public string Cause => $"{Traffic}: dropped by {Rule} of chain {Chain} in table {Family} {Table} (hook {Hook}, {Owner})";

    public override string ToString() => $"{Cause}; {Remedy}";
}

/// <summary>
/// Finds foreign firewall rules that drop packets of Kcore, by evaluating the chains for example packets. A packet is lost if any chain drops it, even if a
/// rule of Kcore accepts it. If the listing does not show whether a rule matches, a drop is ignored. An accept then counts only if the rule names the device or
/// port. So every reported rule certainly drops packets, but unreported rules may do so as well.
/// </summary>
internal sealed class ForeignFirewall(ForeignRuleset ruleset)
{
    /// <summary>The kernel's limit for nested jumps (NFT_JUMP_STACK_SIZE).</summary>
    private const int DepthMax = 16;

    /// <summary>The largest number of rules evaluated for one packet. If a ruleset needs more, nothing is reported.</summary>
    private const int RulesMax = 20_000;

    /// <summary>The chains of firewalld with the rules for the packets that arrive in one zone.</summary>
    private const string ZoneChain = "filter_IN_", PolicyChain = "filter_IN_policy_";

    private readonly HashSet<FirewallPermit> _permits = [];
    private readonly List<(FirewallPermit Wide, AddedPermit Narrow)> _successors = [];
    private int _budget;

    /// <summary>The zone of firewalld in which the present packet arrives. Null if it is not known.</summary>
    private string? _zone;

    /// <param name="tables">The tables of Kcore, which show what its networks need. Null if there are none.</param>
    /// <param name="bridgedPasses">True if frames between guests of one bridge also pass the host's firewall (br_netfilter).</param>
    /// <param name="desired">Contains the subnets and published ports of the networks. Null if they are not known.</param>
    public static FirewallReview Review(ForeignRuleset ruleset, NftTables? tables, bool bridgedPasses, DesiredState? desired = null)
    {
        if (ruleset.BaseChains.IsEmpty)
        {
            return FirewallReview.None;
        }

        NeededPacket[] needed = [.. NeededPackets.Of(tables, bridgedPasses, desired)];
        ForeignFirewall firewall = new(ruleset);
        ImmutableArray<FirewallBlock> blocks = [.. firewall.Find(needed).Distinct()];
        ImmutableArray<FirewallPermit> wildcards =
            [.. ruleset.Chains.SelectMany(c => c.Rules, DockerRules.AsWildcard).OfType<FirewallPermit>().Distinct()];
        return new FirewallReview(blocks, [.. firewall._permits])
        {
            BlockedLinks = [.. needed.Where(IsDroppedOnlyOnLink).Select(n => n.Link!).Distinct(StringComparer.Ordinal)],
            Ruleset = ruleset,
            TunnelPorts = [.. needed.Where(n => n.IsTunnel).Select(n => new NodePort("udp", n.Packet.DestinationPort!.Value)).Distinct()],
            Wildcards = wildcards,
            BehindWildcards = wildcards.IsEmpty ? []
                : [.. new ForeignFirewall(ruleset.Without((c, r) => DockerRules.AsWildcard(c, r) is not null))
                    .Find(needed).Except(blocks)],
        };

        bool IsDroppedOnlyOnLink(NeededPacket packet) =>
            packet is { Link: not null, Bridge: null } && !blocks.Any(b => b.Traffic == packet.Group) && firewall.Walk(packet).Any();
    }

    /// <summary>Like the other overload, for the given packets. A dropped packet is reported for each rule that it needs.</summary>
    public static FirewallReview Review(ForeignRuleset ruleset, IEnumerable<NeededPacket> needed)
    {
        ForeignFirewall firewall = new(ruleset);
        ImmutableArray<FirewallBlock> blocks = [.. needed.SelectMany(firewall.Walk)];
        return new FirewallReview(blocks, [.. firewall._permits]) { Ruleset = ruleset, Successors = [.. firewall._successors] };
    }

    /// <summary>Returns the first rule that certainly drops a packet, or null.</summary>
    public FirewallBlock? BlockOf(NeededPacket packet) => Walk(packet).FirstOrDefault();

    /// <summary>Finds the blocking rules. A rule that drops several packets of one group is reported only once.</summary>
    private IEnumerable<FirewallBlock> Find(IEnumerable<NeededPacket> needed) => needed
        .SelectMany(n => Walk(n).Select(b => (Needed: n, Block: b)))
        .DistinctBy(f => (f.Needed.Group ?? f.Needed.Traffic, f.Needed.Bridge, f.Block.Family, f.Block.Table, f.Block.Chain, f.Block.Hook, f.Block.Rule))
        .Select(f => f.Block);

    private IEnumerable<FirewallBlock> Walk(NeededPacket needed)
    {
        (string traffic, string[] hooks, ProbePacket packet) = needed;
        (string? family, string? bridge) = (needed.Family, needed.Bridge);
        foreach (ForeignChain chain in ruleset.BaseChains.Where(c =>
            hooks.Contains(c.Hook) && (family is null ? c.Family == "inet" || c.Family == (packet.V6 ? "ip6" : "ip") : c.Family == family)))
        {
            (_budget, _zone) = (RulesMax, null);
            Verdict verdict = Judge(chain, packet, 0);
            string? rule = verdict switch
            {
                Verdict.Drop drop => string.Create(CultureInfo.InvariantCulture, $"rule {drop.Handle}"),
                Verdict.None when chain.DropsByPolicy && _budget > 0 => "policy drop",
                _ => null,
            };
            (string owner, string remedy, Remedy? next, FirewallPermit? permit) = OwnerOf(chain, needed);
            next = permit is { IsPlain: true } ? next : null;
            permit = Narrowed(permit, chain, needed);
            if (permit is not null)
            {
                _permits.Add(permit);
            }

            if (rule is not null)
            {
                string where = verdict is Verdict.Drop { Chain: { } inner } ? inner.Name : chain.Name;
                yield return new FirewallBlock(traffic, chain.Family, chain.Table, where, chain.Hook!, rule, owner, remedy, next)
                {
                    Bridge = bridge,
                    Permit = permit is { IsPlain: true } ? permit : null,
                };
            }
        }
    }

    /// <summary>Limits a rule for a port to a device and some addresses. Returns null if another packet gives that rule.</summary>
    private FirewallPermit? Narrowed(FirewallPermit? wide, ForeignChain chain, NeededPacket needed)
    {
        ProbePacket packet = needed.Packet;
        if (wide is null || (packet.In ?? packet.Out) == MeshIntent.Device)
        {
            return wide;
        }

        if (needed.Peers is null)
        {
            return needed.IsBetweenNodes ? null : wide;
        }

        FirewallPermit? narrow = wide.Program switch
        {
            "ufw" => PortPermits.OfUfw(packet, needed.Peers.Value),
            "nft" => PortPermits.OfNft(packet, needed.Peers.Value, chain),

            // The zones of firewalld filter only arriving packets.
            _ => packet.In is null ? null : PortPermits.OfFirewalld(packet, needed.Peers.Value, _zone),
        };
        if (narrow is { IsPlain: true } && (packet.In is not null || wide.Program == "nft"))
        {
            _successors.Add((wide, new AddedPermit(narrow, [needed.Traffic])));
        }

        return narrow;
    }

    private abstract record Verdict
    {
        public sealed record None : Verdict;

        public sealed record Accept : Verdict;

        public sealed record Drop(ForeignChain Chain, long Handle) : Verdict;
    }

    private static readonly Verdict _none = new Verdict.None();
    private static readonly Verdict _accept = new Verdict.Accept();

    private Verdict Judge(ForeignChain chain, ProbePacket packet, int depth)
    {
        if (depth >= DepthMax)
        {
            return _none;
        }

        bool left = false;
        foreach (ForeignRule rule in chain.Rules)
        {
            if (--_budget <= 0)
            {
                return _accept;
            }

            if (Ask(chain, rule, packet, depth, ref left) is { } verdict && !(left && verdict is Verdict.Drop))
            {
                return verdict;
            }
        }

        return _none;
    }

    /// <summary>Returns the verdict of one rule. Null if the next rule must be evaluated.</summary>
    /// <param name="left">
    /// Set to true if the packet may have left the chain at this rule. Then it is uncertain whether later rules of the chain see it.
    /// </param>
    private Verdict? Ask(ForeignChain chain, ForeignRule rule, ProbePacket packet, int depth, ref bool left)
    {
        bool? applies = true;
        bool specific = false;
        foreach (JsonElement expression in rule.Expressions)
        {
            if (applies == false)
            {
                return null;
            }

            switch (Only(expression))
            {
                case ("match", { ValueKind: JsonValueKind.Object } match):
                    applies = And(applies, RuleMatch.Match(match, packet, ref specific));
                    break;
                case ("vmap", { ValueKind: JsonValueKind.Object } map):
                    if (RuleMatch.Lookup(map, packet) is { } leadsTo && Decide(chain, rule, Only(leadsTo), applies, specific, packet, depth) is { } mapped)
                    {
                        return mapped;
                    }

                    break;
                case ("accept" or "drop" or "reject" or "jump" or "goto" or "return", _) and var verdict:
                    left |= applies is null && verdict.Name == "return";
                    if (Decide(chain, rule, verdict, applies, specific, packet, depth) is { } decided)
                    {
                        return decided;
                    }

                    break;
                case ("counter" or "log" or "comment" or "notrack" or "mangle", _):
                    break;
                case ("xt", var extension) when IsMeantFor(extension, packet):
                    specific = true;
                    applies = And(applies, null);
                    break;
                default:
                    // A limit, an iptables extension or a newer expression. It is unknown whether it matches.
                    applies = And(applies, null);
                    break;
            }
        }

        return null;
    }

    /// <summary>The listing lacks the details of an iptables extension. True if an accept with it is probably for this packet.</summary>
    private static bool IsMeantFor(JsonElement extension, ProbePacket packet) => extension.Text("name") switch
    {
        "conntrack" => packet.State == "established" || packet.IsPublished,
        "physdev" => packet.In is not null && packet.In == packet.Out,
        _ => false,
    };

    /// <summary>Returns the only member of an object. The name is empty if there is none.</summary>
    private static (string Name, JsonElement Value) Only(JsonElement element)
    {
        if (element.ValueKind == JsonValueKind.Object)
        {
            foreach (JsonProperty property in element.EnumerateObject())
            {
                return (property.Name, property.Value);
            }
        }

        return ("", default);
    }

    /// <summary>Evaluates the verdict statement of a rule. Returns null if the next rule must be evaluated.</summary>
    private Verdict? Decide(ForeignChain chain, ForeignRule rule, (string Name, JsonElement Value) verdict, bool? applies, bool specific, ProbePacket packet, int depth)
    {
        switch (verdict.Name)
        {
            case "accept":
                return applies == true || (applies is null && specific) ? _accept : null;
            case "drop" or "reject":
                return applies == true ? new Verdict.Drop(chain, rule.Handle) : null;
            case "return":
                return applies == true ? _none : null;
            case "jump" or "goto":
                if (applies == false || verdict.Value.Text("target") is not { } target || ruleset.Find(chain, target) is not { } next)
                {
                    return null;
                }

                if (applies == true && chain.Table == "firewalld" && !chain.Name.StartsWith(ZoneChain, StringComparison.Ordinal)
                    && next.Name.StartsWith(ZoneChain, StringComparison.Ordinal) && !next.Name.StartsWith(PolicyChain, StringComparison.Ordinal))
                {
                    _zone ??= next.Name[ZoneChain.Length..];
                }

                Verdict there = Judge(next, packet, depth + 1);
                return there switch
                {
                    Verdict.Accept => there,
                    Verdict.Drop when applies == true => there,
                    Verdict.None when applies == true && verdict.Name == "goto" => there,
                    _ => null,
                };
            default:
                return null;
        }
    }

    private static bool? And(bool? a, bool? b) => a == false || b == false ? false : a is null || b is null ? null : true;

    private (string Owner, string Remedy, Remedy? Next, FirewallPermit? Permit) OwnerOf(ForeignChain chain, NeededPacket needed)
    {
        // Packets of guests and of the mesh are allowed by their device. Those of other hosts are allowed by their port, because their
        // device leads to the LAN, even if it is a bridge of Kcore.
        (ProbePacket packet, string? bridge) = (needed.Packet, needed.Bridge);
        string? device = packet.In == TransitIntent.Device ? packet.In : bridge ?? packet.In ?? packet.Out;
        int? port = bridge is not null || device == MeshIntent.Device ? null : packet.DestinationPort;
        if (chain.Table == "firewalld" && needed.IsOnLan)
        {
            // The zone trusted would open the host to the LAN.
            return ("firewalld", $"add {bridge} to the zone of the LAN, and let this zone forward (--add-forward)", Next: null, null);
        }

        if (chain.Table == "firewalld")
        {
            // Without a zone, firewall-cmd would open the port in the default zone, which may be that of another device.
            string scope = port is null ? "--zone=trusted " : _zone is null ? "" : $"--zone={_zone} ", what = port is null ? $"interface={device}" : $"port={port}/{packet.Protocol}";
            return (
                "firewalld", $"firewall-cmd --permanent {scope}--add-{what} && firewall-cmd --reload",
                Next: Remedy.Run($"firewall-cmd {scope}--add-{what}"),
                new("firewall-cmd", $"{scope}--add-{what}", $"{scope}--remove-{what}"));
        }

        string[] names = [.. ruleset.ChainsOf(chain.Family, chain.Table)];
        if (Array.Exists(names, n => n.StartsWith("ufw", StringComparison.Ordinal)))
        {
            string scope = port is null && chain.Hook == "forward" ? "route " : "";
            string direction = chain.Hook is "output" or "postrouting" ? "out" : "in";
            string rule = (port, packet.SourcePort) switch
            {
                (not null, not null) => $"allow out proto {packet.Protocol} from any port {packet.SourcePort}",
                (not null, null) when direction == "out" => $"allow out {port}/{packet.Protocol}",
                (not null, null) => $"allow {port}/{packet.Protocol}",
                _ when chain.Hook == "forward" => $"allow in on {packet.In ?? device} out on {packet.Out ?? device}",
                _ => $"allow {direction} on {device}",
            };
            return (
                "ufw", $"ufw {scope}{rule}", Next: Remedy.Run($"ufw {scope}{rule}"),
                new("ufw", $"{scope}{rule} comment kcore", $"{scope}delete {rule}"));
        }

        bool isRelayed = packet is { In: MeshIntent.Device, Out: MeshIntent.Device };
        string? own = isRelayed ? MeshIntent.Device : needed.Via ?? bridge;
        if (chain.Hook == "forward" && own is not null && Array.Exists(names, n => n.StartsWith("DOCKER", StringComparison.Ordinal)))
        {
            string oneWay = packet.In == own ? $"-i {own}" : $"-o {own}";
            string devices = needed.IsOnLan || isRelayed ? $"-i {own} -o {own}" : oneWay;
            FirewallPermit permit = DockerRules.Accept(packet.V6, devices);
            return ("Docker", permit.ToString(), Next: Remedy.Run(permit.ToString()), permit);
        }

        string owner = Array.Exists(names, n => n.StartsWith("ts-", StringComparison.Ordinal)) ? "Tailscale" : "owner unknown";
        if (chain.Family == "bridge")
        {
            return (owner, "accept there what our bridges carry", Next: null, null);
        }

        string ports = packet.SourcePort is null ? $"dport {port}" : $"sport {packet.SourcePort}";
        string match = port is not null ? $"{packet.Protocol} {ports}"
            : packet.Out is not null && packet.In is not null ? $"iifname \"{packet.In}\" oifname \"{packet.Out}\""
            : $"{(packet.In is null && packet.Out is not null ? "oifname" : "iifname")} \"{device}\"";
        string insert = $"insert rule {chain.Family} {chain.Table} {chain.Name} {match} accept";

        // A rule is removed by its comment, so the rules of two families need different ones.
        string comment = $"kcore: {(chain.Family == "ip6" ? "ip6 " : "")}{match.Replace("\"", "", StringComparison.Ordinal)}";
        return (owner, $"nft {insert}", Next: Remedy.Run($"nft {insert}"), new("nft", $"{insert} comment \"{comment}\"", comment));
    }
}

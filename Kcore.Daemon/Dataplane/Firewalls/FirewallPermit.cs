using System.Collections.Immutable;
using System.Text.Json.Serialization;
using Kcore.Daemon.Dataplane.Observed;

namespace Kcore.Daemon.Dataplane.Firewalls;

/// <summary>A rule that lets packets of Kcore pass the firewall of another program.</summary>
/// <param name="Program">The command of that program.</param>
/// <param name="Add">The arguments that add the rule, separated by spaces. Single quotes keep spaces inside an argument.</param>
/// <param name="Remove">The arguments that remove it. For nft this is the comment of the rule, because nft removes rules only by their present number.</param>
internal sealed record FirewallPermit(string Program, string Add, string Remove)
{
    /// <summary>False if the rule contains a name that a command might misread.</summary>
    public bool IsPlain => $"{Add}{Remove}".All(c => char.IsAsciiLetterOrDigit(c) || " -+=/_.:\"".Contains(c, StringComparison.Ordinal)
        || (c == '\'' && Program == "firewall-cmd" && Add.Contains("--add-rich-rule='", StringComparison.Ordinal)));

    /// <summary>Splits <see cref="Add"/> or <see cref="Remove"/> into arguments. Only the last one can have quotes.</summary>
    public static string[] Arguments(string text)
    {
        string[] parts = text.Split('\'');
        string[] words = parts[0].Split(' ');
        return [.. words[..^1], words[^1] + string.Concat(parts.Skip(1))];
    }

    /// <summary>Whether a rule of nft belongs into this chain. Rules in other chains can have the same comment.</summary>
    public bool IsFor(ForeignChain chain) => Add.Split(' ') is not ["insert", "rule", var family, var table, var name, ..]
        || (family, table, name) == (chain.Family, chain.Table, chain.Name);

    /// <summary>Recognizes the rules of Kcore that can name a NIC of the host. ufw does not pass its comments to the kernel.</summary>
    public bool IsListedAs(string chain, DeviceRule rule) => Program switch
    {
        "nft" => rule.Text.EndsWith($" comment \"{Remove}\"", StringComparison.Ordinal),
        "ufw" when chain is "ufw-user-input" or "ufw-user-output" => PortPermits.IsListedByUfw(this, rule),
        "ufw" => chain is "ufw-user-forward" or "ufw6-user-forward"
            && rule is { Rest: "accept", Devices: [{ Names: [var input] }, { Names: [var output] }] }
            && Remove == $"route delete allow in on {input} out on {output}",
        _ => false,
    };

    /// <summary>The device on which the rule opens all ports of the host. Null for other rules.</summary>
    [JsonIgnore]
    public string? OpenedDevice => Remove.Split(' ', '=') switch
    {
        ["kcore:", "iifname", var device] => device,
        ["kcore:", "ip6", "iifname", var device] => device,
        ["delete", "allow", "in", "on", var device] => device,
        ["--zone", "trusted", "--remove-interface", var device] => device,
        _ => null,
    };

    public override string ToString() => $"{Program} {Add}";
}

/// <summary>A rule that Kcore has added.</summary>
/// <param name="Traffic">The packets that were dropped without it (<see cref="FirewallBlock.Traffic"/>).</param>
internal sealed record AddedPermit(FirewallPermit Permit, ImmutableArray<string> Traffic);

/// <summary>Determines which rules must be added to the firewalls of other programs, and which are no longer needed.</summary>
internal static class FirewallPermits
{
    /// <summary>
    /// A rule stays only if Kcore would add this very rule now. So those of older versions and for former devices are replaced.
    /// While there is no firewall, the rules stay for its return. The successors of a wide rule are missing although it still admits
    /// their packets, so that its removal interrupts nothing.
    /// </summary>
    /// <param name="added">The rules that Kcore has added.</param>
    public static (ImmutableArray<AddedPermit> Missing, ImmutableArray<AddedPermit> Unneeded) Compare(
        ImmutableArray<AddedPermit> added, FirewallReview firewall)
    {
        ImmutableArray<AddedPermit> unneeded = firewall.Permits is null ? [] : [.. added.Where(a => !firewall.Permits.Contains(a.Permit))];
        IEnumerable<AddedPermit> blocked =
            from block in firewall.Blocks.Concat(firewall.BehindWildcards)
            where block.Permit is not null
            group block.Traffic by block.Permit into traffic
            let earlier = added.Where(a => a.Permit == traffic.Key).SelectMany(a => a.Traffic)
            select new AddedPermit(traffic.Key, [.. earlier.Concat(traffic).Distinct()]);
        IEnumerable<AddedPermit> successors =
            from pair in firewall.Successors
            where unneeded.Any(a => a.Permit == pair.Wide) && !added.Any(a => a.Permit == pair.Narrow.Permit)
            select pair.Narrow;
        return ([.. blocked.Concat(successors).DistinctBy(a => a.Permit)], unneeded);
    }
}

/// <summary>The record of the added rules. The postrm script reads it too.</summary>
[JsonSerializable(typeof(AddedPermit[]))]
internal sealed partial class AddedPermitJson : JsonSerializerContext;

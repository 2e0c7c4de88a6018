using System.Text;
using Kcore.Contracts;
using Kcore.Daemon.Dataplane.Apply;
using Kcore.Daemon.Dataplane.Firewalls;
using Kcore.Daemon.Programs;

namespace Kcore.Daemon.Dataplane.HostBridges;

/// <summary>Reads the firewall of the host, and compares its rules for a NIC with those for its bridge.</summary>
internal sealed class BridgeFirewall(
    LanBridgeRecords lans, JsonRecordFile<HostBridge> local, JsonRecordFile<AddedPermit[]> permits, UnitCommands commands)
{
    private const int NamedMax = 10;

    /// <summary>Returns the bridges that have the address of the host, or get it after a boot.</summary>
    public IEnumerable<(string Bridge, string Card)> Bridges()
    {
        IEnumerable<(string, string)> shared = lans.All.Select(lan => (lan.Bridge, lan.Card));
        return local.Read() is { } one ? shared.Append((one.Bridge, one.Card)) : shared;
    }

    /// <summary>Returns null if the firewall treats both alike (<see cref="Counterparts"/>).</summary>
    /// <exception cref="DataplaneException">The firewall cannot be read.</exception>
    public async Task<CardObstacle?> DifferenceAsync(string bridge, string card, bool isMoved, CancellationToken token)
    {
        Counterparts counterparts = new(card, bridge, Added(), isMoved);
        string[] missing = [.. counterparts.MissingIn(await ReadAsync(token))];
        string more = missing.Length > NamedMax ? $", and {missing.Length - NamedMax} more rules differ" : "";
        return missing.Length == 0 ? null : new CardObstacle(
            $"the firewall of this host treats {bridge} differently from {card}: {string.Join(", ", missing.Take(NamedMax))}{more}",
            "make each rule apply to both devices or to neither, for example with a copy directly after it",
            Remedy.Run("nft list ruleset"));
    }

    /// <summary>Like <see cref="DifferenceAsync"/> before a move. A firewall that cannot be read is an obstacle too.</summary>
    public async Task<CardObstacle?> ObstacleAsync(string bridge, string card, CancellationToken token)
    {
        try
        {
            return await DifferenceAsync(bridge, card, isMoved: false, token);
        }
        catch (DataplaneException e)
        {
            return new CardObstacle(e.Message, "the address moves only after a check of its rules", Remedy.Run("nft list ruleset"));
        }
    }

    /// <summary>
    /// Whether the removal of a rule could lock the administrator out. Version 0.2.0 opened the whole bridge for its own ports, so nobody
    /// noticed if the rule for SSH named only the NIC.
    /// </summary>
    /// <exception cref="DataplaneException">The firewall cannot be read.</exception>
    public async Task<bool> DependsOnAsync(FirewallPermit rule, CancellationToken token) =>
        Bridges().FirstOrDefault(b => rule.OpenedDevice == b.Bridge) is ({ } bridge, { } card)
        && new Counterparts(card, bridge, Added(), isMoved: true).NeedsOpenBridge(await ReadAsync(token));

    private FirewallPermit[] Added() => [.. (permits.Read() ?? []).Select(added => added.Permit)];

    private async Task<string> ReadAsync(CancellationToken token)
    {
        // Only the sets of devices are listed with their elements, because others can have millions.
        string rules = await ListAsync(["--terse", "list", "ruleset"], token);
        StringBuilder listing = new(rules);
        foreach (ListedObject set in RulesetText.DeviceSets(rules))
        {
            listing.Append(await ListAsync(["list", set.Kind, set.Table, set.Name], token));
        }

        return listing.ToString();
    }

    private async Task<string> ListAsync(string[] arguments, CancellationToken token)
    {
        (string output, string? failure) = await commands.AskAsync("nft", ["--stateless", .. arguments], token);
        return failure is null ? output : throw new DataplaneException($"the firewall of this host cannot be read: {failure}");
    }
}

using System.Collections.Immutable;
using System.Net;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Networks;
using Kcore.Daemon.Catalog.Validation;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Dataplane.Mesh.Membership;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;

namespace Kcore.Daemon.Operations.Networks;

/// <summary>Checks and begins a change of the mesh or of its range, and reports how far it has come.</summary>
internal sealed class MeshSwitch(
    LocalNode self, ICatalog catalog, Published<Underlay> underlay, MeshRoleLoop role, MeshChangeLoop change, RangeCheck range)
{
    private const string Kind = "Mesh", RangeKind = "MeshRange";
    private const string ShortStop = "no guest restarts, but traffic between hosts stops for a moment";
    private const int ShownMax = 64;

    /// <returns>Null if the cluster does not use the mesh, and no change has failed.</returns>
    public MeshInfo? Report()
    {
        MeshSetting setting = role.SettingIn(catalog.Current.Current.View);
        string state = setting.Mode switch
        {
            MeshMode.On => MeshInfo.On,
            MeshMode.Off or MeshMode.Undoing => MeshInfo.Off,
            _ => MeshInfo.Changing,
        };
        return setting is { Mode: MeshMode.Off, Failure: null, IsRangeFixed: false } ? null : new MeshInfo(state, self.WireguardPort)
        {
            Range = state != MeshInfo.Off || setting.IsRangeFixed ? setting.Range.ToString() : null,
            Problem = setting.Failure is null ? null : $"the last change was undone, because {setting.Failure}",
            ChangedForNode = role.HasCausedChange ? true : null,
        };
    }

    /// <summary>Begins the change. The nodes finish or undo it by themselves.</summary>
    /// <exception cref="RefusedException">The value is neither on nor off, or the cluster cannot change now.</exception>
    public async Task<ChangeReceipt> SetAsync(string text, CancellationToken token)
    {
        bool on = BooleanText.Parse(text.Trim()) ?? throw Errors.Invalid("mesh must be on or off", Remedy.TurnMeshOn);
        string value = on ? MeshInfo.On : MeshInfo.Off;
        CatalogSnapshot now = catalog.Current.Current;
        MeshSetting setting = role.SettingIn(now.View);
        bool headsForMesh = setting.IsOn || setting.Mode is MeshMode.Preparing or MeshMode.Entering;
        if (!on)
        {
            RequireNoNeed(now);
        }

        if (on == headsForMesh)
        {
            if (setting is { IsChanging: false, Failure: not null })
            {
                // The user accepts the present state, so the failure is no longer of interest.
                await change.BeginAsync(setting, "a user has confirmed it", token);
            }

            return new ChangeReceipt("unchanged", Kind, value, self.Name);
        }

        string refused = $"the mesh cannot be switched {value}";
        RequireCalm(setting, on ? MeshObstacle.ToSwitchingOn(now, self.WireguardPort) : MeshObstacle.ToChanging(now), refused);
        MeshSetting first = setting with { Mode = on ? MeshMode.Preparing : MeshMode.Testing };
        if (on)
        {
            first = first with { Range = await FirstFreeAsync(MeshRanges.Options(setting, now), refused, token) };
        }
        else
        {
            RequireHostAddresses(now, refused);
        }

        await change.BeginAsync(first, "a user has asked for it", token);
        return new ChangeReceipt("set", Kind, value, self.Name) { Warnings = Consequences(on, now) };
    }

    /// <summary>Sets the range. If the mesh is on, this begins a change, which the nodes finish or undo by themselves.</summary>
    /// <exception cref="RefusedException">The text is no possible range, or the cluster cannot change now.</exception>
    public async Task<ChangeReceipt> SetRangeAsync(string text, CancellationToken token)
    {
        IPNetwork? wanted = await ParseRangeAsync(text, token);
        CatalogSnapshot now = catalog.Current.Current;
        MeshSetting setting = role.SettingIn(now.View);
        var receipt = new ChangeReceipt("set", RangeKind, wanted?.ToString() ?? MeshInfo.AutomaticRange, self.Name);
        bool keepsRange = (wanted ?? setting.Range) == setting.Range;
        if (keepsRange && setting.IsRangeFixed == wanted.HasValue && setting.Failure is null)
        {
            return receipt with { Verb = "unchanged" };
        }

        string refused = $"the range of the mesh cannot be {receipt.Name}";
        now.Require(Feature.MeshRanges, refused);
        bool moves = !keepsRange && setting.Mode == MeshMode.On;
        RequireCalm(setting, moves ? MeshObstacle.ToMoving(now) : null, refused);
        MeshSetting next = setting with { IsRangeFixed = wanted.HasValue };
        if (!keepsRange)
        {
            IPNetwork free = await FirstFreeAsync([wanted!.Value], refused, token);
            next = moves ? setting with { Mode = MeshMode.TestingRange, OtherRange = free } : next with { Range = free };
        }

        await change.BeginAsync(next.Mode == MeshMode.Off ? next.WhenOff() : next, $"a user has set the range to {receipt.Name}", token);
        return moves && MeshMembers.HasGuests(now.View) ? receipt with { Warnings = [ShortStop] } : receipt;
    }

    /// <returns>Null if the cluster should choose.</returns>
    private async Task<IPNetwork?> ParseRangeAsync(string text, CancellationToken token)
    {
        if (text.Trim().Equals(MeshInfo.AutomaticRange, StringComparison.OrdinalIgnoreCase))
        {
            return null;
        }

        IPNetwork? parsed = Ipv4Text.RangeOf(text, MeshAddresses.PrefixLength);
        string? fault = parsed is null
            ? $"it is neither auto nor an IPv4 range of /{MeshAddresses.PrefixLength}"
            : MeshRanges.FaultOf(parsed.Value);
        return fault is null ? parsed : throw Errors.Invalid(
            $"the mesh cannot have the range '{(text.Length <= ShownMax ? text : text[..ShownMax] + "…")}', because {fault}",
            await range.SuggestAsync(parsed ?? MeshAddresses.DefaultRange, token));
    }

    /// <summary>The other nodes check their own hosts during the change.</summary>
    private async Task<IPNetwork> FirstFreeAsync(ImmutableArray<IPNetwork> options, string refused, CancellationToken token)
    {
        CatalogView view = catalog.Current.Current.View;
        string? cause = null;
        foreach (IPNetwork option in options)
        {
            string? inCatalog = MeshRanges.UserOf(option, view);
            string? onHost = await range.FindAsync(option, token);
            if (inCatalog is null && onHost is null)
            {
                return option;
            }

            cause ??= inCatalog is null ? $"on node {self.Name}, {onHost}" : $"{inCatalog} has addresses of the range {option}";
        }

        throw Errors.Precondition($"{refused}, because {cause}", await range.SuggestAsync(options[0], token));
    }

    private static void RequireCalm(MeshSetting setting, MeshObstacle? obstacle, string refused)
    {
        if (obstacle is not null)
        {
            throw Errors.Precondition($"{refused}, because {obstacle.Cause}", obstacle.Next);
        }

        if (setting.IsChanging)
        {
            throw Errors.Precondition($"{refused}, because another change of it is under way", Remedy.ShowVoters);
        }
    }

    /// <summary>Switching the mesh off is no choice of clear text, because the user may not know which networks rely on it.</summary>
    private static void RequireNoNeed(CatalogSnapshot now)
    {
        MeshNeed? need = MeshNeed.All(now).FirstOrDefault();
        if (need is not null)
        {
            throw Errors.Precondition($"the mesh cannot be off: {need}", need.Encrypting(now), need.Allowing);
        }
    }

    /// <summary>Refuses what is known to fail. The nodes test the rest.</summary>
    private static void RequireHostAddresses(CatalogSnapshot now, string refused)
    {
        foreach ((NodeId id, NodeFact node) in now.View.Nodes.OrderBy(n => n.Value.Name, StringComparer.Ordinal))
        {
            if (IPAddress.IsLoopback(node.HostAddress))
            {
                throw Errors.Precondition($"{refused}, because node {node.Name} has no IPv4 address", Remedy.ShowNode(node.Name));
            }

            IPEndPoint? outside = MeshMembers.FactOf<MeshEndsFact>(id, now.View)?.Candidates.FirstOrDefault(IsTranslated);
            if (outside is not null)
            {
                throw Errors.Precondition(
                    $"{refused}, because node {node.Name} is behind NAT: it has {node.HostAddress}, and other nodes see {outside.Address}",
                    Remedy.ShowNode(node.Name));
            }

            bool IsTranslated(IPEndPoint seen) => seen.AddressFamily == node.HostAddress.AddressFamily
                && !seen.Address.Equals(node.HostAddress) && !node.CardAddresses.All.Contains(seen.Address);
        }
    }

    private ImmutableArray<string> Consequences(bool on, CatalogSnapshot now)
    {
        Underlay host = underlay.Current;
        int carried = PathMtu.Limit(host.Mtu, now.View);
        int before = KernelFacts.GuestMtu(carried, host.Advertised.Address, isEncrypted: false, isInMesh: !on);
        int after = KernelFacts.GuestMtu(carried, host.Advertised.Address, isEncrypted: false, isInMesh: on);
        List<string> notes =
        [
            on
                ? $"nodes get new addresses, and reach each other through WireGuard at UDP port {self.WireguardPort}"
                : "nodes use the addresses of their hosts again, and only encrypted networks stay encrypted",
            $"the MTU of vxlan networks changes from {before} to {after}",
        ];
        if (MeshMembers.HasGuests(now.View))
        {
            notes.Add(ShortStop);
            notes.Add(on
                ? "VMs that run keep their larger MTU until they start again: their new TCP connections work, but open ones can hang"
                : "VMs that run keep their smaller MTU until they start again");
        }

        return [.. notes];
    }
}

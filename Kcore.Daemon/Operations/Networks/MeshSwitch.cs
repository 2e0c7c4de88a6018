using System.Collections.Immutable;
using System.Net;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Networks;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Cluster.Addressing;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Dataplane.Mesh.Membership;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;

namespace Kcore.Daemon.Operations.Networks;

/// <summary>Checks and begins a change to or from the mesh, and reports how far it has come.</summary>
internal sealed class MeshSwitch(
    LocalNode self, ICatalog catalog, Published<Underlay> underlay, MeshRoleLoop role, MeshChangeLoop change, RangeCheck range)
{
    private const string Kind = "Mesh";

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
        return setting is { Mode: MeshMode.Off, Failure: null } ? null : new MeshInfo(state, self.WireguardPort)
        {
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
        bool headsForMesh = setting.Mode is MeshMode.Preparing or MeshMode.Entering or MeshMode.On;
        if (!on)
        {
            RequireNoNeed(now);
        }

        if (on == headsForMesh)
        {
            if (setting is { IsChanging: false, Failure: not null })
            {
                // The user accepts the present state, so the failure is no longer of interest.
                await change.BeginAsync(setting.Mode, "a user has confirmed it", token);
            }

            return new ChangeReceipt("unchanged", Kind, value, self.Name);
        }

        string refused = $"the mesh cannot be switched {value}";
        RequireCalm(setting, on ? MeshObstacle.ToSwitchingOn(now, self.WireguardPort) : MeshObstacle.ToChanging(now), refused);
        if (on)
        {
            await RequireFreeRangeAsync(refused, token);
        }
        else
        {
            RequireHostAddresses(now, refused);
        }

        await change.BeginAsync(on ? MeshMode.Preparing : MeshMode.Testing, "a user has asked for it", token);
        return new ChangeReceipt("set", Kind, value, self.Name) { Warnings = Consequences(on, now) };
    }

    /// <summary>The other nodes check their own hosts during the change.</summary>
    private async Task RequireFreeRangeAsync(string refused, CancellationToken token)
    {
        string? user = await range.FindAsync(token);
        if (user is not null)
        {
            throw Errors.Precondition($"{refused}, because on node {self.Name}, {user}", next: null, RangeCheck.Advice);
        }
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
                ? $"nodes get addresses in {MeshAddresses.Range}, and reach each other through WireGuard at UDP port {self.WireguardPort}"
                : "nodes use the addresses of their hosts again, and only encrypted networks stay encrypted",
            $"the MTU of vxlan networks changes from {before} to {after}",
        ];
        if (MeshMembers.HasGuests(now.View))
        {
            notes.Add("no guest restarts, but traffic between hosts stops for a moment");
            notes.Add(on
                ? "VMs that run keep their larger MTU until they start again: their new TCP connections work, but open ones can hang"
                : "VMs that run keep their smaller MTU until they start again");
        }

        return [.. notes];
    }
}

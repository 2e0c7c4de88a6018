using System.Collections.Immutable;
using System.Net;
using Kcore.Contracts;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.View;
using Kcore.Gossip;

namespace Kcore.Daemon.Catalog.Networks;

/// <summary>What is known to keep a cluster from changing to or from the mesh. The nodes test the rest. Pure.</summary>
/// <param name="Cause">A clause that can follow "because".</param>
internal sealed record MeshObstacle(string Cause, Remedy Next)
{
    /// <summary>True if a rolling upgrade removes the obstacle.</summary>
    public bool EndsWithUpgrade { get; private init; }

    /// <summary>A node that is down would miss a change, and return with addresses that the others no longer use.</summary>
    public static MeshObstacle? ToChanging(CatalogSnapshot now)
    {
        Member? absent = now.Members.FirstOrDefault(m => m.Status == MemberStatus.Dead) ?? now.Missing.FirstOrDefault();
        return absent is null ? null : new($"node {absent.Name} is down and would miss the change", Remedy.ShowNode(absent.Name));
    }

    /// <param name="port">The WireGuard port of this node.</param>
    public static MeshObstacle? ToSwitchingOn(CatalogSnapshot now, ushort port) =>
        ToChanging(now) ?? OfRanges(MeshRanges.Options(MeshSetting.Of(now), now), now.View) ?? OfPort(now.View, port);

    /// <summary>
    /// Returns null also while the switch is under way. The cluster does not switch during a rolling upgrade, whose restarts would undo
    /// that. It never repeats a failed change, because each attempt can interrupt the guests.
    /// </summary>
    /// <inheritdoc cref="ToSwitchingOn"/>
    public static MeshObstacle? ToSwitchingByItself(CatalogSnapshot now, ushort port)
    {
        MeshSetting setting = MeshSetting.Of(now);
        if (setting.Mode is MeshMode.Preparing or MeshMode.Entering)
        {
            return null;
        }

        MeshObstacle? obstacle = ToSwitchingOn(now, port);
        NodeFact? older = now.Lacking(Feature.AutomaticMesh).Select(node => node.Value).MinBy(node => node.Name, StringComparer.Ordinal);
        if (older is not null)
        {
            string cause = $"the cluster switches it on by itself only after the upgrade of node {older.Name}, which runs {older.Version}";
            return new(cause, obstacle?.Next ?? Remedy.TurnMeshOn) { EndsWithUpgrade = true };
        }

        return obstacle ?? (setting.Failure is null ? null : new($"the last switch was undone: {setting.Failure}", Remedy.TurnMeshOn));
    }

    /// <summary>For another range of a mesh that is on.</summary>
    public static MeshObstacle? ToMoving(CatalogSnapshot now) => ToChanging(now) ?? OfMigration(now.View);

    /// <summary>Returns null if one of the ranges is free.</summary>
    private static MeshObstacle? OfRanges(ImmutableArray<IPNetwork> ranges, CatalogView view) =>
        ranges.Any(range => MeshRanges.UserOf(range, view) is null)
            ? null
            : new($"{MeshRanges.UserOf(ranges[0], view)} has addresses of the range {ranges[0]}", Remedy.Run("kctl set cluster --help"));

    /// <summary>The connections of the former addresses end with the change.</summary>
    private static MeshObstacle? OfMigration(CatalogView view)
    {
        string? vm = view.Vms.Where(hosted => hosted.Fact.Destination is not null).Select(hosted => hosted.Fact.Name).FirstOrDefault();
        return vm is null ? null : new($"VM '{vm}' is migrating", Remedy.ListTasks);
    }

    private static MeshObstacle? OfPort(CatalogView view, ushort port)
    {
        Network? network =
            view.AllNetworks.FirstOrDefault(n => n.Spec.Ports.Rules.Any(r => r.Protocol == TransportProtocol.Udp && r.Port == port));
        return network is null ? null : new($"port {port}/udp is forwarded by network '{network.Name}'", Remedy.ShowNetwork(network.Name));
    }
}

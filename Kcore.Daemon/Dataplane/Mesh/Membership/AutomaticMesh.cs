using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Networks;
using Kcore.Daemon.Findings;
using Kcore.Gossip;

namespace Kcore.Daemon.Dataplane.Mesh.Membership;

/// <summary>The rule by which a cluster switches the mesh on for a <see cref="MeshNeed"/>. It never switches it off. Pure.</summary>
internal static class AutomaticMesh
{
    /// <summary>Lets the last step of a rolling upgrade end, and a node that has returned settle, before the addresses change.</summary>
    public static readonly TimeSpan Calm = TimeSpan.FromSeconds(30);

    /// <summary>True if nothing is known to make a switch fail now.</summary>
    /// <param name="port">The WireGuard port of this node.</param>
    public static bool IsPossible(CatalogSnapshot now, ushort port) =>
        MeshSetting.Of(now).Mode == MeshMode.Off
        && MeshObstacle.ToSwitchingByItself(now, port) is null
        && now.Members.All(member => member.Status is MemberStatus.Alive or MemberStatus.Left);

    /// <summary>
    /// Returns the need for which a possible switch begins now, or null. A node that waits for a network ends the delay.
    /// </summary>
    /// <param name="possibleFor">How long the switch has been needed and possible.</param>
    public static MeshNeed? Due(CatalogSnapshot now, TimeSpan possibleFor) =>
        MeshNeed.Unmet(now).FirstOrDefault(need => possibleFor >= Calm || need.IsAwaited(now));

    /// <summary>Returns null if the mesh is on, or if no network needs it.</summary>
    /// <inheritdoc cref="IsPossible"/>
    public static Finding? FindingOf(CatalogSnapshot now, ushort port)
    {
        MeshNeed? need = MeshNeed.Unmet(now).FirstOrDefault();
        if (need is null)
        {
            return null;
        }

        MeshObstacle? obstacle = MeshObstacle.ToSwitchingByItself(now, port);
        if (obstacle is null)
        {
            Finding note = FindingKinds.MeshNeeded.For($"{need}; the cluster is switching it on");
            return note with { Severity = Severity.Warning, Nature = FindingNature.Note, IsClusterWide = true };
        }

        Finding finding = FindingKinds.MeshNeeded.For($"{need}, but {obstacle.Cause}", obstacle.Next).WithHint(need.Allowing);
        return finding with { Severity = obstacle.EndsWithUpgrade ? Severity.Warning : Severity.Failure, IsClusterWide = true };
    }
}

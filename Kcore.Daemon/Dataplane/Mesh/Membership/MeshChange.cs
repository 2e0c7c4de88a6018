using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Networks;
using Kcore.Gossip;

namespace Kcore.Daemon.Dataplane.Mesh.Membership;

/// <summary>
/// The rule that takes a cluster into the mesh and out of it. All nodes first test the new addresses, and only then use them. Pure.
/// </summary>
internal static class MeshChange
{
    public static readonly TimeSpan StepTimeout = TimeSpan.FromSeconds(45);

    /// <summary>Returns the next value of the setting, or null if this node has nothing to write.</summary>
    /// <param name="waited">How long this node has known the present value.</param>
    public static MeshSetting? Next(MeshSetting setting, CatalogSnapshot now, TimeSpan waited)
    {
        // After a partition, each part has its own first node, and each one undoes the change.
        Member[] members = [.. now.Members.Where(m => m.Status != MemberStatus.Left).OrderBy(m => m.Id)];
        if (!setting.IsChanging || members.FirstOrDefault(m => m.IsActive)?.Id != now.Gossip.Members.Self)
        {
            return null;
        }

        string? obstacle = members.Select(member => ObstacleOf(member, setting, now)).FirstOrDefault(text => text is not null);
        if (obstacle is null)
        {
            // A success counts two, so that it wins against a node that has missed it and undoes the same step later.
            return new MeshSetting(After(setting.Mode), setting.Step + 2, setting.Failure);
        }

        Member? lost = now.Gossip.Members.Members.FirstOrDefault(m => m.Status == MemberStatus.Dead);
        if (setting.Mode == MeshMode.Undoing || (lost is null && waited < StepTimeout))
        {
            return null;
        }

        return new MeshSetting(Undone(setting.Mode), setting.Step + 1, lost is null ? obstacle : $"node {lost.Name} was lost");
    }

    private static string? ObstacleOf(Member member, MeshSetting setting, CatalogSnapshot now)
    {
        NodeFact? node = now.View.Nodes.GetValueOrDefault(member.Id);
        if (member.Status != MemberStatus.Alive || node is null)
        {
            return $"node {member.Name} does not answer";
        }

        if (setting.Mode is MeshMode.Preparing or MeshMode.Testing)
        {
            MeshTestFact? test = MeshMembers.FactOf<MeshTestFact>(member.Id, now.View);
            return test?.Step == setting.Step ? test.Obstacle : $"node {member.Name} has not tested the new addresses";
        }

        bool hasChanged = node.IsInMesh == setting.IsAdvertised && member.Endpoint.Address.Equals(node.Vtep);
        return hasChanged ? null : $"node {member.Name} has not changed its address";
    }

    private static MeshMode After(MeshMode mode) => mode switch
    {
        MeshMode.Preparing => MeshMode.Entering,
        MeshMode.Entering => MeshMode.On,
        MeshMode.Testing => MeshMode.Leaving,
        _ => MeshMode.Off,
    };

    private static MeshMode Undone(MeshMode mode) => mode switch
    {
        MeshMode.Preparing => MeshMode.Off,
        MeshMode.Entering => MeshMode.Undoing,
        _ => MeshMode.On,
    };
}

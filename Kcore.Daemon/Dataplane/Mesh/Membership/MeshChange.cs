using System.Net;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Networks;
using Kcore.Gossip;

namespace Kcore.Daemon.Dataplane.Mesh.Membership;

/// <summary>
/// The rule that takes a cluster into the mesh, to another range, and out of the mesh. All nodes first test the new addresses, and only
/// then use them. Pure.
/// </summary>
internal static class MeshChange
{
    public static readonly TimeSpan StepTimeout = TimeSpan.FromSeconds(45);

    /// <summary>Returns the next value of the setting, or null if this node has nothing to write.</summary>
    /// <param name="waited">The time since the last <see cref="MeshProgress"/>.</param>
    public static MeshSetting? Next(MeshSetting setting, CatalogSnapshot now, TimeSpan waited)
    {
        // After a partition, each part has its own first node, and each one undoes the change.
        Member[] members = MembersOf(now);
        if (!setting.IsChanging || members.FirstOrDefault(m => m.IsActive)?.Id != now.Gossip.Members.Self)
        {
            return null;
        }

        MeshTestFact? conflict = members.Select(member => TestOf(member, setting, now)).FirstOrDefault(test => test?.IsRangeInUse == true);
        if (conflict is not null)
        {
            return WithNextRange(setting, now) ?? Undone(setting, conflict.Obstacle);
        }

        string? obstacle = members.Select(member => ObstacleOf(member, setting, now)).FirstOrDefault(text => text is not null);
        if (obstacle is null || (setting.Mode == MeshMode.ChangingRange && waited >= StepTimeout))
        {
            // A success counts two, so that it wins against a node that has missed it and undoes the same step later.
            return After(setting) with { Step = setting.Step + 2 };
        }

        Member? lost = now.Gossip.Members.Members.FirstOrDefault(m => m.Status == MemberStatus.Dead);
        if (setting.Mode is MeshMode.Undoing or MeshMode.ChangingRange || (lost is null && waited < StepTimeout))
        {
            return null;
        }

        return Undone(setting, lost is null ? obstacle : $"node {lost.Name} was lost");
    }

    /// <summary>Returns the number of nodes that the present step waits for.</summary>
    public static int Unready(MeshSetting setting, CatalogSnapshot now) =>
        MembersOf(now).Count(member => ObstacleOf(member, setting, now) is not null);

    private static Member[] MembersOf(CatalogSnapshot now) => [.. now.Members.Where(m => m.Status != MemberStatus.Left).OrderBy(m => m.Id)];

    private static MeshSetting? WithNextRange(MeshSetting setting, CatalogSnapshot now)
    {
        IEnumerable<IPNetwork> later = MeshRanges.Options(setting, now).SkipWhile(range => range != setting.TestedRange).Skip(1);
        IPNetwork[] free = [.. later.Where(range => MeshRanges.UserOf(range, now.View) is null)];
        return free is [] ? null : setting with { Range = free[0], Step = setting.Step + 1 };
    }

    private static MeshTestFact? TestOf(Member member, MeshSetting setting, CatalogSnapshot now)
    {
        MeshTestFact? test = MeshMembers.FactOf<MeshTestFact>(member.Id, now.View);
        return test?.Step == setting.Step ? test : null;
    }

    private static string? ObstacleOf(Member member, MeshSetting setting, CatalogSnapshot now)
    {
        NodeFact? node = now.View.Nodes.GetValueOrDefault(member.Id);
        if (member.Status != MemberStatus.Alive || node is null)
        {
            return $"node {member.Name} does not answer";
        }

        if (setting.NeedsTests)
        {
            MeshTestFact? test = TestOf(member, setting, now);
            return test is null ? $"node {member.Name} has not tested the new addresses" : test.Obstacle;
        }

        bool hasChanged = setting.IsAdvertised ? node.IsInMesh && setting.Range.Contains(node.Vtep) : !node.IsInMesh;
        return hasChanged && member.Endpoint.Address.Equals(node.Vtep) ? null : $"node {member.Name} has not changed its address";
    }

    private static MeshSetting After(MeshSetting setting) => setting.Mode switch
    {
        MeshMode.Preparing => setting with { Mode = MeshMode.Entering },
        MeshMode.Entering or MeshMode.ChangingRange => setting with { Mode = MeshMode.On, OtherRange = null },
        MeshMode.Testing => setting with { Mode = MeshMode.Leaving },
        MeshMode.TestingRange => setting with
        {
            Mode = MeshMode.ChangingRange,
            Range = setting.OtherRange ?? setting.Range,
            OtherRange = setting.Range,
            IsRangeFixed = true,
        },
        _ => setting.WhenOff(),
    };

    private static MeshSetting Undone(MeshSetting setting, string? failure)
    {
        MeshSetting undone = setting.Mode switch
        {
            MeshMode.Preparing => setting.WhenOff(),
            MeshMode.Entering => setting with { Mode = MeshMode.Undoing },
            _ => setting with { Mode = MeshMode.On, OtherRange = null },
        };
        return undone with { Step = setting.Step + 1, Failure = failure };
    }
}

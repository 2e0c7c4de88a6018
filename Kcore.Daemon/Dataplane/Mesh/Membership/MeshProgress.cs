namespace Kcore.Daemon.Dataplane.Mesh.Membership;

/// <summary>The last progress of a change of the mesh. The timeout of a step counts from it, so large clusters get more time.</summary>
/// <param name="Unready">The lowest number of unready nodes in this step. A node that changes back and forth makes no progress.</param>
internal readonly record struct MeshProgress(ulong Step, int Unready, TimeSpan At)
{
    public MeshProgress After(ulong step, int unready, TimeSpan now) =>
        step != Step || unready < Unready ? new MeshProgress(step, unready, now) : this;
}

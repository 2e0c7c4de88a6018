using Kcore.Client;
using Kcore.Contracts;
using Kcore.Ctl.Commands.Vms;

namespace Kcore.Ctl.Commands.Clusters;

/// <summary>Changes the mesh or its range. It says what will change, and waits until the nodes have made or undone it.</summary>
internal static class SetMesh
{
    /// <summary>Longer than the two steps of a change together.</summary>
    private static readonly TimeSpan Timeout = TimeSpan.FromMinutes(2);

    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(250);

    /// <exception cref="CommandFailure">The change was undone, or has not ended.</exception>
    public static Reply<ChangeReceipt> Switch(Session session, string value)
    {
        Reply<ChangeReceipt> receipt = session.Client.SetCluster(new ClusterSettingsRequest { Mesh = value });
        MeshInfo? mesh = AwaitEnd(session, receipt.Value);
        string state = mesh?.State ?? MeshInfo.Off;
        return state == receipt.Value.Name ? receipt : throw Undone($"the mesh is still {state}", mesh);
    }

    /// <inheritdoc cref="Switch"/>
    public static Reply<ChangeReceipt> SetRange(Session session, string value)
    {
        Reply<ChangeReceipt> receipt = session.Client.SetCluster(new ClusterSettingsRequest { MeshRange = value });
        MeshInfo? mesh = AwaitEnd(session, receipt.Value);
        bool isDone = receipt.Value.Name == MeshInfo.AutomaticRange || receipt.Value.Name == mesh?.Range;
        return isDone ? receipt : throw Undone($"the range of the mesh is still {mesh?.Range ?? MeshInfo.AutomaticRange}", mesh);
    }

    private static CommandFailure Undone(string state, MeshInfo? mesh) =>
        new(new Problem(ErrorCode.FailedPrecondition, $"{state}: {mesh?.Problem ?? "another user has changed it"}", [], Remedy.RunChecks));

    private static MeshInfo? AwaitEnd(Session session, ChangeReceipt receipt)
    {
        Surroundings around = session.Surroundings;
        VmReceipts.Warn(session, receipt.Warnings ?? []);
        long start = around.Time.GetTimestamp();
        MeshInfo? mesh = session.Client.GetStatus().Value.Mesh;
        while (mesh?.State == MeshInfo.Changing)
        {
            bool isInterrupted = around.Interrupted.IsCancellationRequested;
            if (isInterrupted || around.Time.GetElapsedTime(start) >= Timeout)
            {
                throw new CommandFailure(
                    new Problem(ErrorCode.Unavailable, "the change of the mesh goes on", ["the nodes finish or undo it by themselves"],
                        Remedy.ShowVoters),
                    isInterrupted ? ExitCode.Interrupted : ExitCode.TimedOut);
            }

            around.Pause(Interval);
            mesh = session.Client.GetStatus().Value.Mesh;
        }

        return mesh;
    }
}

using Kcore.Client;
using Kcore.Contracts;
using Kcore.Ctl.Commands.Vms;

namespace Kcore.Ctl.Commands.Clusters;

/// <summary><c>kctl set cluster --mesh</c>: says what will change, and waits until the nodes have made the change or undone it.</summary>
internal static class SetMesh
{
    /// <summary>Longer than the two steps of a change together.</summary>
    private static readonly TimeSpan Timeout = TimeSpan.FromMinutes(2);

    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(250);

    /// <exception cref="CommandFailure">The change was undone, or has not ended.</exception>
    public static Reply<ChangeReceipt> Run(Session session, string value)
    {
        Surroundings around = session.Surroundings;
        Reply<ChangeReceipt> receipt = session.Client.SetCluster(new ClusterSettingsRequest { Mesh = value });
        VmReceipts.Warn(session, receipt.Value.Warnings ?? []);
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

        string state = mesh?.State ?? MeshInfo.Off;
        if (state != receipt.Value.Name)
        {
            string cause = mesh?.Problem ?? "another user has changed it";
            throw new CommandFailure(
                new Problem(ErrorCode.FailedPrecondition, $"the mesh is still {state}: {cause}", [], Remedy.RunChecks));
        }

        return receipt;
    }
}

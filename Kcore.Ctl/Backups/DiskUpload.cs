using System.Globalization;
using Kcore.Contracts;
using Kcore.Ctl.Client;
using Kcore.Ctl.Commands;

namespace Kcore.Ctl.Backups;

/// <summary>Sends the disks of a VM that does not exist yet to its node. The request then creates the VM with them.</summary>
internal sealed class DiskUpload(Session session, CreateVmRequest request)
{
    private readonly string _id = Guid.NewGuid().ToString("n");

    /// <summary>Passes an empty disk of the node to <paramref name="write"/>. The boot disk comes first, and may stay open beside the others.</summary>
    /// <param name="size">The bytes of the content. The request may ask for more.</param>
    public void Write(string name, long size, Action<NbdClient> write)
    {
        VmDiskRequest? further = RemoteDisk.Further(request).FirstOrDefault(d => d.Name == name);
        long bytes = Math.Max(size, (further is null ? request.StorageSizeBytes : further.SizeBytes) ?? 0);
        RemoteDisk.Use(
            session, PathOf("", ("bytes", bytes.ToString(CultureInfo.InvariantCulture)), ("disk", further?.Name), ("storage", further?.StorageName)), write);
    }

    /// <param name="uefiVariables">The content of <see cref="Routes.UefiVariables"/>.</param>
    /// <param name="tpm">The content of <see cref="Routes.Tpm"/>.</param>
    /// <param name="origin">Parameters of the route that say where the disks come from.</param>
    public void Complete(byte[] uefiVariables, byte[] tpm, params (string Name, string? Value)[] origin)
    {
        if (tpm.Length > 0)
        {
            session.Client.Post(PathOf(Routes.Tpm), tpm);
        }

        session.Client.Post(PathOf("", [("image", (request.Disks ?? []).FirstOrDefault()?.Image), .. origin]), uefiVariables);
    }

    /// <summary>Runs the steps that send the disks and create the VM.</summary>
    /// <param name="next">The command that helps if a disk cannot be copied.</param>
    /// <exception cref="CommandFailure">The VM was not created. Nothing of it is left.</exception>
    public byte[] OrUndo(string next, Func<byte[]> create)
    {
        try
        {
            return create();
        }
        catch (Exception e)
            when (e is CommandFailure { ExitCode: not ExitCode.Interrupted } or IOException or InvalidDataException or OperationCanceledException)
        {
            // A disk that already belongs to a VM is not deleted. After an interruption of the last request, the daemon still creates the VM with the disks.
            session.Client.ForCleanUp().Delete(PathOf(""));
            if (e is OperationCanceledException)
            {
                throw;
            }

            throw e as CommandFailure
                ?? new CommandFailure(new Problem(
                    ErrorCode.Unavailable,
                    $"VM '{request.Name}' was not created: {e.Message}",
                    ["the disk that was copied is not affected, and the command can be repeated"],
                    next));
        }
    }

    private string PathOf(string below, params (string Name, string? Value)[] query) => query.Aggregate(
        Paths.With(Paths.With($"{Routes.Disks}/{Uri.EscapeDataString(request.Name)}{below}", "id", _id), "targetNode", request.TargetNode),
        (path, parameter) => Paths.With(path, parameter.Name, parameter.Value));
}

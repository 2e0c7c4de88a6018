using Kcore.Client;
using Kcore.Contracts;
using Kcore.Transfers.Formats;

namespace Kcore.Transfers.Disks;

/// <summary>Sends the disks of a VM that does not exist yet to its node. The request then creates the VM with them.</summary>
internal sealed class DiskUpload(TransferContext context, CreateVmRequest request)
{
    private readonly Upload _upload = new(request.Name, Guid.NewGuid().ToString("n"), request.TargetNode);

    /// <summary>Passes an empty disk of the node to <paramref name="write"/>. The boot disk comes first, and may stay open beside the others.</summary>
    /// <param name="size">The bytes of the content. The request may ask for more.</param>
    public void Write(string name, long size, Action<NbdClient> write)
    {
        VmDiskRequest? further = RemoteDisk.Further(request).FirstOrDefault(d => d.Name == name);
        long bytes = Math.Max(size, (further is null ? request.StorageSizeBytes : further.SizeBytes) ?? 0);
        string? storage = further is null ? request.StorageName : further.StorageName;
        RemoteDisk.ForDisks(context).UploadDisk(_upload, bytes, further?.Name, storage, stream => RemoteDisk.Use(context, stream, write));
    }

    /// <summary>Lets the node copy all disks from one of its own VMs, so that they can share their blocks.</summary>
    /// <param name="source">A VM, or one of its snapshots as VM/SNAPSHOT.</param>
    public void CloneFrom(string source)
    {
        var disks = new CloneDisksRequest(source, RemoteDisk.Further(request), request.StorageSizeBytes, request.StorageName);
        RemoteDisk.WhenReadable(context, source, () => true, () => context.Client.CloneDisks(_upload, disks, Report));

        void Report(VmProgress step) => context.Report.Relay(
            $"VM '{request.Name}'", step with { Progress = step.Progress is { } p ? p with { What = $"disk of {request.Name}" } : null });
    }

    /// <param name="uefiVariables">The content of <see cref="Routes.UefiVariables"/>.</param>
    /// <param name="tpm">The content of <see cref="Routes.Tpm"/>.</param>
    public void Complete(byte[] uefiVariables, byte[] tpm, UploadOrigin origin)
    {
        if (tpm.Length > 0)
        {
            context.Client.UploadTpm(_upload, tpm);
        }

        context.Client.CompleteUpload(_upload, origin with { Image = (request.Disks ?? []).FirstOrDefault()?.Image }, uefiVariables);
    }

    /// <summary>Creates the VM with the disks that were sent.</summary>
    /// <param name="wanted">The request, possibly with other addresses.</param>
    public Reply<VmReceipt> Create(CreateVmRequest wanted)
    {
        try
        {
            return context.Client.CreateVm(wanted, onProgress: step => context.Report.Relay($"VM '{wanted.Name}'", step));
        }
        catch (OperationCanceledException)
        {
            throw ProblemException.Interrupted($"VM '{wanted.Name}' is created all the same", next: Remedy.ShowState(wanted.Name));
        }
    }

    /// <summary>Runs the steps that send the disks and create the VM.</summary>
    /// <param name="next">The command that helps if a disk cannot be copied.</param>
    /// <exception cref="ProblemException">The VM was not created. Nothing of it is left.</exception>
    public Reply<VmReceipt> OrUndo(Remedy next, Func<Reply<VmReceipt>> create)
    {
        try
        {
            return create();
        }
        catch (Exception e)
            when (e is ProblemException { Kind: not FailureKind.Interrupted } or IOException or InvalidDataException or OperationCanceledException)
        {
            // A disk that already belongs to a VM is not deleted. After an interruption of the last request, the daemon still creates the VM with the disks.
            context.Client.ForCleanUp().CancelUpload(_upload);
            if (e is OperationCanceledException)
            {
                throw;
            }

            throw e as ProblemException
                ?? new ProblemException(new Problem(
                    ErrorCode.Unavailable,
                    $"VM '{request.Name}' was not created: {e.Message}",
                    ["the disk that was copied is not affected, and the command can be repeated"],
                    next));
        }
    }
}

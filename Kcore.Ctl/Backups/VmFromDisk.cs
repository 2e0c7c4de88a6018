using Kcore.Contracts;
using Kcore.Ctl.Client;
using Kcore.Ctl.Commands;
using Kcore.Ctl.Output;

namespace Kcore.Ctl.Backups;

/// <summary>Creates a VM with the content of existing disks: a backup, or the disks of another VM.</summary>
/// <param name="Open">Calls its argument with the name and the content of each disk. The VM boots from the first one.</param>
/// <param name="UefiVariables">The content of <see cref="Routes.UefiVariables"/>.</param>
/// <param name="Instance">The id by which cloud-init in the guest recognises its VM. Null for a copy, which is configured as a new VM.</param>
/// <param name="Uuid">The UUID of the VM. Null for a copy, which gets a new one.</param>
internal sealed record VmFromDisk(Action<Action<string, IDiskContent>> Open, byte[] UefiVariables, string? Instance = null, string? Uuid = null)
{
    /// <summary>The content of <see cref="Routes.Tpm"/>.</summary>
    public byte[] Tpm { get; init; } = [];

    /// <summary>The backup that has the disks, for the event of the new VM.</summary>
    public string? Backup { get; init; }

    /// <summary>The VM or snapshot that has the disks, for the event of the new VM.</summary>
    public string? CopyOf { get; init; }

    /// <summary>Null is no limit.</summary>
    public SendingPace? Pace { get; init; }

    /// <summary>Receives what the VM does not get as requested. Null writes it to standard error.</summary>
    public Action<string>? Warn { get; init; }

    /// <summary>The command that helps if a disk cannot be copied.</summary>
    public string Next { get; init; } = "kctl get vms";

    /// <summary>Asks the node whether it would create the VM.</summary>
    /// <param name="bytes">The data on each disk. Null if it is not known yet.</param>
    /// <returns>A <see cref="VmProgress"/> with the receipt, in the JSON of the daemon.</returns>
    /// <exception cref="CommandFailure">The node refuses.</exception>
    public static byte[] Check(Session session, CreateVmRequest request, IEnumerable<long>? bytes = null) => session.Client.Post(
        Paths.With(Paths.With(Paths.With(Routes.Vms, "dryRun", "true"), "plannedDisk", "true"), "plannedBytes", bytes is null ? null : string.Join(',', bytes)),
        request,
        Replies.Json.CreateVmRequest);

    /// <returns>The receipt of the new VM in the JSON of the daemon.</returns>
    /// <exception cref="CommandFailure">The VM was not created. Nothing of it is left.</exception>
    public byte[] Create(Session session, CreateVmRequest request)
    {
        // The name may be taken. Copying the disks can take hours, so ask first.
        request = Placed(session, request);
        var upload = new DiskUpload(session, request);
        return upload.OrUndo(Next, () =>
        {
            List<long> data = [];
            Open((_, source) => data.Add(source.DataBytes()));
            Check(session, request, data);
            Open((name, source) => upload.Write(name, source.Size, disk =>
                source.CopyTo(session, name == NbdClient.BootDisk ? $"disk of {request.Name}" : $"disk {name} of {request.Name}", disk, Pace)));
            upload.Complete(UefiVariables, Tpm, ("backup", Backup), ("copyOf", CopyOf), ("instance", Instance), ("uuid", Uuid));
            try
            {
                return CreateVm.Send(session, Routes.Vms, request);
            }
            catch (CommandFailure failure) when (failure.Problem.Code == ErrorCode.AlreadyExists && request.Nics is { } nics && nics.Any(n => n.Ip is not null))
            {
                Report(session, $"VM '{request.Name}' gets a new address: {failure.Problem.Message}");
                return CreateVm.Send(session, Routes.Vms, request with { Nics = [.. nics.Select(n => n with { Ip = null })] });
            }
        });
    }

    /// <summary>Asks the node whether it would create the VM. If it lacks a storage of the original, the data disks are placed in its usual directory.</summary>
    /// <exception cref="CommandFailure">The node refuses.</exception>
    private CreateVmRequest Placed(Session session, CreateVmRequest request)
    {
        try
        {
            Check(session, request);
            return request;
        }
        catch (CommandFailure failure) when (failure.Problem.Code == ErrorCode.NotFound && RemoteDisk.Further(request).Any(d => d.StorageName is not null))
        {
            CreateVmRequest usual = request with { Disks = [.. request.Disks!.Value.Select(d => d with { StorageName = null })] };
            Check(session, usual);
            Report(session, $"the data disks of VM '{request.Name}' are placed in the usual directory: {failure.Problem.Message}");
            return usual;
        }
    }

    private void Report(Session session, string warning) =>
        (Warn ?? (text => session.Surroundings.Error.WriteLine(Printable.Of($"Warning: {text}"))))(warning);
}

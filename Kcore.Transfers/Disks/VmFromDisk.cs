using System.Collections.Immutable;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Transfers.Formats;

namespace Kcore.Transfers.Disks;

/// <summary>Creates a VM with the content of existing disks: a backup, or the disks of another VM.</summary>
/// <param name="Open">Calls its argument with the name and the content of each disk. The VM boots from the first one.</param>
/// <param name="UefiVariables">The content of <see cref="Routes.UefiVariables"/>.</param>
internal sealed record VmFromDisk(Action<Action<string, IDiskContent>> Open, byte[] UefiVariables, UploadOrigin Origin)
{
    /// <summary>The content of <see cref="Routes.Tpm"/>.</summary>
    public byte[] Tpm { get; init; } = [];

    /// <summary>A VM or a snapshot on the node of the new VM, which then copies the disks itself.</summary>
    public string? LocalSource { get; init; }

    /// <summary>Bytes per second. Null is no limit.</summary>
    public long? Limit { get; init; }

    /// <summary>The command that helps if a disk cannot be copied.</summary>
    public Remedy Next { get; init; } = Remedy.ListVms;

    /// <summary>Removes a VM that has the name and the addresses now. It is called when the disks have arrived.</summary>
    public Action? MakeWay { get; init; }

    /// <summary>The user has named the addresses. Otherwise they are stored ones, and the VM gets others if they are taken.</summary>
    public bool NeedsAddresses { get; init; }

    /// <summary>The user has named the storage of the VM. Otherwise the usual directory replaces a missing one.</summary>
    public bool NeedsStorage { get; init; }

    /// <summary>Asks the node whether it would create the VM.</summary>
    /// <param name="bytes">The data on each disk. Null if it is not known yet.</param>
    /// <exception cref="ProblemException">The node refuses.</exception>
    public static Reply<VmReceipt> Check(TransferContext context, CreateVmRequest request, IEnumerable<long>? bytes = null) =>
        context.Client.CreateVm(request, new DryRun { PlannedDisk = true, PlannedBytes = bytes?.ToImmutableArray() });

    /// <summary>Lets the daemon choose the node for a VM that is kept apart, before its disks are sent.</summary>
    /// <returns>Null for all other VMs, and if no node takes the VM yet. It is then created as usual.</returns>
    public static string? NodeApart(TransferContext context, CreateVmRequest request)
    {
        try
        {
            return string.IsNullOrWhiteSpace(request.Apart) ? null
                : Check(context, StandIn(request) with { AnyNode = true, TargetNode = null, Isos = null }).Value.Vm.Node;
        }
        catch (ProblemException)
        {
            return null;
        }
    }

    /// <summary>Returns a request that can be checked while another VM has its name and its addresses.</summary>
    public static CreateVmRequest StandIn(CreateVmRequest request) => request with
    {
        Name = $"{request.Name[..Math.Min(request.Name.Length, 48)]}-{Guid.NewGuid().ToString("n")[..8]}",
        Nics = request.Nics?.Select(nic => nic with { Ip = null, MacAddress = null }).ToImmutableArray(),
    };

    /// <summary>Returns a file of a VM or of a snapshot. Empty if there is none.</summary>
    public static byte[] Optional(Func<byte[]> get)
    {
        try
        {
            return get();
        }
        catch (ProblemException failure) when (failure.Problem.Code == ErrorCode.NotFound)
        {
            return [];
        }
    }

    /// <exception cref="ProblemException">The VM was not created. Nothing of it is left.</exception>
    public Reply<VmReceipt> Create(TransferContext context, CreateVmRequest request)
    {
        // The name may be taken. Copying the disks can take hours, so ask first.
        request = Placed(context, request);
        var upload = new DiskUpload(context, request);
        return upload.OrUndo(Next, () =>
        {
            if (LocalSource is null)
            {
                Send(context, request, upload);
            }
            else
            {
                upload.CloneFrom(LocalSource);
            }

            upload.Complete(UefiVariables, Tpm, Origin);
            MakeWay?.Invoke();
            try
            {
                return upload.Create(request);
            }
            catch (ProblemException failure) when (failure.Problem.Code == ErrorCode.AlreadyExists && MayDropAddresses(request))
            {
                context.Report.Warn($"VM '{request.Name}' gets a new address: {failure.Problem.Message}");
                return upload.Create(request with { Nics = [.. request.Nics!.Value.Select(n => n with { Ip = null })] });
            }
        });
    }

    private void Send(TransferContext context, CreateVmRequest request, DiskUpload upload)
    {
        // A backup may leave disks of the request out.
        Dictionary<string, long> data = new(StringComparer.Ordinal);
        Open((name, source) => data[name] = source.DataBytes());
        IEnumerable<string> all = RemoteDisk.Further(request).Select(d => d.Name!).Prepend(NbdClient.BootDisk);
        Check(context, Checkable(request), all.Select(name => data.GetValueOrDefault(name)));
        SendingPace? pace = context.PaceOf(Limit);
        string Title(string name) => name == NbdClient.BootDisk ? $"disk of {request.Name}" : $"disk {name} of {request.Name}";
        Open((name, source) => upload.Write(name, source.Size, disk => source.CopyTo(context, Title(name), disk, pace)));
    }

    private bool MayDropAddresses(CreateVmRequest request) => !NeedsAddresses && (request.Nics ?? []).Any(nic => nic.Ip is not null);

    private CreateVmRequest Checkable(CreateVmRequest request) => MakeWay is null ? request : StandIn(request);

    /// <summary>Asks the node whether it would create the VM. The disks whose storage it lacks get another one.</summary>
    /// <exception cref="ProblemException">The node refuses.</exception>
    private CreateVmRequest Placed(TransferContext context, CreateVmRequest request)
    {
        try
        {
            Check(context, Checkable(request));
            return request;
        }
        catch (ProblemException failure) when (failure.Problem.Code == ErrorCode.NotFound && request.NamedStorages().Any())
        {
            // This refuses what else is missing, so that each of the next refusals is about one storage.
            CreateVmRequest plain = Checkable(request).WithoutStorages();
            Check(context, plain with { StorageName = NeedsStorage ? request.StorageName : null });
            string[] missing = [.. request.NamedStorages().Where(storage => Lacks(context, plain with { StorageName = storage }))];
            string substitute = NeedsStorage ? request.StorageName! : StorageUsage.Default;
            CreateVmRequest placed = request.Replacing(missing, substitute);
            Check(context, Checkable(placed));
            foreach ((string disk, string? storage) in request.StoragesOfDisks().Where(d => missing.Contains(d.Storage)))
            {
                context.Report.Warn(
                    $"disk '{disk}' of VM '{request.Name}' is in storage '{substitute}', because its node has no storage '{storage}'");
            }

            return placed;
        }
    }

    private static bool Lacks(TransferContext context, CreateVmRequest request)
    {
        try
        {
            Check(context, request);
            return false;
        }
        catch (ProblemException failure) when (failure.Problem.Code == ErrorCode.NotFound)
        {
            return true;
        }
    }
}

using System.Collections.Immutable;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using Kcore.Contracts;
using Kcore.Ctl.Backups;
using Kcore.Ctl.Client;
using Kcore.Ctl.Commands;

namespace Kcore.Ctl.Restores;

/// <summary>Restores VMs as the options of <c>kctl restore vm</c> say.</summary>
internal sealed class VmRestore(Session session, BackupPlace place)
{
    /// <summary>A guest has 90 s to shut down.</summary>
    private static readonly TimeSpan StopTime = TimeSpan.FromMinutes(3);

    /// <summary>The name of a copy. Null restores the VM itself.</summary>
    public string? Copy { get; init; }

    /// <summary>Whether all VMs of the directory are restored. Those that exist are then no error.</summary>
    public bool IsAll { get; init; }

    public bool IsStopped { get; init; }

    public string? TargetNode { get; init; }

    /// <summary>The networks of the NICs, in their order. Empty keeps those of the backup.</summary>
    public ImmutableArray<string> Networks { get; init; } = [];

    public SendingPace? Pace { get; init; }

    /// <summary>Whether a VM that exists gets the disks of the backup.</summary>
    public bool Replaces { get; init; }

    /// <inheritdoc cref="RollbackRequest.Force"/>
    public bool Forces { get; init; }

    /// <returns>The receipt in the JSON of the daemon.</returns>
    public byte[] Run(string vm)
    {
        using IDisposable? held = place.Hold(session, vm, Copy);
        string backup = place.Of(vm, Copy)[^1];
        ImmutableArray<VmSummary> vms = Replies.ReadList(session.Client.Get(Routes.Vms), Replies.Json.ImmutableArrayVmSummary);
        VmSummary? Find(string name) => vms.Where(v => v.Name.Equals(name, StringComparison.OrdinalIgnoreCase)).MaxBy(v => v.Name == name);
        if (IsAll && !Replaces && Find(Copy ?? vm) is { } same)
        {
            return JsonSerializer.SerializeToUtf8Bytes(new VmReceipt("unchanged", same, [], []), Replies.Json.VmReceipt);
        }

        var stored = StoredVm.Open(backup, vm, Options);
        var notes = new RestoreNotes(session);
        return notes.AddTo(Replaces && Find(Copy ?? stored.Request.Name) is { } present ? Replace(stored, present, notes) : Create(stored, notes));
    }

    /// <summary>Returns the NICs of a restored VM. A NIC on another network needs another address, and a copy has addresses of its own.</summary>
    internal static ImmutableArray<VmNicRequest> NicsOf(ImmutableArray<VmNicRequest> was, ImmutableArray<string> networks, bool isCopy) =>
    [
        .. from nic in networks.IsEmpty ? was : networks.Select((network, i) => Moved(was.ElementAtOrDefault(i) ?? new VmNicRequest(), network))
           select isCopy ? nic with { Ip = null, MacAddress = null } : nic,
    ];

    private static VmNicRequest Moved(VmNicRequest nic, string network) => nic.Network == network ? nic : nic with { Network = network, Ip = null };

    private string Options => string.Join(' ', (string[])
    [
        "",
        .. Copy is null ? [] : (string[])["--as", Copy],
        .. TargetNode is null ? [] : (string[])["--target-node", TargetNode],
        .. Networks.SelectMany(network => (string[])["--network", network]),
        .. IsStopped ? ["--stopped"] : Array.Empty<string>(),
        .. Replaces ? ["--replace"] : Array.Empty<string>(),
    ]);

    private byte[] Create(StoredVm stored, RestoreNotes notes)
    {
        CreateVmRequest was = stored.Request;
        bool isCopy = Copy is not null;

        // Leave the CD drives empty. The operating system is installed already, and its ISO files may no longer exist.
        CreateVmRequest request = was with { Name = Copy ?? was.Name, TargetNode = TargetNode, Isos = null, Nics = NicsOf(was.Nics ?? [], Networks, isCopy) };
        RefuseExisting(stored, request);
        StatusReport status = Replies.Read(session.Client.Get(Routes.Status), Replies.Json.StatusReport);
        ImmutableArray<string> nodes = ObjectNames.Existing(session.Client, "node");
        string node = TargetNode is null ? status.Node : Replies.Read(session.Client.Get(Paths.Node(TargetNode)), Replies.Json.NodeDetail).Summary.Name;
        bool isElsewhere = stored.Member(BackupFolder.Cluster) != status.ClusterId;
        new NetworkReturn(session, notes, node, nodes).Create(stored, request, isElsewhere);

        var groups = new GroupReturn(session, notes);
        bool mayRun = isCopy ? groups.Compare(stored, request.Name) : groups.Create(stored, wantsAll: IsAll && isElsewhere);
        bool wouldRun = !IsStopped && request.DesiredState != "stopped";
        request = wouldRun && mayRun ? request : request with { DesiredState = "stopped" };
        (request, Problem? unprotected) = RestoreVm.Protectable(session, request);
        string backup = $"{was.Name}/{Path.GetFileName(stored.Backup)}";
        byte[] receipt = (stored.Source(session, isCopy) with { Pace = Pace, Warn = notes.Warn, Backup = backup }).Create(session, request);
        if (unprotected is not null)
        {
            notes.Warn($"VM '{request.Name}' is not protected as before: {unprotected.Message}");
        }

        NameLosses(stored, request, isElsewhere, notes);
        if (wouldRun && !mayRun)
        {
            notes.Warn($"VM '{request.Name}' stays off because of its groups; to start it: kctl start vm {request.Name}");
        }
        else if (wouldRun && isCopy && request.Nics!.Value.FirstOrDefault(n => (was.Nics ?? []).Any(w => w.Network == n.Network)) is { } shared)
        {
            notes.Warn($"the copy runs its services and jobs on network '{shared.Network}', as VM '{was.Name}' does; --stopped or --network prevents this");
        }

        if (isElsewhere && !isCopy)
        {
            new ScheduleReturn(session, notes, status.Node, nodes).Create(stored, isWanted: IsAll && Networks.IsEmpty && !IsStopped);
        }

        return receipt;
    }

    /// <summary>Asks before networks and groups are created. Other refusals may disappear with these.</summary>
    private void RefuseExisting(StoredVm stored, CreateVmRequest request)
    {
        try
        {
            VmFromDisk.Check(session, request with { Protect = null, CopyOn = null });
        }
        catch (CommandFailure failure) when (failure.Problem.Code == ErrorCode.AlreadyExists
            && ObjectNames.Existing(session.Client, "vm").Contains(request.Name, StringComparer.OrdinalIgnoreCase))
        {
            throw new CommandFailure(failure.Problem with
            {
                Details = ["--as restores a copy beside it", "--replace gives it the disks of the backup, and keeps its present disks as a snapshot"],
                Next = $"kctl restore vm {stored.Request.Name} --from {place.Path} --as {request.Name}-2",
            });
        }
        catch (CommandFailure failure) when (failure.ExitCode is ExitCode.NotFound or ExitCode.Refused)
        {
            // The creation asks again.
        }
    }

    private static void NameLosses(StoredVm stored, CreateVmRequest request, bool isElsewhere, RestoreNotes notes)
    {
        CreateVmRequest was = stored.Request;
        foreach (VmNicRequest nic in (was.Nics ?? []).Skip(request.Nics!.Value.Length))
        {
            notes.Warn($"VM '{request.Name}' has no NIC in place of that on network '{nic.Network}'; --network can be repeated");
        }

        foreach (VmDiskRequest iso in was.Isos ?? [])
        {
            notes.Warn($"the CD drives of VM '{request.Name}' are empty, because a backup does not have the file {iso.Image}");
        }

        if (stored.Member(BackupDescription.Complete) is null && isElsewhere)
        {
            notes.Warn(
                $"an older version made the backup of VM '{was.Name}', so it has no groups and no schedules; the rules of a lost group no longer apply");
        }

        if (stored.Member(BackupDescription.Tpm) is null && was is { Os: "windows", Hardware: null })
        {
            notes.Warn($"the backup of VM '{was.Name}' has no TPM, so an encrypted disk needs its recovery key");
        }
    }

    /// <summary>The backup becomes a snapshot, to which the VM is rolled back. The roll back survives a crash, and takes care of the protection.</summary>
    private byte[] Replace(StoredVm stored, VmSummary vm, RestoreNotes notes)
    {
        if (TargetNode is not null || !Networks.IsEmpty)
        {
            throw CommandFailure.Invalid(
                $"VM '{vm.Name}' exists, and --replace changes only its disks", $"kctl describe vm {vm.Name}", "leave out --target-node and --network");
        }

        if (!Forces && vm.State is not ("Stopped" or "Failed"))
        {
            throw new CommandFailure(new Problem(
                ErrorCode.FailedPrecondition,
                $"VM '{vm.Name}' is {vm.State}",
                ["--force shuts it down when the disks have arrived, and starts it again afterwards"],
                $"kctl restore vm {stored.Request.Name} --from {place.Path}{Options} --force"));
        }

        var transfer = new DiskTransfer(session, stored, vm.Name, Pace);
        string snapshot = transfer.ToSnapshot(), path = Paths.Snapshot(vm.Name, snapshot);
        JsonNode receipt = JsonNode.Parse(RollBack(vm.Name, snapshot))!;
        receipt["verb"] = "restored";
        try
        {
            session.Client.Delete(path);
        }
        catch (CommandFailure failure) when (failure.ExitCode != ExitCode.Interrupted)
        {
            notes.Warn($"snapshot {vm.Name}/{snapshot} is no longer needed, but was not deleted: {failure.Problem.Message}");
        }

        if (transfer.LacksTpm)
        {
            notes.Warn($"VM '{vm.Name}' keeps its present TPM, because its node has an older version; an encrypted disk may need its recovery key");
        }

        return Encoding.UTF8.GetBytes(receipt.ToJsonString());
    }

    private byte[] RollBack(string vm, string snapshot)
    {
        string left = $"the backup is the snapshot {vm}/{snapshot}";
        try
        {
            if (IsStopped && Forces)
            {
                session.Client.Post(Paths.Vm(vm) + Routes.Stop, new StopVmRequest(), Replies.Json.StopVmRequest, StopTime);
            }

            return LongRequest.Run(
                session,
                Paths.Snapshot(vm, snapshot) + Routes.Rollback,
                new RollbackRequest { Force = Forces ? true : null },
                Replies.Json.RollbackRequest,
                $"VM '{vm}'",
                ($"VM '{vm}' may be restored all the same", Next: $"kctl get snapshots {vm}"));
        }
        catch (CommandFailure failure)
        {
            throw new CommandFailure(failure.Problem with { Details = [.. failure.Problem.Details.OrEmpty(), left] }, failure.ExitCode);
        }
    }
}

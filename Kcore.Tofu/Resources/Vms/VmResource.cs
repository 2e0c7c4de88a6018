using System.Collections.Immutable;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Tofu.Planning;
using Kcore.Tofu.Schemas;

namespace Kcore.Tofu.Resources.Vms;

/// <summary>The resource <c>kcore_vm</c>.</summary>
/// <param name="plannedNetworks">The networks that the plan creates. tofu plans them before the VMs that refer to them.</param>
/// <param name="origin">See <see cref="CreationMark.AddTo"/>.</param>
internal sealed class VmResource(Cluster cluster, IEnumerable<string> plannedNetworks, string origin) : IResource
{
    private readonly VmFinder _finder = new(cluster);
    private readonly DiskHandover _handover = new(cluster, origin);

    public string Noun => "VM";

    private KcoreClient Client => cluster.Client;

    public Value Read(Value state) => StateOf(Locate(state));

    public Value Import(string id) => StateOf(_finder.ByName(VmFinder.NameOf(id, Client.ListVms().Value) ?? id));

    public Value Find(Value planned) => StateOf(_finder.ByName(NameOf(planned)));

    public bool IsResultOf(Value planned) =>
        _finder.ByName(NameOf(planned)) is { } vm && CreationMark.Of(vm.Spec) == CreationMark.Of(CreationOf(planned));

    public void CheckCreation(Value planned, Warn warn)
    {
        CreateVmRequest request = CreationOf(planned);
        VmSummary vm = Report(DryRun(Beside(_handover.NodeFor(request), request), update: false), warn);
        WarnOfLosses(Value.Null, planned, warn);
        CheckNewPorts(vm, planned);
    }

    /// <summary>Only the daemon can know whether a SHA-256 and a SHA-512 belong to the same file.</summary>
    public bool ChangesInPlace(string attribute, Value prior, Value planned)
    {
        (Value before, Value boot) = (VmSchema.First(prior["disks"]), VmSchema.First(planned["disks"]));
        if (attribute != "disks" || VmSchema.Disk["image"].Changes(before, boot) || boot["sha256"].AsText is not { } digest)
        {
            return false;
        }

        CreateVmRequest same = UpdateOf(prior, prior, Existing(prior));
        try
        {
            _ = DryRun(same with { Disks = [.. (same.Disks ?? []).Select(disk => disk with { Sha256 = digest })] }, update: true);
            return true;
        }
        catch (ProblemException refusal) when (refusal.Problem.Code == ErrorCode.InvalidArgument)
        {
            return false;
        }
    }

    public void CheckReplacement(Value predecessor, Value config, Warn warn)
    {
        if (Locate(predecessor) is not { } vm)
        {
            return;
        }

        var succession = new Succession(StateOf(vm), config);
        IEnumerable<string> snapshots = Client.ListSnapshots(vm.Summary.Name).Value.Snapshots.Select(taken => taken.Name);
        foreach (string warning in succession.Warnings(snapshots, plannedNetworks))
        {
            warn(warning);
        }

        // An interrupted apply may have detached disks of the predecessor already.
        _handover.Announce(config["name"].AsText ?? vm.Summary.Name, [.. VmRequests.AddedDisks(StateOf(vm), config)], warn);
        if (CheckSuccessor(vm.Summary, succession, isFinal: false, warn) is { } node && config["nics"].IsKnown)
        {
            CheckNewPorts(vm.Summary with { Node = node }, config);
        }
    }

    public void Create(Value planned, Warn warn)
    {
        CreateVmRequest whole = CreationOf(planned);
        CreateVmRequest request = _handover.NodeFor(whole) is { } node ? VmRequests.ForHeir(whole, node) : whole;
        Report(cluster.Forwarded(client => client.CreateVm(request)), warn);
    }

    public Value Complete(Value planned, Warn warn)
    {
        ObservedVm vm = _finder.Settled(NameOf(planned));
        if (StateOf(vm) is var heir && VmRequests.AddedDisks(heir, planned).Any())
        {
            if (Update(heir, planned, warn)["desired_state"].AsText == "running")
            {
                // Unlike the update, this request waits for the start.
                Report(cluster.Forwarded(client => client.StartVm(NameOf(planned))), warn);
            }

            vm = _finder.Settled(NameOf(planned));
        }

        vm = _finder.Addressed(vm);
        SetPorts(VmPorts.Of(vm.Summary, Value.Null, planned, vm.NicName));
        return vm.Summary is { State: "Failed" } failed
            ? throw new ProblemException(new Problem(
                ErrorCode.FailedPrecondition, $"VM '{failed.Name}' was created, but does not run: {failed.Reason}", [],
                Remedy.ShowVm(failed.Name)))
            : vm.ToState(NetworkSpecs.Read(Client));
    }

    public void CheckUpdate(Value prior, Value planned, Warn warn)
    {
        ObservedVm vm = Existing(prior);
        Report(DryRun(UpdateOf(prior, planned, vm), update: true), warn);
        WarnOfLosses(prior, planned, warn);
        if (VmRequests.MoveOf(prior, planned, UpdateOf(prior, planned, vm)) is { } relocation)
        {
            _ = cluster.Forwarded(client => client.MoveVm(vm.Summary.Name, relocation, dryRun: true));
        }

        foreach ((string disk, string storage) in VmRequests.MovedDisks(prior, planned))
        {
            CheckStorage(vm.Summary, disk, storage);
        }

        if (VmSchema.Vm["nics"].Changes(prior, planned))
        {
            CheckPorts(VmPorts.Of(vm.Summary, prior, planned, vm.NicName));
        }
    }

    public Value Update(Value prior, Value planned, Warn warn)
    {
        string name = NameOf(planned);
        ObservedVm vm = _finder.Settled(Existing(prior).Summary.Name);
        CreateVmRequest request = UpdateOf(prior, planned, vm) with { Name = name };
        if (vm.Summary.Name != name)
        {
            Report(cluster.Forwarded(client => client.RenameVm(vm.Summary.Name, new RenameVmRequest(name))), warn);

            // If the serving node did not know the new name, the next request would create a second VM.
            _ = _finder.Settled(name);
        }

        foreach (string disk in VmRequests.RemovedDisks(prior, planned).Where(disk => vm.Spec.Disks?.Any(present => present.Name == disk) == true))
        {
            DiskInfo detached = cluster.Forwarded(client => client.DetachDisk(name, disk));
            warn($"disk '{disk}' of VM '{name}' is {detached.State.ToLowerInvariant()}; kctl get disks lists it");
        }

        if (VmRequests.MoveOf(prior, planned, request) is { } relocation)
        {
            Report(cluster.Forwarded(client => client.MoveVm(name, relocation)), warn);
        }

        foreach ((string disk, string storage) in VmRequests.MovedDisks(prior, planned))
        {
            _ = cluster.Forwarded(client => client.MoveDisk(name, disk, new MoveDiskRequest(storage)));
        }

        _handover.Attach(prior, planned);
        if (request is { TargetNode: { } target } and ({ CopyOn: not null } or { Devices: not null }) && target != vm.Summary.Node)
        {
            // The VM moves first, because its present node would check the replica and the devices as its own.
            CreateVmRequest move = UpdateOf(prior, prior, vm) with { Name = name, TargetNode = target };
            Report(cluster.Forwarded(client => client.CreateVm(move, update: true)), warn);
        }

        if (Report(cluster.Forwarded(client => client.CreateVm(request, update: true)), warn).UntilRestart is not null)
        {
            warn($"VM '{name}' gets its new vCPUs and memory at its next start: kctl restart vm {name}");
        }

        vm = _finder.Settled(name);
        if (VmSchema.Vm["nics"].Changes(prior, planned))
        {
            SetPorts(VmPorts.Of(vm.Summary, prior, planned, vm.NicName));
        }

        return (planned["address"].IsUnknown ? _finder.Addressed(vm) : vm).ToState(NetworkSpecs.Read(Client));
    }

    public void Delete(Value state, Value successor, Warn warn)
    {
        if (Locate(state) is not { } vm)
        {
            return;
        }

        string[] passed = [];
        if (!successor.IsNull)
        {
            // A saved plan can be old. It has shown the warnings.
            var succession = new Succession(StateOf(vm), successor);
            _ = CheckSuccessor(vm.Summary, succession, isFinal: true, _ => { });
            passed = [.. succession.KeptDisks];
        }

        if (vm.WritesLastingData || passed.Length > 0)
        {
            Report(cluster.Forwarded(client => client.StopVm(vm.Summary.Name, new StopVmRequest())), warn);
        }

        Array.ForEach(passed, disk => _handover.Release(vm.Summary.Name, disk));
        try
        {
            // A later VM of this name must not inherit open ports.
            SetPorts(VmPorts.Of(vm.Summary, state, Value.Null, vm.NicName));
        }
        catch (ProblemException denied) when (denied.Problem.Code == ErrorCode.PermissionDenied)
        {
            warn($"the forwarded ports of VM '{vm.Summary.Name}' stay: {denied.Message}");
        }

        if (cluster.Forwarded(client => client.DeleteVm(vm.Summary.Name, force: true)).KeptDisks is { } kept)
        {
            warn($"the data disks of VM '{vm.Summary.Name}' stay as detached disks on node {vm.Summary.Node}: {string.Join(", ", kept)}");
        }

        _handover.NoteDeletion(vm.Summary.Name);
        _finder.AwaitRemoval(vm.Summary);
    }

    /// <summary>The move of a disk has no dry run.</summary>
    private void CheckStorage(VmSummary vm, string disk, string storage)
    {
        if (!Client.ListStorages().Value.Storages.Any(s => s.Node == vm.Node && s.Name.Equals(storage, StringComparison.OrdinalIgnoreCase)))
        {
            throw ProblemException.Invalid(
                $"disk '{disk}' of VM '{vm.Name}' cannot move, because node {vm.Node} lists no storage '{storage}'",
                Remedy.ListStorages);
        }
    }

    private CreateVmRequest CreationOf(Value planned) => CreationMark.AddTo(VmRequests.ForCreation(planned), origin);

    /// <summary>In the plan, these changes look as harmless as any other one in place.</summary>
    private void WarnOfLosses(Value prior, Value planned, Warn warn)
    {
        string name = NameOf(planned);
        foreach (string disk in VmRequests.RemovedDisks(prior, planned))
        {
            warn($"disk '{disk}' of VM '{name}' will be detached");
        }

        _handover.Announce(name, [.. VmRequests.AddedDisks(prior, planned)], warn);
        if (planned["password_hash"].IsNull && !prior["password_hash"].IsNull)
        {
            warn($"VM '{name}' will lose its password; to keep it, set password_hash or add it to ignore_changes");
        }
    }

    private static string NameOf(Value state) => state["name"].AsText!;

    private static VmSummary Report(VmReceipt receipt, Warn warn)
    {
        foreach (string warning in receipt.Warnings.OrEmpty())
        {
            warn(warning);
        }

        return receipt.Vm;
    }

    /// <summary>A VM that an interrupted apply has left may have no identity yet.</summary>
    private ObservedVm? Locate(Value state) => state["id"].AsText is { } id ? _finder.ById(id, NameOf(state)) : _finder.ByName(NameOf(state));

    /// <summary>The request for an update would create a missing VM.</summary>
    private ObservedVm Existing(Value state) => Locate(state)
        ?? throw new ProblemException(new Problem(
            ErrorCode.NotFound, $"VM '{NameOf(state)}' was deleted after the last refresh", [], Remedy.Run("tofu plan")));

    private Value StateOf(ObservedVm? vm) => vm?.ToState(vm.HasPorts ? NetworkSpecs.Read(Client) : new NetworkSpecs([])) ?? Value.Null;

    /// <summary>If a dead node still lists the VM, the request names the present node. The daemon would otherwise pick one of the two.</summary>
    private CreateVmRequest UpdateOf(Value prior, Value planned, ObservedVm vm)
    {
        CreateVmRequest request = VmRequests.ForUpdate(prior, planned, vm.Spec);
        return request.TargetNode is null && Client.ListVms().Value.Count(other => other.Name == request.Name) > 1
            ? request with { TargetNode = vm.Summary.Node }
            : request;
    }

    private VmReceipt DryRun(CreateVmRequest request, bool update) =>
        DryRun(request, new DryRun { Update = update, PlannedNetworks = [.. NetworksOf(request).Intersect(plannedNetworks)] });

    private VmReceipt DryRun(CreateVmRequest request, DryRun options) => cluster.Forwarded(client => client.CreateVm(request, options));

    private static IEnumerable<string> NetworksOf(CreateVmRequest request) => (request.Nics ?? []).Select(nic => nic.Network!);

    /// <summary>A VM stays on the node of its disks, unless it names another one.</summary>
    private static CreateVmRequest Beside(string? disks, CreateVmRequest request) =>
        disks is null ? request : request with { TargetNode = request.TargetNode ?? disks, AnyNode = null };

    /// <summary>Finds a mistake, such as a wrong image, while the predecessor is still untouched.</summary>
    /// <param name="isFinal">The deletion follows, so the node also downloads the images. tofu may change any network afterwards.</param>
    /// <returns>The node that would take the successor. Null if it cannot be checked.</returns>
    private string? CheckSuccessor(VmSummary vm, Succession succession, bool isFinal, Warn warn)
    {
        string[] kept = [.. succession.KeptDisks];
        succession.CheckDisks();
        _handover.CheckFree(vm.Name, kept);
        IEnumerable<string> names = Client.ListVms().Value.Select(other => other.Name);
        CreateVmRequest standIn = Beside(kept.Length > 0 ? vm.Node : null, succession.StandIn(names));
        bool lacksImage = standIn.Disks is [{ Image: Succession.Placeholder }, ..];
        var options = new DryRun
        {
            PlannedNetworks = [.. NetworksOf(standIn).Where(n => isFinal || n == Succession.Placeholder || plannedNetworks.Contains(n))],
            Replaces = vm.Name,
            PlannedDisk = lacksImage,
            PlannedAddresses = lacksImage,
        };
        try
        {
            string node = Report(DryRun(standIn, options), warn).Node;
            if (kept.Length > 0 && node != vm.Node)
            {
                // The successor is created beside its disks, and then moves.
                standIn = VmRequests.ForHeir(standIn, vm.Node);
                _ = DryRun(standIn, options);
                _ = cluster.Forwarded(client => client.MoveVm(vm.Name, new MoveVmRequest { To = node, Offline = true }, dryRun: true));
            }

            if (isFinal)
            {
                _ = DryRun(Beside(node, standIn), options with { Pull = true });
            }

            return node;
        }
        catch (ProblemException failure) when (failure.Problem.Code is ErrorCode.PermissionDenied or ErrorCode.AlreadyExists
            && failure.Problem.Object == $"vm/{standIn.Name}")
        {
            warn($"the successor of VM '{vm.Name}' is not checked, because the dry run needs another name: {failure.Message}");
            return null;
        }
    }

    private void CheckNewPorts(VmSummary vm, Value planned) =>
        CheckPorts(VmPorts.Of(vm, Value.Null, planned, (_, position) => GuestPattern.NicName(vm.Name, position)));

    private void CheckPorts(VmPorts ports)
    {
        foreach ((CreateNetworkRequest network, ChangeNetworkRequest change) in ports.Changes(NetworkSpecs.Read(Client), plannedNetworks))
        {
            // The rule of a lost VM belongs to the resource of the network, which removes it before this VM is applied.
            ILookup<string?, NicInfo> nics = Client.ListNics().Value.ToLookup(nic => (string?)nic.Name, StringComparer.Ordinal);
            IEnumerable<string> kept = (network.Publish ?? []).Except(change.Unpublish ?? []).Where(rule => nics.Contains(PortRule.TargetOf(rule)));
            ImmutableArray<string> rules = [.. kept, .. change.Publish ?? []];
            _ = Client.CreateNetwork(network with { Publish = rules }, update: true, dryRun: true);
        }
    }

    private void SetPorts(VmPorts ports)
    {
        foreach ((CreateNetworkRequest network, ChangeNetworkRequest change) in ports.Changes(NetworkSpecs.Read(Client), planned: []))
        {
            _ = cluster.Forwarded(client => client.SetNetwork(network.Name, change, NetworkSpecs.HomeOf(network)));
        }
    }
}

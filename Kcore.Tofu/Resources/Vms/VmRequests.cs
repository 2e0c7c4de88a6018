using Kcore.Client;
using Kcore.Contracts;
using Kcore.Tofu.Codecs;
using Kcore.Tofu.Planning;
using Kcore.Tofu.Schemas;
using static Kcore.Tofu.Resources.Vms.VmSchema;

namespace Kcore.Tofu.Resources.Vms;

/// <summary>Turns the plan of a VM into requests. Pure.</summary>
internal static class VmRequests
{
    /// <summary>The hash that removes a password.</summary>
    public const string NoPassword = "!";

    public static CreateVmRequest ForCreation(Value planned)
    {
        string? node = planned["target_node"].AsText ?? HomesOf(planned).FirstOrDefault();
        CheckHomes(planned, node);
        return RequestOf(Vm.WithoutDefaults(planned)) with { TargetNode = node, AnyNode = node is null ? true : null };
    }

    /// <summary>Returns the first step for a VM that inherits disks on a node. An update then adds the rest, and starts the VM.</summary>
    public static CreateVmRequest ForHeir(CreateVmRequest request, string node) => request with
    {
        TargetNode = node,
        AnyNode = null,
        DesiredState = "stopped",
        Disks = request.Disks?.RemoveAll(disk => disk.Image is null),
        Devices = null,
        Protect = null,
        CopyOn = null,
    };

    /// <summary>
    /// Returns a request with only the attributes that change. The daemon keeps all others. In particular, a VM is not sent back to the node that it
    /// had before a failover.
    /// </summary>
    /// <param name="present">The request that describes the VM now.</param>
    /// <exception cref="ProblemException">The change is impossible, and the dry run of the daemon would not say so.</exception>
    public static CreateVmRequest ForUpdate(Value prior, Value planned, CreateVmRequest present)
    {
        CheckRename(planned["name"].AsText, present);
        CheckBootDisk(prior, planned);
        if (Vm["nics"].Changes(prior, planned))
        {
            CheckHomes(planned, Vm["target_node"].Changes(prior, planned) ? planned["target_node"].AsText : present.TargetNode);
        }

        // The daemon accepts the timeout only together with the VM to wait for.
        bool reorders = Vm["after"].Changes(prior, planned) || Vm["after_timeout_seconds"].Changes(prior, planned);
        bool IsSent(Field field) => field.Name is "after" or "after_timeout_seconds" ? reorders : field.Changes(prior, planned);
        bool Removes(string name) => planned[name].IsNull && !prior[name].IsNull;

        CreateVmRequest changes = RequestOf(Vm.Build(field => IsSent(field) ? planned[field.Name] : Value.Null).With("name", present.Name));
        return changes with
        {
            // The daemon checks each request as one for a new VM, which needs an image or a system.
            Disks =
            [
                .. (present.Disks ?? []).Where(disk => disk.Image is not null),
                .. (changes.Disks ?? []).Where((disk, index) => index > 0 || disk.Image is null).Select(disk => ChangeOf(disk, present)),
            ],
            StorageName = null,
            Os = changes.Os ?? present.Os,
            Labels = CreationMark.Of(present) is { } mark ? changes.Labels?.SetItem(CreationMark.Label, mark) : changes.Labels,
            Description = Removes("description") ? "" : changes.Description,
            Apart = Removes("apart") ? "" : changes.Apart,
            After = Removes("after") ? "" : changes.After,
            PasswordHash = Removes("password_hash") ? NoPassword : changes.PasswordHash,
        };
    }

    /// <summary>Returns the names of the data disks that the plan removes. A request for the whole VM never detaches a disk.</summary>
    public static IEnumerable<string> RemovedDisks(Value prior, Value planned) =>
        Disk.Pair(prior["disks"], planned["disks"]).Where(pair => pair.Partner.IsNull).Select(pair => pair.Element["name"].AsText).OfType<string>();

    /// <summary>Returns the names of the data disks that the plan creates.</summary>
    public static IEnumerable<string> AddedDisks(Value prior, Value planned) => RemovedDisks(planned, prior);

    /// <summary>Returns the data disks that the plan gives another storage. A request for the whole VM never moves a disk.</summary>
    public static IEnumerable<(string Disk, string Storage)> MovedDisks(Value prior, Value planned) =>
        from pair in Disk.Pair(planned["disks"], prior["disks"])
        let storage = pair.Element["storage_name"].AsText
        where !pair.Partner["name"].IsNull && !string.IsNullOrEmpty(storage) && Disk["storage_name"].Changes(pair.Partner, pair.Element)
        select (pair.Element["name"].AsText!, storage);

    /// <summary>Returns the move that gives the VM itself another storage. Null if the plan keeps it.</summary>
    /// <param name="update">The result of <see cref="ForUpdate"/>.</param>
    public static MoveVmRequest? MoveOf(Value prior, Value planned, CreateVmRequest update) =>
        Vm["storage_name"].Changes(prior, planned) && planned["storage_name"].AsText is { Length: > 0 } storage
            ? new MoveVmRequest { To = update.TargetNode, StorageName = storage }
            : null;

    /// <summary>Returns the entry of an update for a disk that the VM may have already.</summary>
    private static VmDiskRequest ChangeOf(VmDiskRequest wanted, CreateVmRequest present)
    {
        VmDiskRequest? known = present.Disks?.FirstOrDefault(disk => disk.Name is not null && disk.Name == wanted.Name);
        return known is null ? wanted : wanted with { StorageName = null, Backup = wanted.Backup ?? (known.Backup == false ? true : null) };
    }

    private static CreateVmRequest RequestOf(Value value)
    {
        CreateVmRequest request = JsonValues.ToContract(Vm, value, ApiJson.Default.CreateVmRequest);
        if (request.Disks is { } disks)
        {
            // Omit the default.
            request = request with { Disks = [.. disks.Select(disk => disk.Backup == true ? disk with { Backup = null } : disk)] };
        }

        return request.Nics is { } nics
            ? request with { Nics = [.. nics.Select(nic => nic with { Network = WithoutNode(nic.Network!) })] }
            : request;
    }

    /// <summary>Returns the nodes in the ids of the networks.</summary>
    private static IEnumerable<string> HomesOf(Value planned) =>
        planned["nics"].Items.SelectMany(nic => nic["network"].AsText!.Split('@').Skip(1));

    /// <summary>On another node, the same name would mean another network.</summary>
    private static void CheckHomes(Value planned, string? node)
    {
        if (node is not null && HomesOf(planned).FirstOrDefault(home => home != node) is { } other)
        {
            throw ProblemException.Invalid(
                $"VM '{planned["name"].AsText}' on node {node} cannot use a network of node {other}", Remedy.ListNetworks);
        }
    }

    /// <summary>An update sends the present entry of the boot disk, so the daemon would not see these changes.</summary>
    private static void CheckBootDisk(Value prior, Value planned)
    {
        (Value before, Value boot) = (First(prior["disks"]), First(planned["disks"]));
        if (!boot["image"].IsNull && Disk.Fields.FirstOrDefault(IsChanged) is { } changed)
        {
            throw ProblemException.Invalid(
                $"the boot disk of VM '{prior["name"].AsText}' cannot get another {changed.Name}",
                null,
                "remove it from the entry with the image; storage_size_bytes of the VM is the size of this disk");
        }

        bool IsChanged(Field field) => field.Name is not ("image" or "sha256") && !boot[field.Name].IsNull && field.Changes(before, boot);
    }

    /// <summary>A rename has no dry run. The provider does not stop a VM or give up its replica by itself.</summary>
    private static void CheckRename(string? name, CreateVmRequest present)
    {
        if (name != present.Name && present is { Protect: true } or { DesiredState: not "stopped" })
        {
            throw new ProblemException(new Problem(
                ErrorCode.FailedPrecondition,
                $"VM '{present.Name}' must be stopped and without high availability to be renamed to '{name}'",
                [$"to keep its name, set name = \"{present.Name}\""],
                present.Protect == true ? Remedy.Unprotect(present.Name) : Remedy.Stop(present.Name)));
        }
    }
}

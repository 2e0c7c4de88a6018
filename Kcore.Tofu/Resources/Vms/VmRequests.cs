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

    public static CreateVmRequest ForCreation(Value planned) =>
        RequestOf(Vm.WithoutDefaults(planned)) with { AnyNode = planned["target_node"].IsNull ? true : null };

    /// <summary>Returns a request whose dry run checks a VM while its predecessor still has the name and the addresses.</summary>
    public static CreateVmRequest ForStandIn(Value planned)
    {
        CreateVmRequest request = ForCreation(planned);
        return request with
        {
            Name = $"{request.Name}-0",
            Nics = request.Nics is { } nics ? [.. nics.Select(nic => nic with { Ip = null, MacAddress = null })] : null,
            Devices = null,
        };
    }

    /// <summary>
    /// Returns a request with only the attributes that change. The daemon keeps all others. In particular, a VM is not sent back to the node that it
    /// had before a failover.
    /// </summary>
    /// <param name="present">The request that describes the VM now.</param>
    /// <exception cref="ProblemException">The change is impossible, and the dry run of the daemon would not say so.</exception>
    public static CreateVmRequest ForUpdate(Value prior, Value planned, CreateVmRequest present)
    {
        CheckRename(planned["name"].AsText, present);
        CheckStorages(prior, planned);

        // The daemon accepts the timeout only together with the VM to wait for.
        bool reorders = Vm["after"].Changes(prior, planned) || Vm["after_timeout_seconds"].Changes(prior, planned);
        bool IsSent(Field field) => field.Name is "after" or "after_timeout_seconds" ? reorders : field.Changes(prior, planned);
        bool Removes(string name) => planned[name].IsNull && !prior[name].IsNull;

        CreateVmRequest changes = RequestOf(Vm.Build(field => IsSent(field) ? planned[field.Name] : Value.Null).With("name", present.Name));
        return changes with
        {
            // The daemon checks each request as one for a new VM, which needs an image or a system.
            Disks = [.. (present.Disks ?? []).Where(disk => disk.Image is not null), .. (changes.Disks ?? []).Where(disk => disk.Image is null)],
            Os = changes.Os ?? present.Os,
            Labels = CreationMark.Of(present) is { } mark ? changes.Labels?.SetItem(CreationMark.Label, mark) : changes.Labels,
            Description = Removes("description") ? "" : changes.Description,
            After = Removes("after") ? "" : changes.After,
            PasswordHash = Removes("password_hash") ? NoPassword : changes.PasswordHash,
        };
    }

    /// <summary>Returns the names of the data disks that the plan removes. A request for the whole VM never detaches a disk.</summary>
    public static IEnumerable<string> RemovedDisks(Value prior, Value planned) =>
        Disk.Pair(prior["disks"], planned["disks"]).Where(pair => pair.Partner.IsNull).Select(pair => pair.Element["name"].AsText).OfType<string>();

    /// <summary>Returns the names of the data disks that the plan creates.</summary>
    public static IEnumerable<string> AddedDisks(Value prior, Value planned) => RemovedDisks(planned, prior);

    private static CreateVmRequest RequestOf(Value value) => JsonValues.ToContract(Vm, value, ApiJson.Default.CreateVmRequest);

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

    private static void CheckStorages(Value prior, Value planned)
    {
        foreach ((Value disk, Value before) in Disk.Pair(planned["disks"], prior["disks"]))
        {
            if (!before.IsNull && Disk["storage_name"].Changes(before, disk))
            {
                throw ProblemException.Invalid(
                    $"disk '{disk["name"].AsText}' of VM '{prior["name"].AsText}' cannot change its storage",
                    Remedy.ListDisksOf(prior["name"].AsText!));
            }
        }
    }
}

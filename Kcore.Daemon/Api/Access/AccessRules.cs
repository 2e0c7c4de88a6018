using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Validation;
using Microsoft.AspNetCore.Http;

namespace Kcore.Daemon.Api.Access;

/// <summary>Decides what a viewer or an operator may request. Each check throws a <see cref="RefusedException"/>.</summary>
internal sealed class AccessRules(Account account)
{
    /// <summary>Whether the subject of such a task is a VM.</summary>
    public static bool IsVmTask(string? kind) => kind is "move" or "copy" or "snapshot" or "rollback" or "restore";

    /// <summary>Limits the worker of an operator's job to the VMs of this job. A restore would also bring back networks, ports and groups.</summary>
    public static void CheckJob(string user, ImmutableArray<string> vms, HttpRequest request)
    {
        if (!request.Path.StartsWithSegments(Routes.Vms, StringComparison.Ordinal) && !request.Path.StartsWithSegments(Routes.Disks, StringComparison.Ordinal))
        {
            if (!HttpMethods.IsGet(request.Method))
            {
                throw new RefusedException(
                    ErrorCode.PermissionDenied, $"'{user}' may not restore networks, published ports, groups or schedules", ["this needs the role admin"]);
            }
        }
        else if (request.RouteValues["name"] is string vm && !vms.Contains(vm, StringComparer.Ordinal))
        {
            throw new RefusedException(ErrorCode.PermissionDenied, $"the backup belongs to VM '{vm}', which the request of '{user}' does not name");
        }
    }

    /// <summary>
    /// Checks a VM that the worker of an operator's job creates. A clone would be a further trunk, and a backup can have VLANs that an admin has taken away.
    /// </summary>
    public static void CheckJob(string user, CreateVmRequest? request)
    {
        if ((request?.Nics ?? []).FirstOrDefault(nic => GivesVlans(nic.Vlans)) is { } trunk)
        {
            throw new RefusedException(
                ErrorCode.PermissionDenied,
                $"'{user}' may not create VM '{request!.Name}' with the VLANs {trunk.Vlans} on network '{trunk.Network}'",
                ["this needs the role admin", "a clone with --network has no VLANs, and neither has a VM that is restored to another network"]);
        }
    }

    /// <summary>Checks the role, and the names in the path and in the query.</summary>
    public void CheckRoute(ApiRoute route, HttpRequest request)
    {
        if (account.Role < route.Role || (route.NeedsAllVms && account.Vms is not null))
        {
            throw Denied($"use {route.Method} {route.Path}", route.Requirement);
        }

        if (route.Path.StartsWith(Routes.Vms + "/", StringComparison.Ordinal))
        {
            Vm((string?)request.RouteValues["name"] ?? "");
        }

        foreach (string? vm in request.Query["vm"].Concat(request.Query["guest"]).Append((string?)request.RouteValues["vm"]))
        {
            OptionalVm(vm);
        }

        foreach (string? disk in request.Query["disk"])
        {
            PlainName(disk, "disk");
        }
    }

    public void CheckTask(TaskInfo task)
    {
        OnlyAdmins(!IsVmTask(task.Kind), $"follow or cancel a task of the kind {task.Kind}");
        Vm(task.Subject);
    }

    /// <summary>Uses the parser of the handlers, so that both see the same request. An empty body names nothing.</summary>
    public void CheckBody(Type type, ReadOnlySpan<byte> body)
    {
        try
        {
            Check(body.IsEmpty ? null : RequestJson.Parse(body, ApiJson.Default.Options.GetTypeInfo(type)));
        }
        catch (FormatException e)
        {
            throw new RefusedException(ErrorCode.InvalidArgument, $"the request body is not text: {e.Message}");
        }
    }

    private static bool GivesVlans(string? text) => !TrunkRules.Read(text).IsEmpty;

    /// <summary>Such names become parts of paths for a worker that runs as root.</summary>
    private static void PlainName(string? name, string what)
    {
        if (!string.IsNullOrWhiteSpace(name))
        {
            ObjectName.CheckNew(name, what);
        }
    }

    private void Check(object? request)
    {
        switch (request)
        {
            case CreateVmRequest create:
                Creation(create);
                break;
            case SetVmRequest set:
                OptionalVm(set.After);
                Images(set.Isos);
                OnlyAdmins(set.AllowSpoofing == true, "allow spoofing");
                OnlyAdmins(GivesVlans(set.Vlans), "give VLANs to a NIC");
                break;
            case VmNicRequest nic:
                OnlyAdmins(nic.AllowSpoofing == true, "allow spoofing");
                OnlyAdmins(GivesVlans(nic.Vlans), "give VLANs to a NIC");
                OnlyAdmins(!string.IsNullOrWhiteSpace(nic.MacAddress), "choose a MAC address");
                break;
            case RenameVmRequest rename:
                Vm(rename.Name ?? "");
                break;
            case CopyVmRequest copy:
                PlainName(copy.Name, "VM");
                Vm(copy.Name);
                OnlyAdmins(copy.AllowSpoofing == true, "allow spoofing");
                Check(copy.Settings);
                break;
            case AttachDiskRequest disk:
                // The name does not prove the owner: shop-db-data can be the disk db-data of the VM shop.
                OnlyWithAllVms(!string.IsNullOrWhiteSpace(disk.From), "use a kept disk");
                break;
            case RunBackupRequest run:
                OnlyWithAllVms(run.Vms is not { Length: > 0 }, "back up all VMs of a schedule");
                foreach (string vm in run.Vms ?? [])
                {
                    Vm(vm);
                }

                break;
            case RestoreBackupRequest restore:
                Vm(restore.Vm);
                OptionalVm(restore.As);
                OptionalVm(restore.AttachTo);
                PlainName(restore.Disk, "disk");
                break;
            case null or StopVmRequest or MoveVmRequest or SnapshotRequest or RollbackRequest or SetDiskRequest or CreateGroupRequest:
                break;
            default:
                throw Denied("send this request", "the role admin");
        }
    }

    private void Creation(CreateVmRequest request)
    {
        Vm(request.Name);
        OptionalVm(request.After);
        Images(request.Disks);
        Images(request.Isos);
        OnlyAdmins(request.Hardware is not null, "choose the emulated hardware");
        foreach (VmNicRequest nic in request.Nics ?? [])
        {
            Check(nic);
        }
    }

    /// <summary>A path reads a file of the host, and a URL reaches whatever the host reaches. Both contain a slash, and no name of an image does.</summary>
    private void Images(ImmutableArray<VmDiskRequest>? disks) =>
        OnlyAdmins((disks ?? []).Any(d => d.Image?.Contains('/', StringComparison.Ordinal) == true), "use a path or a URL as image or ISO file");

    private void OptionalVm(string? text)
    {
        if (!string.IsNullOrWhiteSpace(text))
        {
            Vm(text);
        }
    }

    /// <param name="text"><c>NAME</c> or <c>NAME@NODE</c>.</param>
    private void Vm(string text)
    {
        string name = ObjectName.Check(text.Split('@')[0], "VM");
        if (!account.Covers(name))
        {
            throw Denied($"use VM '{name}'", "a pattern that matches the VM");
        }
    }

    private void OnlyAdmins(bool isRequested, string action)
    {
        if (isRequested)
        {
            throw Denied(action, "the role admin");
        }
    }

    private void OnlyWithAllVms(bool isRequested, string action)
    {
        if (isRequested && account.Vms is not null)
        {
            throw Denied(action, "the role operator for all VMs");
        }
    }

    private RefusedException Denied(string action, string requirement) => new(
        ErrorCode.PermissionDenied,
        $"{Account.NameOf(account.Role)} '{account.Name}' may not {action}",
        [$"this needs {requirement}", .. account.Vms is { } vms ? [$"allowed VMs: {string.Join(", ", vms)}"] : Array.Empty<string>()]);
}

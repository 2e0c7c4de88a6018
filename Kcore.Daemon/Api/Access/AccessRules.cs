using System.Collections.Immutable;
using System.Text.Json;
using Kcore.Contracts;
using Kcore.Daemon.Accounts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Validation;
using Kcore.Daemon.Requests;
using Microsoft.AspNetCore.Http;

namespace Kcore.Daemon.Api.Access;

/// <summary>Decides what a viewer or an operator may request. Each check throws a <see cref="RefusedException"/>.</summary>
/// <param name="present">The VM that the request changes. What it has already needs no further rights.</param>
internal sealed class AccessRules(Account account, VmDetail? present = null)
{
    /// <summary>Limits the worker of an operator's job to the VMs of this job. A restore would also bring back networks, ports and groups.</summary>
    public static void CheckJob(string user, ImmutableArray<string> vms, HttpRequest request)
    {
        if (!request.Path.StartsWithSegments(Routes.Vms, StringComparison.Ordinal) && !request.Path.StartsWithSegments(Routes.Disks, StringComparison.Ordinal))
        {
            if (!HttpMethods.IsGet(request.Method))
            {
                throw Errors.Denied(
                    $"'{user}' may not restore networks, forwarded ports, firewall groups or schedules", "this needs the role admin");
            }
        }
        else if (request.RouteValues["name"] is string vm && !vms.Contains(vm, StringComparer.Ordinal))
        {
            throw Errors.Denied($"the backup belongs to VM '{vm}', which the request of '{user}' does not name");
        }
    }

    /// <summary>
    /// Checks a VM that the worker of an operator's job creates. A clone would be a further trunk, and a backup can have VLANs that an admin has taken away.
    /// </summary>
    /// <param name="changesNetworks">An admin has allowed spoofing only on the networks of the original.</param>
    public static void CheckJob(string user, CreateVmRequest? request, bool changesNetworks)
    {
        if (request?.Devices is { IsDefaultOrEmpty: false })
        {
            throw Errors.Denied($"'{user}' may not assign devices of the host", "this needs the role admin");
        }

        if (changesNetworks && (request?.Nics ?? []).FirstOrDefault(nic => nic.AllowSpoofing == true) is { } spoofing)
        {
            throw Errors.Denied(
                $"'{user}' may not create VM '{request!.Name}' with a NIC that can spoof on network '{spoofing.Network}'",
                "this needs the role admin", "on the networks of its original, the VM keeps this permission");
        }

        if ((request?.Nics ?? []).FirstOrDefault(nic => GivesVlans(nic.Vlans)) is { } trunk)
        {
            throw Errors.Denied(
                $"'{user}' may not create VM '{request!.Name}' with the VLANs {trunk.Vlans} on network '{trunk.Network}'",
                "this needs the role admin",
                "a clone with --network has no VLANs, and neither has a VM that is restored to another network");
        }
    }

    /// <summary>Checks the role, and the names in the path and in the query.</summary>
    public void CheckRoute(ApiRoute route, HttpRequest request)
    {
        if (!route.Admits(account))
        {
            throw Denied($"use {route.Method} {route.Path}", route.Requirement);
        }

        if (route.NamesVm)
        {
            Vm((string?)request.RouteValues["name"] ?? "");
        }

        foreach (string? vm in request.Query["vm"].Concat(request.Query["guest"]).Concat(request.Query["replaces"])
            .Append((string?)request.RouteValues["vm"]))
        {
            OptionalVm(vm);
        }

        foreach (string? disk in request.Query["disk"])
        {
            PlainName(disk, "disk");
        }
    }

    /// <summary>The name does not prove the owner: shop-db-data can be the disk db-data of the VM shop.</summary>
    /// <param name="found">The kept disks of all nodes that have this name.</param>
    public void CheckKeptDisk(string name, DiskInfo[] found)
    {
        if (found.Length == 0 || !found.All(disk => account.Covers(disk.FormerVm)))
        {
            throw Denied($"use the detached disk '{name}'", "a pattern that matches the VM that had the disk");
        }
    }

    public void CheckTask(TaskInfo task)
    {
        OnlyAdmins(!Sight.IsVmTask(task.Kind), $"follow or cancel a task of the kind {task.Kind}");
        Vm(task.Subject);
    }

    /// <summary>Uses the parser of the handlers, so that both see the same request. An empty body names nothing.</summary>
    public static object? Parse(Type type, ReadOnlySpan<byte> body)
    {
        try
        {
            return body.IsEmpty ? null : RequestJson.Parse(body, ApiJson.Default.Options.GetTypeInfo(type));
        }
        catch (FormatException e)
        {
            throw Errors.Invalid($"the request body is not text: {e.Message}");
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

    public void Check(object? request)
    {
        switch (request)
        {
            case CreateVmRequest create:
                Creation(create);
                break;
            case SetVmRequest set:
                OptionalVm(set.After);
                InheritedGroups(set.InheritedGroups);
                Images(set.Isos);
                OnlyAdmins(set.AllowSpoofing == true, "allow spoofing");
                OnlyAdmins(GivesVlans(set.Vlans), "give VLANs to a NIC");
                OnlyAdmins(set is not { Controller: null, BootDisk: null, Tpm: null }, "choose the emulated hardware");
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
                OnlyWithAllVms(copy.Settings?.InheritedGroups is not null, "choose the firewall groups that a clone inherits");
                Check(copy.Settings);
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
                OnlyAdmins(restore.ReadOnly == true, "read a backup in place");
                break;
            case AttachDiskRequest attach:
                OnlyAdmins(attach.BackupFile is not null, "name a file of a backup");
                break;
            case SetPasswordRequest or SetTotpRequest or SetGroupRequest or MoveDiskRequest:
            case null or StopVmRequest or MoveVmRequest or SnapshotRequest or RollbackRequest or SetDiskRequest or CreateGroupRequest:
                break;
            default:
                throw Denied("send this request", "the role admin");
        }
    }

    private void Creation(CreateVmRequest request)
    {
        Vm(request.Name);
        OptionalVm(request.After == present?.Spec?.After ? null : request.After);
        InheritedGroups(request.InheritedGroups);
        Images(request.Disks, present?.Spec?.Disks);
        Images(request.Isos, present?.Spec?.Isos);
        OnlyAdmins(request.Hardware is not null && HardwareOf(request) != HardwareOf(present?.Spec), "choose the emulated hardware");
        OnlyAdmins(request.Devices is { IsDefault: false } devices && !devices.SequenceEqual(present?.Spec?.Devices ?? []), "assign devices of the host");
        foreach ((int position, VmNicRequest nic) in (request.Nics ?? []).GroupBy(NetworkOf, StringComparer.Ordinal).SelectMany(same => same.Index()))
        {
            Check(ChangesOf(nic, position));
        }
    }

    /// <summary>
    /// An added group can open a VM as well as a removed one, because a guest has the rules of all its groups. Those of which the VM is a
    /// member apply in any case, so they may be removed.
    /// </summary>
    private void InheritedGroups(string? text)
    {
        if (text is null)
        {
            return;
        }

        ImmutableArray<string> before = GroupList.Read(present?.Spec?.InheritedGroups), wanted = GroupList.Read(text);
        IEnumerable<string> memberships = (present?.Groups ?? []).Select(group => group.Name);
        bool adds = wanted.Except(before, StringComparer.Ordinal).Any();
        bool lifts = before.Except(wanted.Concat(memberships), StringComparer.Ordinal).Any();
        OnlyWithAllVms(adds || lifts, "change the firewall groups that a VM has inherited");
    }

    private static string HardwareOf(CreateVmRequest? request) =>
        JsonSerializer.Serialize(new CreateVmRequest { Name = "", Hardware = request?.Hardware }, ApiJson.Default.CreateVmRequest);

    private static string NetworkOf(VmNicRequest nic) => string.IsNullOrWhiteSpace(nic.Network) ? "default" : nic.Network.Trim();

    /// <summary>Leaves out what the present NIC on this network has already.</summary>
    /// <param name="position">Among the NICs on the network. An entry with the MAC of another position needs an admin.</param>
    private VmNicRequest ChangesOf(VmNicRequest nic, int position)
    {
        VmNicRequest? before = present?.Spec?.Nics?.Where(n => n.Network == nic.Network).ElementAtOrDefault(position);
        string? mac = present?.Nics.Where(n => n.Network == nic.Network && n.State != "Detaching").ElementAtOrDefault(position)?.Mac;
        return nic with
        {
            AllowSpoofing = before?.AllowSpoofing == true ? null : nic.AllowSpoofing,
            Vlans = before?.Vlans == nic.Vlans ? null : nic.Vlans,
            MacAddress = string.Equals(mac, nic.MacAddress?.Trim(), StringComparison.OrdinalIgnoreCase) ? null : nic.MacAddress,
        };
    }

    /// <summary>A path reads a file of the host, and a URL reaches whatever the host reaches. Both contain a slash, and no name of an image does.</summary>
    private void Images(ImmutableArray<VmDiskRequest>? disks, ImmutableArray<VmDiskRequest>? before = null) => OnlyAdmins(
        (disks ?? []).Any(d => d.Image?.Contains('/', StringComparison.Ordinal) == true
            && !(before ?? []).Any(b => ShownUrl.Names(d.Image, b.Image))),
        "use a path or a URL as image or ISO file");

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
            throw Denied($"use VM '{name}'", "a pattern that matches the VM").AboutVm(name);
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

    private RefusedException Denied(string action, string requirement) => Errors.Denied(
        $"{Account.NameOf(account.Role)} '{account.Name}' may not {action}",
        [$"this needs {requirement}", .. account.Vms is { } vms ? [$"allowed VMs: {string.Join(", ", vms)}"] : Array.Empty<string>()]);
}

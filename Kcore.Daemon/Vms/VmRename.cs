using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Validation;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Nics;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Running;
using Kcore.Daemon.Vms.Schedules;

namespace Kcore.Daemon.Vms;

/// <summary>Renames a stopped VM. The new name is stored first, so after a crash the daemon continues. Until the end, the VM occupies both names.</summary>
internal sealed class VmRename(
    ICatalog catalog, VmAdmission admission, VmTable table, LocalVms locals, VmJobs jobs, VmReports reports, VmRunner runner, NicRenames nics,
    VmDirectories directories)
{
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(60);

    private readonly VmFolders _folders = new(directories);

    public async Task<VmReceipt> RunAsync(string name, RenameVmRequest request, CancellationToken token)
    {
        VmRecord vm = locals.FindReady(name);
        string newName = ObjectName.CheckNew(request.Name, "VM");
        if (newName == name)
        {
            return reports.Receipt("unchanged", vm, []);
        }

        LocalVm local = locals.Of(vm);
        ImmutableArray<string> warnings = [.. StaleReferences(vm, newName)];
        using (jobs.Begin(name, Job.Rename, token))
        using (jobs.Begin(newName, Job.Rename, token))
        {
            locals.Edit(vm, present => Begin(present, local.Status.Current, newName));
        }

        VmSet after = await local.WithinAsync(t => table.Current.WhenAsync(s => s.Find(vm.Id)?.NewName != newName, t), Limit, token);
        VmRecord renamed = after.Find(vm.Id) is { } found && found.Name == newName ? found : locals.Find(newName);
        LocalVm next = locals.Of(renamed);
        await next.WithinAsync(t => next.Status.WhenAsync(s => s.State != VmState.Starting, t), Limit, token);
        return new VmReceipt("renamed", reports.Summarise(renamed), [], warnings);
    }

    /// <summary>Renames the parts of a VM, and then its record. The next start is prepared under the new name.</summary>
    /// <param name="vm">A VM in the phase <see cref="VmPhase.Renaming"/>.</param>
    public async Task<TimeSpan> TurnAsync(VmRecord vm, LocalVm local, CancellationToken token)
    {
        (VmFiles files, string newName) = (directories.Of(vm.Name), vm.NewName!);
        if (Host.Files.Exists(files.Start))
        {
            // The file has the old paths.
            await runner.HoldAsync(vm, files, "it is being renamed", token);
        }

        await runner.ShutDownAsync(vm, files, token);
        await runner.RemoveAsync(vm, table.Current.Current.Records.Values, token);
        foreach (VmNic nic in vm.Nics)
        {
            await nics.RenameAsync(nic.Network, vm.Name, newName, token);
        }

        _folders.Rename(vm, newName);
        local.Event("VmRenamed", $" was renamed to {newName}");
        table.Rename(vm);
        return TimeSpan.Zero;
    }

    private VmRecord Begin(VmRecord vm, VmStatus status, string newName)
    {
        admission.CheckRename(vm, newName);
        if (vm.IsWanted || status.State != VmState.Stopped)
        {
            throw new RefusedException(ErrorCode.FailedPrecondition, $"VM '{vm.Name}' must be stopped to be renamed", next: $"kctl stop vm {vm.Name}");
        }

        if (vm.Protection is not null)
        {
            throw new RefusedException(
                ErrorCode.FailedPrecondition,
                $"VM '{vm.Name}' cannot be renamed while another node keeps a copy under this name",
                [$"kctl set vm {newName} --protect makes a new copy afterwards"],
                $"kctl set vm {vm.Name} --protect=false");
        }

        _folders.CheckRename(vm, newName);
        return vm with { Phase = VmPhase.Renaming, NewName = newName };
    }

    /// <summary>Returns a warning for each object that applies to the VM only under its old name.</summary>
    private IEnumerable<string> StaleReferences(VmRecord vm, string newName)
    {
        CatalogView view = catalog.Current.Current.View;
        return
        [
            .. from left in view.Groups
               where left.Includes(vm.Name) && !left.Includes(newName)
               select $"the rules of group '{left.Name}' no longer apply to the VM; they do after: kctl set group {left.Name} --member {newName}",
            .. from port in reports.Describe(vm).Published ?? []
               let outside = $"{port.Rule.Split(':')[^3]}/{port.Rule.Split('/')[^1]}"
               select $"the published port {port.Rule} has the old name; to change it: kctl unpublish {outside} --network {port.Network}, "
                   + $"then kctl publish {port.Rule.Replace($":{vm.Name}:", $":{newName}:", StringComparison.Ordinal)}",
            .. from other in view.Vms
               where other.Fact.After == vm.Name
               select $"VM '{other.Fact.Name}' waits for the old name when it starts; to change it: kctl set vm {other.Fact.Name} --after {newName}",
            .. from schedule in BackupSchedule.All(view)
               let named = schedule.Spec.Vms ?? []
               where named.Contains(vm.Name) && !named.Contains(newName)
               select $"backup '{schedule.Name}' no longer includes the VM; it does after: "
                   + $"kctl set backup {schedule.Name} --vm {string.Join(" --vm ", named.Replace(vm.Name, newName, StringComparer.Ordinal))}",
        ];
    }
}

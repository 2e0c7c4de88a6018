using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.Validation;
using Kcore.Daemon.Events;
using Kcore.Daemon.Nics;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Running;

namespace Kcore.Daemon.Vms.Commands;

/// <summary>Renames a stopped VM. The new name is stored first, so after a crash the daemon continues. Until the end, the VM occupies both names.</summary>
internal sealed class VmRename(
    LocalNode self, ICatalog catalog, VmAdmission admission, VmTable table, LocalVms locals, VmJobs jobs, VmReports reports, VmRunner runner, NicRenames nics,
    IVmReferences references, VmDirectories directories, TimeProvider time)
{
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(60), Publication = TimeSpan.FromSeconds(5);

    private readonly VmFolders _folders = new(directories);

    public async Task<VmReceipt> RunAsync(string name, RenameVmRequest request, CancellationToken token)
    {
        await admission.AwaitElectionAsync(token);
        VmRecord vm = locals.FindReady(name);
        string newName = ObjectName.CheckNew(request.Name, "VM");
        if (newName == name)
        {
            return reports.Receipt("unchanged", vm, []);
        }

        LocalVm local = locals.Of(vm);
        ImmutableArray<string> warnings = [.. ReferencesOf(vm, newName).NewGroups];
        using (await jobs.BeginAsync(name, Job.Rename, token))
        using (jobs.Begin(newName, Job.Rename, token))
        {
            locals.Edit(vm, present => Begin(present, local.Status.Current, newName));
        }

        VmSet after = await local.WithinAsync(t => table.Current.WhenAsync(s => s.Find(vm.Id)?.NewName != newName, t), Limit, token);
        VmRecord renamed = after.Find(vm.Id) is { } found && found.Name == newName ? found : locals.Find(newName);
        LocalVm next = locals.Of(renamed);
        await next.WithinAsync(t => next.Status.WhenAsync(s => s.State != VmState.Starting, t), Limit, token);

        // The next command may give the old name to another VM, and checks it in the catalog. A late catalog is no error.
        await catalog.Current.WhenAsync(now => !vm.Nics.Any(nic => Lists(now, nic.Network, nic.NameIn(name))), Publication, time, token);
        return new VmReceipt("renamed", reports.Summarise(renamed), [], [.. warnings, .. ReferencesOf(vm, newName).Stale]);
    }

    /// <summary>Renames the parts of a VM, the references to it, and then its record. The next start is prepared under the new name.</summary>
    /// <param name="vm">A VM in the phase <see cref="VmPhase.Renaming"/>.</param>
    public async Task<TimeSpan> TurnAsync(VmRecord vm, LocalVm local, CancellationToken token)
    {
        (VmFiles files, string newName) = (directories.Of(vm), vm.NewName!);
        if (Host.Files.Exists(files.Start))
        {
            // The file has the old paths.
            await runner.HoldAsync(vm, files, "it is being renamed", token);
        }

        await runner.ShutDownAsync(vm, files, token);
        await runner.RemoveAsync(vm, table.Current.Current.Records.Values, token);
        foreach (VmNic nic in vm.Nics)
        {
            await nics.RenameAsync(nic.Network, nic.NameIn(vm.Name), nic.NameIn(newName), token);
        }

        _folders.Rename(vm, newName);
        await references.RenameAsync(vm, token);

        // After a crash, no caller gets the warnings.
        local.Event(EventTypes.VmRenamed, string.Join("; ", [$" was renamed to {newName}", .. ReferencesOf(vm, newName).Stale]));
        table.Rename(vm);
        return TimeSpan.Zero;
    }

    /// <summary>Refuses a VM that runs or has a replica. The error names both obstacles, and suggests the outage last.</summary>
    internal static void CheckState(string name, string newName, bool isRunning, bool isProtected)
    {
        string afterwards = $"kctl set vm {newName} --protect makes a new replica afterwards";
        if (isRunning && isProtected)
        {
            throw Errors.Precondition(
                $"VM '{name}' must be stopped and without high availability to be renamed",
                Remedy.Unprotect(name), $"the rename also needs {Remedy.Stop(name)}", afterwards);
        }

        if (isProtected)
        {
            throw Errors.Precondition(
                $"VM '{name}' cannot be renamed while another node keeps a replica under this name", Remedy.Unprotect(name), afterwards);
        }

        if (isRunning)
        {
            throw Errors.Precondition($"VM '{name}' must be stopped to be renamed", Remedy.Stop(name));
        }
    }

    private VmRecord Begin(VmRecord vm, VmStatus status, string newName)
    {
        admission.CheckRename(vm, newName);
        _folders.CheckRename(vm, newName);

        // This check is last, so that no user stops a VM for a rename that is then refused for another reason.
        CheckState(vm.Name, newName, isRunning: vm.IsWanted || status.State != VmState.Stopped, isProtected: vm.Protection is not null);
        return vm with { Phase = VmPhase.Renaming, NewName = newName };
    }

    private bool Lists(CatalogSnapshot now, string network, string nic) => now.View.AllNetworks
        .Any(found => found.Name == network && now.View.NicsOf(found.Uid).Any(n => n.Node == self.Id && n.Fact.Name == nic));

    private ReferenceRules ReferencesOf(VmRecord vm, string newName) => new(vm, newName, self.Id, catalog.Current.Current);
}

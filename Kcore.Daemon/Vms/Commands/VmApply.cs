using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Events;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Requests;
using Kcore.Daemon.Vms.Running;

namespace Kcore.Daemon.Vms.Commands;

/// <summary>How a request for a VM is applied. The planned things will exist before the real run, so only a dry run has them.</summary>
internal sealed record ApplyOptions
{
    public bool IsDryRun { get; init; }

    /// <summary>A VM of this name is changed to match.</summary>
    public bool Updates { get; init; }

    /// <summary>A dry run gets the images into the cache, because only that verifies a download.</summary>
    public bool Pulls { get; init; }

    /// <summary>The VM that the caller will delete first.</summary>
    public string? Replaces { get; init; }

    /// <summary>The caller will send the disks, so the VM needs no image.</summary>
    public bool IsDiskPlanned { get; init; }

    /// <summary>With <see cref="IsDiskPlanned"/>: the caller will not take other addresses than those of the request.</summary>
    public bool AreAddressesPlanned { get; init; }

    /// <summary>The NICs on these networks cannot be checked yet.</summary>
    public ImmutableArray<string> PlannedNetworks { get; init; } = [];

    /// <summary>The data on each disk that the caller will send.</summary>
    public ImmutableArray<long> PlannedBytes { get; init; } = [];
}

/// <summary>Creates a VM on this node, or makes one match a request, as for <c>kctl apply</c>.</summary>
internal sealed class VmApply(
    LocalNode self, LocalVms locals, VmPlanner planner, VmService vms, VmReports reports, VmChanges settings, VmPrechecks prechecks,
    DiskService disks, VmNicService nics, DeviceService devices, EventLog events)
{
    /// <param name="request">The checked <paramref name="body"/>.</param>
    /// <returns>Null if this node has no such VM.</returns>
    public async Task<VmReceipt?> UpdateAsync(CreateVmRequest body, VmRequest request, ApplyOptions options, CancellationToken token)
    {
        request = await prechecks.WithStoredDigestAsync(nics.Numbered(request), token);
        if (await settings.UpdateAsync(body, request, options.IsDryRun, token) is not { } compared)
        {
            return null;
        }

        if (options.IsDryRun)
        {
            await prechecks.CheckChangeAsync(
                locals.Find(request.Name), request, body.Nics is { IsDefaultOrEmpty: false } ? Checkable(request, options) : [], token);
        }

        VmReceipt receipt = await disks.AddMissingAsync(body, request, compared, options.IsDryRun, token);
        receipt = await nics.ApplyAsync(body, request, receipt, options.IsDryRun, token);
        return await devices.ApplyAsync(body, receipt, options.IsDryRun, token);
    }

    /// <param name="request">The checked <paramref name="body"/>.</param>
    /// <param name="report">Gets the progress, and the receipt.</param>
    public async Task CreateAsync(CreateVmRequest body, VmRequest request, ApplyOptions options, Func<VmProgress, Task> report, CancellationToken token)
    {
        Witnesses.Exclude(self, "VMs");
        if (options.IsDryRun)
        {
            request = request with { Nics = Checkable(request, options) };
            disks.CheckSpace(request, options.PlannedBytes);
        }

        await prechecks.CheckNewAsync(body, request, options, token);
        VmPlan plan = await planner.PlanAsync(request, options.IsDryRun ? options.Replaces : null, token);
        if (options.IsDryRun)
        {
            var expected = new VmReceipt("created", reports.Summarise(plan.Record), [], [.. plan.DiskWarnings, .. plan.Warnings]);
            await report(new VmProgress { Vm = expected });
            return;
        }

        using IDisposable onBehalf = events.Actors.Begin(EventActors.Current, request.Name, [EventTypes.VmCreated, EventTypes.VmStarted]);
        await report(new VmProgress { Vm = await vms.CommitAsync(plan, report, token) });
    }

    private static ImmutableArray<VmNic> Checkable(VmRequest request, ApplyOptions options) =>
        request.Nics.RemoveAll(nic => options.PlannedNetworks.Contains(nic.Network));
}

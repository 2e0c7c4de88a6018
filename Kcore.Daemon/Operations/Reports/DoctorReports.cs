using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Dataplane.Probes.Links;
using Kcore.Daemon.Findings;
using Kcore.Daemon.Operations.Health;
using Kcore.Daemon.Operations.Networks;
using Kcore.Daemon.Vms.Devices;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Requests;

namespace Kcore.Daemon.Operations.Reports;

/// <summary>
/// Reports all findings of this node by check, and the current differences of its kernel. It sends no packets, because the paths to other nodes are probed
/// continuously.
/// </summary>
internal sealed class DoctorReports(
    LocalNode self, NodeFindings findings, PlanReports plans, ICatalog catalog, HostDevices devices, KernelFiles kernel,
    VmDirectories directories, VmTable table)
{
    public async Task<DoctorReport> ReportAsync(CancellationToken token)
    {
        // Unequal processors are no problem to solve, so the status and the alerts do not have them.
        IEnumerable<Finding> laggards = ProcessorChoice.Of(catalog.Current.Current).Laggards();
        ImmutableArray<DoctorCheck> checks = Checks.Of([.. findings.Current, .. laggards, .. await DriftAsync(token)]);

        // Most hosts need no IOMMU, so this is a note and no finding.
        string? iommu = devices.IommuAdvice is { } advice ? $"the IOMMU is off, so no VM can get a PCI device; to switch it on: {advice}" : null;
        string? link = LinkReports.Suggestion(self.Id, Catalog.Networks.HostSubnets.Read().Select(s => s.Subnet), catalog.Current.Current);
        return new DoctorReport(
            self.Name,
            checks.All(c => c.Result != "failed"),
            [.. checks.Select(c => c with { Note = NoteOf(c.Name) })]);

        string? NoteOf(string check) => check switch { "host" => iommu, "paths" => link, "disk" => XfsAdvice(), _ => null };
    }

    /// <summary>A change of the file system is easy only before the first VM.</summary>
    private string? XfsAdvice() =>
        !self.IsWitness && table.Current.Current.Records.IsEmpty
        && Mount.Of(directories.Data, kernel.Lines("/proc/self/mountinfo"))?.Type == "ext4"
            ? $"{directories.Data} is on ext4, where each snapshot and clone copies its disks; "
                + "they share their blocks if you mount XFS there before the first VM"
            : null;

    private async Task<ImmutableArray<Finding>> DriftAsync(CancellationToken token)
    {
        try
        {
            Contracts.PlanReport plan = await plans.ReportAsync(token);
            ImmutableArray<Finding> steps = [.. plan.Steps.Where(s => s.Op != "held").Select(s => Drift($"{s.Op} {s.Object} {s.Device} {s.Detail}"))];
            return steps.IsEmpty ? [] : steps.Add(Drift("it is repaired at once, so the next check may find nothing"));
        }
        catch (RefusedException e)
        {
            return [Drift(e.Message) with { Next = Remedy.ShowStatus }];
        }
    }

    private static Finding Drift(string text) => FindingKinds.KernelDiffers.For(text);
}

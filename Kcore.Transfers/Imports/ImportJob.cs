using System.Collections.Immutable;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Transfers.Disks;
using Kcore.Transfers.Formats;

namespace Kcore.Transfers.Imports;

/// <summary>Creates a stopped VM with the disks and the hardware that it had on another hypervisor.</summary>
/// <param name="Path">A single <c>-</c> stands for standard input.</param>
public sealed record ImportJob(string Path, ImportChoices Choices)
{
    /// <summary>Opens standard input. Null if it is a terminal.</summary>
    public Func<Stream>? Input { get; init; }

    public string? TargetNode { get; init; }

    /// <summary>Bytes per second. Null is no limit.</summary>
    public long? Limit { get; init; }

    /// <summary>If true, the job makes all checks and creates nothing.</summary>
    public bool IsDryRun { get; init; }

    /// <inheritdoc cref="ImportSources.IsArchiveOnly"/>
    internal bool IsArchiveOnly { get; init; }

    /// <summary>Reports the plan before it copies anything.</summary>
    /// <exception cref="ProblemException">The VM was not created. Nothing of it is left.</exception>
    public ImportOutcome Run(TransferContext context) => Run(context, summary =>
    {
        Announce(context.Report, "Kept", summary.Kept);
        Announce(context.Report, "Changed", summary.Changed);
        Announce(context.Report, "Lost", summary.Lost);
    });

    /// <param name="onPlan">Called before the checks that depend on the cluster.</param>
    internal ImportOutcome Run(TransferContext context, Action<ImportSummary> onPlan)
    {
        using var sources = new ImportSources(context, Choices) { IsArchiveOnly = IsArchiveOnly };
        IImportSource source = sources.Open(Path, Input);
        ImmutableArray<NetworkSummary> networks = context.Client.ListNetworks(all: true).Value;
        ImmutableHashSet<string> forTrunks = [.. networks.Where(n => n is { AllNodes: true, Vlan: 0 }).Select(n => n.Name)];
        var plan = new ImportPlan(source.Vm, Choices with { TrunkNetworks = forTrunks }, source.Sizes);
        CreateVmRequest request = plan.Request with { TargetNode = TargetNode };
        ImmutableArray<string> kept = [.. plan.Kept], changed = [.. plan.Changed], lost = [.. plan.Lost.Distinct(StringComparer.Ordinal)];
        onPlan(new ImportSummary(request.Name, [.. source.Vm.Nics.Select(n => new ImportedNic(n.Key, n.Nic.Network!))], kept, changed, lost));
        CheckNetworks(networks, source.Vm);
        Reply<VmReceipt> planned = VmFromDisk.Check(context, request, source.DataBytes());
        return new ImportOutcome(IsDryRun ? planned : Create(context, source, request), plan.Request, kept, changed, lost);
    }

    private static void Announce(IReport report, string title, IEnumerable<string> lines)
    {
        report.Note($"{title}:");
        foreach (string line in lines.DefaultIfEmpty("nothing"))
        {
            report.Note($"  {line}");
        }
    }

    /// <summary>The node would refuse these networks too, but it does not know their old names.</summary>
    private void CheckNetworks(ImmutableArray<NetworkSummary> networks, ForeignVm vm)
    {
        HashSet<string?> existing = [.. networks.Select(n => n.Name)];
        if (vm.Nics.Find(n => Choices.NetworkOf(n) == n.Nic.Network && !existing.Contains(n.Nic.Network)) is { } unmapped)
        {
            throw ProblemException.Invalid(
                $"{unmapped.Key} was on '{unmapped.Nic.Network}', and the cluster has no network of this name",
                "kctl get networks",
                $"--network {ShellWord.Of($"{unmapped.Nic.Network}=NETWORK")} chooses one");
        }

        if (vm.Nics.GroupBy(Choices.NetworkOf, StringComparer.Ordinal).FirstOrDefault(nics => nics.Skip(1).Any()) is { } shared)
        {
            throw ProblemException.Invalid(
                $"{string.Join(" and ", shared.Select(n => n.Key))} would be on network '{shared.Key}', and a VM has one NIC on each network",
                "kctl get networks",
                $"--network {shared.Last().Key}=NETWORK chooses another one, and --network {shared.Last().Key}=none leaves the NIC out");
        }
    }

    private Reply<VmReceipt> Create(TransferContext context, IImportSource source, CreateVmRequest request)
    {
        var upload = new DiskUpload(context, request);
        return upload.OrUndo(next: "kctl get vms", () =>
        {
            FirmwareState firmware = source.CopyTo(upload, context.PaceOf(Limit));
            upload.Complete(FirmwareState.Packed(firmware.Variables), FirmwareState.Packed(firmware.Tpm), new UploadOrigin());
            return upload.Create(request);
        });
    }
}

/// <param name="Kept">What the VM has as before, as lines for people. The same holds for the other two lists.</param>
public sealed record ImportOutcome(
    Reply<VmReceipt> Receipt, CreateVmRequest Spec, ImmutableArray<string> Kept, ImmutableArray<string> Changed, ImmutableArray<string> Lost);

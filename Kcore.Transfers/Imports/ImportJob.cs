using System.Collections.Immutable;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Transfers.Disks;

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
        int harmless = summary.HarmlessLosses ?? 0;
        string[] counted = harmless == 0 ? [] : [$"minor settings: {harmless}, which -o json lists"];
        Announce(context.Report, "Lost", [.. summary.Lost.SkipLast(harmless), .. counted]);
    });

    /// <param name="onPlan">Called before the checks that depend on the cluster.</param>
    internal ImportOutcome Run(TransferContext context, Action<ImportSummary> onPlan)
    {
        // The dialog of the web UI repeats its dry run after each change, so that run must not read whole disks.
        using var sources = new ImportSources(context, Choices) { IsArchiveOnly = IsArchiveOnly, IsPreview = IsArchiveOnly && IsDryRun };
        IImportSource source = sources.Open(Path, Input);
        ImmutableArray<NetworkSummary> networks = context.Client.ListNetworks(all: true).Value;
        IEnumerable<NetworkSummary> lans = context.Client.ListNetworks(specs: true).Value
            .Where(n => n.Spec is not ({ EnableOutboundNat: true } or { Uplink: "none" }));
        ImmutableHashSet<string> forTrunks = [.. lans.Where(n => n is { Type: "bridge", Vlan: 0 }).Select(n => n.Name)];
        var plan = new ImportPlan(source.Vm, Choices with { TrunkNetworks = forTrunks }, source.Sizes, DevicesFor(context, source.Vm));
        CreateVmRequest request = plan.Request with { TargetNode = TargetNode };
        ImmutableArray<ImportedNic> nics = [.. source.Vm.Nics.Select(n => new ImportedNic(n.Key, n.Nic.Network!))];
        var summary = new ImportSummary(request.Name, nics, [.. plan.Kept], [.. plan.Changed], [.. plan.Lost])
        {
            HarmlessLosses = plan.HarmlessLosses,
            BeforeStart = plan.BeforeStart,
        };
        onPlan(summary);
        CheckNetworks(networks, source.Vm);
        Reply<VmReceipt> planned = Check(context, request, source.DataBytes());
        if (!sources.IsPreview && Inspect(source) is { } version)
        {
            CheckTpm(context, request, version);
        }

        return new ImportOutcome(IsDryRun ? planned : Create(context, source, request), plan.Request, summary);
    }

    /// <summary>Asks the node whether it would create the VM with these MACs and addresses.</summary>
    private static Reply<VmReceipt> Check(TransferContext context, CreateVmRequest request, IEnumerable<long>? bytes) =>
        context.Client.CreateVm(
            request, new DryRun { PlannedDisk = true, PlannedBytes = bytes?.ToImmutableArray(), PlannedAddresses = true });

    /// <summary>Asks under another name, because the disks of the VM may be arriving.</summary>
    private static void CheckTpm(TransferContext context, CreateVmRequest request, int version) =>
        VmFromDisk.Check(context, VmFromDisk.StandIn(request) with { Hardware = request.Hardware! with { TpmStateVersion = version } });

    private static int? Inspect(IImportSource source)
    {
        try
        {
            return source.Inspect();
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw ProblemException.Invalid($"a file of the VM cannot be read: {e.Message}");
        }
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
                Remedy.ListNetworks,
                $"--network {ShellWord.Of($"{unmapped.Nic.Network}=NETWORK")} chooses one");
        }
    }

    /// <returns>Null if no device may be mapped: the VM has none, the file is an upload, or the node does not list its devices for this user.</returns>
    private ImmutableArray<DeviceInfo>? DevicesFor(TransferContext context, ForeignVm vm)
    {
        if (vm.Devices.Count == 0 || IsArchiveOnly)
        {
            return null;
        }

        try
        {
            return context.Client.ListDevices(TargetNode ?? context.Client.GetStatus().Value.Node).Value.Devices;
        }
        catch (ProblemException failure) when (failure.Kind == FailureKind.Request)
        {
            return null;
        }
    }

    private Reply<VmReceipt> Create(TransferContext context, IImportSource source, CreateVmRequest request)
    {
        var upload = new DiskUpload(context, request);
        return upload.OrUndo(next: Remedy.ListVms, () =>
        {
            FirmwareState firmware = source.CopyTo(upload, context.PaceOf(Limit), version => CheckTpm(context, request, version));
            upload.Complete(FirmwareState.Packed(firmware.Variables), FirmwareState.Packed(firmware.Tpm), new UploadOrigin());
            return upload.Create(request);
        });
    }
}

public sealed record ImportOutcome(Reply<VmReceipt> Receipt, CreateVmRequest Spec, ImportSummary Summary);

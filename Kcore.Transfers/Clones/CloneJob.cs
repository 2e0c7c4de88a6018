using System.Collections.Immutable;
using System.Text.Json;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Transfers.Disks;

namespace Kcore.Transfers.Clones;

/// <summary>Creates a VM on the serving node as the clone of another one, or of a snapshot.</summary>
/// <param name="Source">A VM, or one of its snapshots as VM/SNAPSHOT.</param>
/// <param name="Settings">The name of the clone, and the settings in which it differs.</param>
public sealed record CloneJob(string Source, CreateVmRequest Settings)
{
    /// <inheritdoc cref="CopyVmRequest.AllowSpoofing"/>
    public bool? AllowSpoofing { get; init; }

    /// <summary>Returns the request for a clone: what the user has given, and the rest from the original. Addresses and MACs are never copied.</summary>
    /// <param name="source">As <see cref="Source"/>.</param>
    public static CreateVmRequest RequestFor(KcoreClient client, string source, CreateVmRequest given)
    {
        string original = source.Split('/')[0];
        CreateVmRequest known = SpecOf(client, original);
        if (source == original)
        {
            return RequestFor(known, given);
        }

        ImmutableArray<VmDiskRequest> present = known.Disks ?? [];
        IEnumerable<VmDiskRequest> ofSnapshot = RemoteDisk.FurtherOf(client, source).Select(WithPresentSettings);
        return RequestFor(known with { Disks = [.. present.Where(d => d.Name is null), .. ofSnapshot] }, given);

        // A snapshot names no storage for the usual directory. In a request, that would mean the storage of the VM.
        VmDiskRequest WithPresentSettings(VmDiskRequest disk) => present.FirstOrDefault(d => d.Name == disk.Name) is { } now
            ? disk with { StorageName = disk.StorageName ?? now.StorageName, Backup = now.Backup }
            : disk;
    }

    internal static CreateVmRequest RequestFor(CreateVmRequest known, CreateVmRequest given) =>
        VmField.FillFrom(given, known) with
        {
            Labels = known.Labels?.SetItems(given.Labels ?? LabelText.None) ?? given.Labels,
            Nics = given.Nics is { } nics
                ? [.. nics.Select((nic, i) => InPlaceOf(known.Nics?.ElementAtOrDefault(i), nic))]
                : [.. (known.Nics ?? []).Select(n => n with { Ip = null, MacAddress = null })],
            Disks = known.InStorage(given.StorageName).Disks,
            Boot = given.Boot,

            // Run adds those of the original. An operator may not name them in the dry run of a manifest.
            InheritedGroups = given.InheritedGroups,
            Hardware = given.Hardware ?? known.Hardware,
            SshKeys = given.SshKeys ?? known.SshKeys,

            // The disk may still have the keys that were replaced, and so may the user data.
            SshKeysRevision = given.UserData is null ? known.SshKeysRevision : null,
            PasswordHash = given.PasswordHash ?? (given.Password is null ? known.PasswordHash : null),
            UserData = given.UserData ?? known.UserData,
            AfterTimeoutSeconds = given.AfterTimeoutSeconds ?? (given.After is null ? known.AfterTimeoutSeconds : null),
        };

    /// <summary>Gives a NIC the card of the original, so that an imported guest recognises it.</summary>
    public static VmNicRequest InPlaceOf(VmNicRequest? original, VmNicRequest nic) =>
        nic with { Model = nic.Model ?? original?.Model, PciAddress = nic.PciAddress ?? original?.PciAddress };

    /// <summary>Returns the request that would create an existing VM.</summary>
    public static CreateVmRequest SpecOf(KcoreClient client, string vm) => client.GetVm(vm).Value.Spec
        ?? throw ProblemException.Invalid($"the node of VM '{vm}' cannot read its record of the VM", Remedy.ShowVm(vm));

    /// <exception cref="ProblemException">The VM was not created. Nothing of it is left.</exception>
    public Reply<VmReceipt> Run(TransferContext context)
    {
        CreateVmRequest request = RequestFor(context.Client, Source, Settings);
        request = request with { TargetNode = request.TargetNode ?? VmFromDisk.NodeApart(context, request) };
        if (AllowSpoofing is { } allow)
        {
            request = request with { Nics = [.. (request.Nics ?? []).Select(nic => nic with { AllowSpoofing = allow ? true : null })] };
        }

        string name = Source.Split('/')[0];
        CreateVmRequest original = SpecOf(context.Client, name);
        ImmutableArray<CreateGroupRequest> groups = [.. context.Client.ListGroups().Value.Select(group => group.Spec)];
        request = request with { InheritedGroups = request.InheritedGroups ?? CloneGroups.For(groups, original, request.Name) };
        CheckAddresses(context, request);
        VmDetail detail = context.Client.GetVm(name).Value;
        var seen = new CloneOriginal(original, CloneOriginal.WithoutDhcpIn(detail));
        (request, string[] precautions) =
            CloneLinks.ForNew(seen, request, CloneLinks.LansOf(context.Client), wanted => VmFromDisk.Check(context, wanted));

        // Guests name their data disks by their ports.
        string? ports =
            detail.Layout is { } layout ? JsonSerializer.Serialize(new VmLayout(layout.Ports), ApiJson.Default.VmLayout) : null;
        string[] dataDisks = [.. RemoteDisk.Further(request).Select(d => d.Name!)];
        var disks = new VmFromDisk(
            use => RemoteDisk.UseAll(context, Source, dataDisks, (name, disk) => use(name, new ServedContent(disk))),
            context.Client.GetUefiVariables(Source),
            new UploadOrigin { CloneOf = Source, Layout = ports });

        // The disks may be encrypted with a key in the TPM.
        disks = disks with { Tpm = VmFromDisk.Optional(() => context.Client.GetTpm(Source)), NeedsAddresses = true };
        disks = disks with { NeedsStorage = Settings.StorageName is not null };
        disks = disks with { LocalSource = IsOnServingNode(context.Client, request) ? Source : null };
        var warnings = new ReceiptWarnings(context.Report);
        NameLosses(context.Client, original, request, warnings);
        Reply<VmReceipt> receipt = disks.Create(context with { Report = warnings }, request);
        Array.ForEach(precautions, warnings.Warn);
        return warnings.AddTo(receipt);
    }

    private static void NameLosses(KcoreClient client, CreateVmRequest original, CreateVmRequest clone, IReport report)
    {
        CreateBackupRequest[] schedules = [.. client.ListSchedules().Value.Select(schedule => schedule.Spec)];
        IEnumerable<string> unscheduled = CloneLosses.OfSchedules(schedules, original.Name, schedules, clone.Name);
        foreach (string loss in CloneLosses.Of(original, clone).Concat(unscheduled))
        {
            report.Warn(loss);
        }

        if (CloneLosses.NoteOfAddresses(original, clone) is { } note)
        {
            report.Note(note);
        }
    }

    /// <summary>Whether the serving node has the original, and gets the clone.</summary>
    private bool IsOnServingNode(KcoreClient client, CreateVmRequest request)
    {
        string serving = client.GetVersion().Value.Node;
        string target = request.TargetNode is null ? serving : client.GetNode(request.TargetNode).Value.Summary.Name;
        return target == serving && client.GetVm(Source.Split('/')[0]).Value.Summary.Node == serving;
    }

    /// <summary>Refuses a taken or foreign address before the disks are transferred.</summary>
    private static void CheckAddresses(TransferContext context, CreateVmRequest request)
    {
        if (request.Nics?.Any(nic => nic.Ip is not null) == true)
        {
            context.Client.CreateVm(request.WithoutStorages(), new DryRun { PlannedDisk = true, PlannedAddresses = true });
        }
    }
}

using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Seed;

namespace Kcore.Daemon.Vms.Requests;

/// <summary>The differences between a VM and a request for it. Fields that the request omits do not count as different. Pure.</summary>
internal sealed record VmComparison(VmRecord Present)
{
    /// <summary>Names of differing fields that can be changed.</summary>
    public ImmutableArray<string> Changed { get; private init; } = [];

    /// <summary>Names of differing fields that cannot be changed.</summary>
    public ImmutableArray<string> Immutable { get; private init; } = [];

    /// <summary>Applies the changes to a record. It keeps what other commands have changed meanwhile.</summary>
    public Func<VmRecord, VmRecord> Apply { get; private init; } = vm => vm;

    /// <param name="asked">The original request, which shows which fields were given.</param>
    /// <param name="request">The same request after validation.</param>
    public static VmComparison Of(VmRecord vm, CreateVmRequest asked, VmRequest request)
    {
        VmComparison changes = new VmComparison(vm).AndSettings(asked).AndDisk(request.DiskBytes)
            .AndState(asked.DesiredState is null ? null : request.IsWanted).AndMachine(request.Hardware?.Machine, identity: null)
            .AndDrives(asked.Isos is null ? null : request.Isos, asked.Boot is null ? null : request.BootsFromIso)
            .AndNics(Having(n => n.AllowSpoofing), Having(n => n.Vlans), Having(n => n.Link))
            .AndAddresses(request.Nics)
            .AndHardware(request.Hardware?.Fixed, request.Nics.RemoveRange(ChosenModels.IgnoredIn(request.Nics, vm)));
        ImmutableArray<string> different = Differing(

            // The list itself can change (Networking.VmNicService).
            ("nics", request.Nics.Join(vm.Nics, n => n.Key, n => n.Key, (wanted, present) => (wanted, present), StringComparer.Ordinal)
                .Any(p => (p.wanted.Mac is { } mac && !mac.Equals(p.present.Mac))
                    || !p.present.HasCardOf(p.wanted with { Model = null }))),
            ("hardware", request.Hardware?.Matches(vm) == false),
            ("disks", !request.Image.Names(vm.Image) && !request.Image.HasDigestOf(vm.Image)),
            ("os", asked.Os is not null && request.Os != vm.Os),
            ("firmware", request.Firmware is { } firmware && firmware != vm.Firmware));
        IEnumerable<VmSetting> settings = VmSetting.Added(vm.Spec, VmSetting.Wanted(vm.Spec, asked));
        return changes with { Immutable = [.. different, .. settings.Where(row => row.IsFixed).Select(row => row.Field)] };

        ImmutableArray<VmNic> Having(Func<VmNicRequest, object?> member) =>
            [.. (asked.Nics ?? []).Zip(request.Nics).Where(n => member(n.First) is not null).Select(n => n.Second)];
    }

    /// <summary>Unlike a manifest, this request adds to the labels. Equal keys are a change, because the guest may have others.</summary>
    /// <exception cref="Catalog.RefusedException">InvalidArgument.</exception>
    public static VmComparison Of(VmRecord vm, SetVmRequest request)
    {
        string? hash = request.Password is null ? null : GuestPassword.Hash(request.Password);

        // The controllers of an imported VM are a part of its hardware.
        request = vm.Hardware is null ? request : request with { Controller = null };
        return new VmComparison(vm).AndSettings(VmField.FillFrom(new CreateVmRequest { Name = vm.Name }, request))
            .AndSpec("labels", s => s with { Labels = VmNotes.Changed(s.Labels, request) })
            .AndSpec("sshKeys", s => VmRequest.CheckNewKeys(request.SshKeys) is { } keys ? s.WithKeys(keys) : s)
            .AndSpec("password", s => s with { PasswordHash = hash ?? s.PasswordHash })
            .AndDisk(request.StorageSizeBytes);
    }

    public VmComparison AndProcessor(VmProcessor? processor) => AndSpec("cpuType", s => s with { Processor = processor });

    public VmComparison AndState(bool? isWanted) => And("desiredState", v =>
        isWanted is null || isWanted == v.IsWanted ? v : v.IsWanted ? v with { IsWanted = false, StopSeconds = null } : v.Started());

    /// <param name="identity">For a VM that has none yet.</param>
    public VmComparison AndMachine(string? machine, MachineIdentity? identity, bool tunes = false, bool tunesForLinux = false) =>
        And("machine", v => v with
        {
            Machine = machine ?? v.Machine,
            Identity = v.Identity ?? identity,
            IsTunedForWindows = v.IsTunedForWindows || tunes,
            IsTunedForLinux = v.IsTunedForLinux || tunesForLinux,
        });

    /// <summary>The VM of a cloud image gets its CD drives with the first ISO file.</summary>
    /// <param name="isos">Files without a digest equal those that were requested in the same way.</param>
    public VmComparison AndDrives(ImmutableArray<VmImage>? isos, bool? bootsFromIso = null) =>
        And("isos", v => isos is { } files && !HasIsos(files) ? v with { Isos = files, Os = v.Os ?? GuestSystem.Linux } : v)
            .And("boot", v => v with { BootsFromIso = bootsFromIso ?? v.BootsFromIso });

    /// <summary>Each list has the NICs for which the request has that value.</summary>
    public VmComparison AndNics(ImmutableArray<VmNic> spoofing, ImmutableArray<VmNic> vlans, ImmutableArray<VmNic> links) =>
        And("allowSpoofing", v => WithNics(v, spoofing, (nic, asked) => nic with { AllowSpoofing = asked.AllowSpoofing }))
            .And("vlans", v => VmTrunks.With(v, vlans))
            .And("link", v => WithNics(v, links, (nic, asked) => nic.WithLink(isDown: asked.IsLinkDown == true)));

    /// <param name="nics">NICs with their wanted addresses. A missing address is no change.</param>
    public VmComparison AndAddresses(ImmutableArray<VmNic> nics) =>
        And("ip", v => WithNics(v, nics, (nic, asked) => nic with { Address = asked.Address ?? nic.Address }));

    /// <summary>Adds the changes that need a stopped VM.</summary>
    /// <param name="nics">NICs with their wanted models. A missing model is no change.</param>
    public VmComparison AndHardware(VmHardware? hardware, ImmutableArray<VmNic> nics, bool asksNewTpm = false)
    {
        VmComparison all = And(HardwareChanges.Field, v => HardwareChanges.With(v, hardware))
            .And(HardwareChanges.NicModel, v =>
                WithNics(v, nics, (nic, asked) => asked.Model is null ? nic : nic with { Model = ChosenModels.Stored(v, asked.Model) }));

        // A TPM cannot read the state of another version.
        return asksNewTpm || all.Apply(Present).Hardware?.TpmVersion != Present.Hardware?.TpmVersion
            ? all with { Changed = all.Changed.Add(HardwareChanges.NewTpm) }
            : all;
    }

    private VmComparison AndSettings(CreateVmRequest asked) =>
        VmSetting.All.Where(row => !row.IsFixed).Aggregate(this, (all, row) => all.AndSpec(row.Field, spec => row.Read(spec, asked)));

    private VmComparison AndDisk(long? bytes) =>
        And("storageSizeBytes", v => v with { DiskBytes = VmDisk.SizeFor(bytes, Present.DiskBytes) ?? v.DiskBytes });

    private bool HasIsos(ImmutableArray<VmImage> files) => files.Length == Present.Isos.Length && files.Zip(Present.Isos)
        .All(p => p.First.Names(p.Second));

    private VmComparison AndSpec(string field, Func<VmSpec, VmSpec> change) => And(field, v => v with { Spec = change(v.Spec) });

    private VmComparison And(string field, Func<VmRecord, VmRecord> change) =>
        change(Present).Equals(Present) ? this : this with { Changed = Changed.Add(field), Apply = v => change(Apply(v)) };

    private static VmRecord WithNics(VmRecord vm, ImmutableArray<VmNic> wanted, Func<VmNic, VmNic, VmNic> change) =>
        vm with { Nics = [.. vm.Nics.Select(nic => wanted.FirstOrDefault(w => w.Key == nic.Key) is { } asked ? change(nic, asked) : nic)] };

    private static ImmutableArray<string> Differing(params (string Field, bool IsDifferent)[] fields) => [.. fields.Where(f => f.IsDifferent).Select(f => f.Field)];
}

using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Vms.Records;

namespace Kcore.Daemon.Vms.Requests;

/// <summary>The differences between a VM and a request for it. Fields that the request omits do not count as different. Pure.</summary>
/// <param name="Changed">Names of differing fields that can be changed.</param>
/// <param name="Immutable">Names of differing fields that cannot be changed.</param>
/// <param name="Apply">Applies the changes to a record.</param>
internal sealed record VmComparison(ImmutableArray<string> Changed, ImmutableArray<string> Immutable, Func<VmRecord, VmRecord> Apply)
{
    /// <param name="isos">The ISO files for the CD drives. Files without a digest equal those that were requested in the same way.</param>
    /// <param name="identity">For a VM that has none yet.</param>
    /// <param name="spoofing">Values of <see cref="VmNic.AllowSpoofing"/> by <see cref="VmNic.Key"/>.</param>
    public static VmComparison Of(
        VmRecord vm, int? cpus, long? memory, long? disk, VmRestart? restart, bool? wanted = null, string? machine = null,
        ImmutableArray<VmImage>? isos = null,
        bool? bootsFromIso = null, MachineIdentity? identity = null, ImmutableDictionary<string, bool>? spoofing = null)
    {
        VmNic Wanted(VmNic nic) => spoofing is not null && spoofing.TryGetValue(nic.Key, out bool allow) ? nic with { AllowSpoofing = allow } : nic;
        disk = VmDisk.SizeFor(disk, vm.DiskBytes);
        ImmutableArray<string> changed = Differing(
            ("cpu", cpus is not null && cpus != vm.Cpus),
            ("memoryBytes", memory is not null && memory != vm.MemoryBytes),
            ("storageSizeBytes", disk is not null && disk != vm.DiskBytes),
            ("restart", restart is not null && restart != vm.Restart),
            ("desiredState", wanted is not null && wanted != vm.IsWanted),
            ("machine", (machine is not null && machine != vm.Machine) || (identity is not null && vm.Identity is null)),
            ("isos", isos is { } files && !(files.Length == vm.Isos.Length && files.Zip(vm.Isos).All(p =>
                ShownUrl.Names(p.First.Asked, p.Second.Asked) && (p.First.Sha256 ?? p.Second.Sha256) == p.Second.Sha256))),
            ("allowSpoofing", vm.Nics.Any(n => n != Wanted(n))),
            ("boot", bootsFromIso is not null && bootsFromIso != vm.BootsFromIso));
        return new VmComparison(changed, [], v => (wanted == true && !v.IsWanted ? v.Started() : v) with
        {
            Cpus = cpus ?? v.Cpus,
            MemoryBytes = memory ?? v.MemoryBytes,
            DiskBytes = changed.Contains("storageSizeBytes") ? disk : v.DiskBytes,
            Restart = restart ?? v.Restart,
            IsWanted = wanted ?? v.IsWanted,
            Machine = machine ?? v.Machine,
            Identity = v.Identity ?? identity,
            Isos = changed.Contains("isos") ? isos!.Value : v.Isos,
            BootsFromIso = bootsFromIso ?? v.BootsFromIso,
            Nics = changed.Contains("allowSpoofing") ? [.. v.Nics.Select(Wanted)] : v.Nics,

            // The VM of a cloud image gets its CD drives with the first ISO file.
            Os = v.Os ?? (isos is { IsEmpty: false } ? GuestSystem.Linux : null),
        });
    }

    /// <param name="asked">The original request, which shows which fields were given.</param>
    /// <param name="request">The same request after validation.</param>
    public static VmComparison Of(VmRecord vm, CreateVmRequest asked, VmRequest request)
    {
        bool hasOtherKeys = request.SshKeys is { IsEmpty: false } keys && !keys.SequenceEqual(vm.SshKeys, StringComparer.Ordinal);
        VmComparison changes = Of(
            vm,
            asked.Cpu is null ? null : request.Cpus,
            asked.MemoryBytes is null ? null : request.MemoryBytes,
            request.DiskBytes,
            asked.Restart is null ? null : request.Restart,
            asked.DesiredState is null ? null : request.IsWanted,
            machine: request.Hardware?.Machine,
            isos: asked.Isos is null ? null : request.Isos,
            bootsFromIso: asked.Boot is null ? null : request.BootsFromIso,
            spoofing: (asked.Nics is { IsDefault: false } nics ? nics : []).Zip(request.Nics).Where(n => n.First.AllowSpoofing is not null)
                .ToImmutableDictionary(n => n.Second.Key, n => n.Second.AllowSpoofing, StringComparer.Ordinal))
            .AndVlans(vm, [.. (asked.Nics is { IsDefault: false } listed ? listed : []).Zip(request.Nics)
                .Where(n => n.First.Vlans is not null).Select(n => n.Second)])
            .AndLinks(vm, [.. (asked.Nics is { IsDefault: false } wired ? wired : []).Zip(request.Nics)
                .Where(n => n.First.Link is not null).Select(n => n.Second)])
            .AndHardware(vm, request.Hardware?.Fixed, vm.Hardware is null ? [] : request.Nics)
            .And(vm, "description", v => asked.Description is null ? v : v with { Description = request.Description })
            .And(vm, "labels", v => asked.Labels is null ? v : v with { Labels = request.Labels })
            .AndLogin(vm, hasOtherKeys ? request.SshKeys : null, request.PasswordHash);
        ImmutableArray<string> different = Differing(

            // The list itself can change (Networking.VmNicService).
            ("nics", request.Nics.Join(vm.Nics, n => n.Key, n => n.Key, (wanted, present) => (wanted, present), StringComparer.Ordinal)
                .Any(p => (p.wanted.Mac is { } mac && !mac.Equals(p.present.Mac)) || (p.wanted.Address is { } ip && !ip.Equals(p.present.Address))
                    || !p.present.HasCardOf(vm.Hardware is null ? p.wanted : p.wanted with { Model = null }))),
            ("hardware", request.Hardware?.Matches(vm) == false),
            ("disks", !ShownUrl.Names(request.Image.Asked, vm.Image.Asked)
                || (request.Image.Sha256 is { } sha256 && sha256 != vm.Image.Sha256)),
            ("os", asked.Os is not null && request.Os != vm.Os),
            ("firmware", request.Firmware is { } firmware && firmware != vm.Firmware),

            // Earlier versions stored tabs that the validation replaces by blanks.
            ("userData", request.UserData is { } userData && userData.Replace('\t', ' ') != vm.UserData?.Replace('\t', ' ')));
        return changes with { Immutable = different };
    }

    /// <summary>Adds the changes of the description and the labels that a request asks for.</summary>
    /// <exception cref="Catalog.RefusedException">InvalidArgument.</exception>
    public VmComparison AndNotes(VmRecord vm, SetVmRequest request) =>
        And(vm, "description", v => request.Description is null ? v : v with { Description = VmNotes.CheckDescription(request.Description) })
            .And(vm, "labels", v => v with { Labels = VmNotes.Changed(v.Labels, request) });

    /// <param name="keys">Also a change if the VM has these keys, because somebody may have added or deleted one in the guest.</param>
    public VmComparison AndLogin(VmRecord vm, ImmutableArray<string>? keys, string? passwordHash) =>
        And(vm, "sshKeys", v => keys is { } wanted ? v with { SshKeys = wanted, SshKeysRevision = v.SshKeysRevision + 1 } : v)
            .And(vm, "password", v => v with { PasswordHash = passwordHash ?? v.PasswordHash });

    /// <summary>Adds the changes of the VLANs of these NICs.</summary>
    public VmComparison AndVlans(VmRecord vm, ImmutableArray<VmNic> wanted) => And(vm, "vlans", v => VmTrunks.With(v, wanted));

    /// <summary>Adds the changes of the links of these NICs.</summary>
    public VmComparison AndLinks(VmRecord vm, ImmutableArray<VmNic> wanted) =>
        And(vm, "link", v => WithNics(v, wanted, (nic, asked) => nic.WithLink(isDown: asked.IsLinkDown == true)));

    /// <summary>Adds the changes that need a stopped VM.</summary>
    /// <param name="nics">NICs with their wanted models. A missing model is no change.</param>
    public VmComparison AndHardware(VmRecord vm, VmHardware? hardware, ImmutableArray<VmNic> nics, bool asksNewTpm = false)
    {
        VmComparison all = And(vm, HardwareChanges.Field, v => HardwareChanges.With(v, hardware))
            .And(vm, HardwareChanges.NicModel, v => WithNics(v, nics, (nic, asked) => nic with { Model = asked.Model ?? nic.Model }));

        // A TPM cannot read the state of another version.
        return asksNewTpm || all.Apply(vm).Hardware?.TpmVersion != vm.Hardware?.TpmVersion
            ? all with { Changed = all.Changed.Add(HardwareChanges.NewTpm) }
            : all;
    }

    /// <summary>Adds the changes of the processor and of the start order.</summary>
    public VmComparison AndStart(VmRecord vm, VmProcessor? processor, StartOrder? after) =>
        And(vm, "cpuType", v => v with { Processor = processor }).And(vm, "after", v => v with { After = after });

    private VmComparison And(VmRecord vm, string field, Func<VmRecord, VmRecord> change) =>
        change(vm).Equals(vm) ? this : this with { Changed = Changed.Add(field), Apply = v => change(Apply(v)) };

    private static VmRecord WithNics(VmRecord vm, ImmutableArray<VmNic> wanted, Func<VmNic, VmNic, VmNic> change) =>
        vm with { Nics = [.. vm.Nics.Select(nic => wanted.FirstOrDefault(w => w.Key == nic.Key) is { } asked ? change(nic, asked) : nic)] };

    private static ImmutableArray<string> Differing(params (string Field, bool IsDifferent)[] fields) => [.. fields.Where(f => f.IsDifferent).Select(f => f.Field)];
}

using System.Collections.Immutable;
using System.Globalization;
using System.Net;
using System.Net.NetworkInformation;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Dataplane.Hosts;
using Kcore.Daemon.Dataplane.Observed;
using Kcore.Daemon.Events;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Programs;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Drivers;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Images;
using Kcore.Daemon.Vms.Monitors;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Requests;
using Kcore.Daemon.Vms.Seed;

namespace Kcore.Daemon.Vms.Running;

/// <summary>
/// Creates and removes the parts of a VM: disk, NICs, seed and command line. Every step checks what already exists, so it can be repeated after a crash.
/// </summary>
internal sealed class VmBuilder(
    LocalNode self, VmTable table, VmDirectories directories, VmDisks disks, ImageStore images, IsoDrives drives, VmNics nics,
    HypervisorHost hypervisors, ICatalog catalog, TimeProvider time)
{
    private const long DefaultDisk = 10L << 30;

    private readonly DiskStore _store = new(directories);

    /// <summary>Creates the missing parts of the VM. If a step is refused, the VM is deleted, and the status has the refusal for the waiting caller.</summary>
    public async Task<TimeSpan> CreateAsync(VmRecord vm, LocalVm local, CancellationToken token)
    {
        // Check this outside of the creation, which deletes the VM after a refusal.
        disks.CheckMounted(table.Current.Current);
        _store.CheckStillMounted(vm, table.Current.Current);
        try
        {
            // The last step of the creation replaces the label.
            DiskOrigin? origin = DiskLabel.Read(directories.Of(vm).Label)?.Origin;

            // A deletion does not wait for a download.
            if (await local.WhileAsync(r => r.Phase == VmPhase.Creating, t => MakeAsync(vm, local, t), token))
            {
                table.Change(vm, r => r.Phase == VmPhase.Creating ? r with { Phase = VmPhase.Ready } : r);
                local.Event(EventTypes.VmCreated, origin switch
                {
                    { Backup: { } backup } => $" was restored on node {self.Name} from backup {backup}",
                    { CopyOf: { } original } => $" was cloned from {original} to node {self.Name}",
                    _ => $" was created on node {self.Name}",
                });
            }
        }
        catch (RefusedException e)
        {
            local.Report(s => s with { State = VmState.Deleting, Refusal = e.Problem, Progress = null });

            // A guest has used the disk if the record is from an older copy of the database.
            bool wasUsed = disks.Owns(vm) && Host.Files.Exists(directories.Of(vm).Start);
            table.Change(vm, r => r with { Phase = VmPhase.Deleting, KeepDisk = r.KeepDisk || wasUsed });
        }

        return TimeSpan.Zero;
    }

    /// <summary>Writes the seed and computes the command line. Returns null while a NIC is not ready.</summary>
    /// <param name="isStarting">The VM starts now. Otherwise it runs, and the result is for its next start.</param>
    public async Task<VmStart?> PrepareAsync(VmRecord vm, LocalVm local, bool isStarting, CancellationToken token)
    {
        VmFiles files = directories.Of(vm);
        if (isStarting)
        {
            nics.NoteStart(vm);

            // Older versions stored no derived WWNs. A running guest keeps its disks as they are, also in a live migration.
            if (vm.Hardware is { } old && !ReferenceEquals(old.WithWwns(), old))
            {
                vm = table.Change(vm, v => v with { Hardware = v.Hardware?.WithWwns() }) ?? vm;
            }
        }

        (VmNic Nic, NicInfo? Info)[] wanted = [.. vm.Nics.Zip(nics.Of(vm)).Where(n => n.First.Stage == VmNicStage.Attached)];
        if (wanted.FirstOrDefault(n => n.Info is null) is { Nic: { } missing })
        {
            throw new VmStartException(
                $"its NIC on network '{missing.Network}' is missing (kctl attach nic {missing.NameIn(vm.Name)} --network {missing.Network})");
        }

        NicInfo[] ordered = [.. wanted.Select(n => n.Info!)];
        if (ordered.Any(n => n.State != nameof(ObjectState.Ready)))
        {
            return null;
        }

        if (!Host.Files.Exists(files.Disk))
        {
            disks.CheckMounted(table.Current.Current);
            _store.CheckStorage(vm.Storage, table.Current.Current);
            throw new VmStartException($"its disk {files.Disk} is missing");
        }

        if (!disks.Owns(vm))
        {
            throw new VmStartException($"its disk belongs to another VM '{vm.Name}', which this node does not know; if it is the right disk: rm {files.Label}");
        }

        DiskSet attached = _store.AttachedOf(vm with { Disks = vm.Disks.RemoveAll(d => d.BackupFile is not null) });
        ImmutableArray<PluggedDisk> data = [.. attached.Data.Select(disk => GuestDisks.Of(disk, vm.Hardware))];
        if (data.FirstOrDefault(d => !Host.Files.Exists(d.Path)) is { } lost)
        {
            Array.ForEach([.. vm.Disks.Where(d => !d.IsLeaving)], d => _store.CheckStorageFor(vm, d.Storage, table.Current.Current));
            throw new VmStartException($"its disk {lost.Path} is missing (kctl detach disk {vm.Name} {lost.Serial})");
        }

        if (DiskLabel.Read(files.Label)?.Role is not (null or DiskRole.Disk))
        {
            throw new VmStartException($"its disk is labelled as a replica of the disk on another node; if it is the right disk: rm {files.Label}");
        }

        // Older versions wrote no label.
        disks.Claim(vm);
        HostCapabilities host = (await hypervisors.CapabilitiesAsync(token)).For(vm.Hardware);
        if (isStarting && HypervisorChoice.ForStart(vm.Hypervisor, host) is var kind && kind != vm.Hypervisor)
        {
            // The record names the kind of the running hypervisor, so it changes only now.
            vm = table.Change(vm, v => v with { Hypervisor = kind }) ?? vm;
        }

        vm = await WithHardwareAsync(vm, local, files, host, token);
        UefiFirmware? uefi = CheckHost(vm, host);
        string instance = vm.InstanceId ?? ordered[0].AttachmentId;
        SeedImage.Write(
            files.Seed,
            SeedText.For(vm.Name, instance, [.. ordered.Select(NicOf)], vm.Spec.SshKeys, vm.Spec.UserData, GuestLogin.ScriptFor(vm)),
            isUnused: isStarting);
        if (uefi is not null)
        {
            vm = await WithVariablesAsync(vm, files, uefi, host.IsSmall(uefi), token);
        }

        var launch = new VmLaunch(
            vm.Name, vm.Hypervisor, vm.Spec.Cpus, vm.Spec.MemoryBytes, files.Disk, files.Seed,
            vm.Hypervisor == HypervisorKind.CloudHypervisor ? host.CloudHypervisorFirmware : uefi?.Code,
            uefi is null ? null : files.FirmwareVariables, files.ConsoleLog, files.Sockets,
            [.. wanted.Select(n => nics.LaunchOf(vm, n.Nic, n.Info!))])
        {
            Machine = vm.Machine,
            Processor = ProcessorOption.For(vm.Spec.Processor, host.Processors),
            Identity = vm.Identity,
            Hardware = vm.Hardware,
            HasDirectIo = Host.Files.HasDirectIo(files.Disk),
            HasPorts = vm.HasPorts,
            PluggedDisks = data,
            Devices = [.. vm.Devices.Where(d => !d.IsLeaving)],
            Os = vm.Os,
            Isos = drives.PathsOf(vm),
            BootsFromIso = vm.BootsFromIso,
            HasSecureBoot = vm.Firmware is VmFirmware.SecureUefi or VmFirmware.KeylessUefi,
            IsTunedForWindows = vm.IsTunedForWindows,
            IsTunedForLinux = vm.IsTunedForLinux,
            Controller = vm.Spec.Controller,
            HasTpm = GuestHardware.HasTpm(vm, host),
            HasSeedInDrive = vm.Os is not null && vm.Image.IsNone,

            // systemd may start the VM without the daemon, which must ask the log first whether another node has it.
            // Only the daemon can unplug a cable.
            IsPaused = vm.Protection is not null || wanted.Any(n => n.Nic.IsLinkDown == true),
        };
        VmCommand command = vm.Hypervisor == HypervisorKind.CloudHypervisor ? CloudHypervisorCommand.For(launch, host) : QemuCommand.For(launch, host);
        if (launch.HasTpm)
        {
            command = Tpm.Before(command, host.Tpm!, files.Tpm, files.Sockets, vm.Hardware);
        }

        SystemUser? user = HypervisorUser.Find();
        _store.MakeFolders(vm);
        foreach (string file in (string[])[files.Disk, files.FirmwareVariables, .. files.Others, .. data.Select(d => d.Path)])
        {
            if (Host.Files.Exists(file))
            {
                user?.Give(file);
            }
        }

        return new VmStart(
            vm.Name, vm.Hypervisor, vm.Spec.MemoryBytes, [.. launch.Nics.Select(n => n.Device)],
            [files.Disk, files.Seed, .. data.Select(d => d.Path), .. launch.Isos.OfType<string>()], files.Sockets, command.Program,
            command.Arguments)
        {
            DiskBytes = new(attached.ToDictionary(d => d.Path, d => d.Spec.Bytes, StringComparer.Ordinal), StringComparer.Ordinal),
        };
    }

    /// <summary>Refuses a VM whose hardware this host cannot provide. Changes nothing.</summary>
    /// <returns>The firmware of the VM. Null unless QEMU boots it by UEFI.</returns>
    public UefiFirmware? CheckHost(VmRecord vm, HostCapabilities host)
    {
        HardwareChoice.CheckKnown(vm, host, Remedy.SetMachine(vm.Name, HardwareChoice.Newest));
        ProcessorChoice.CheckUsable(vm, self.Name, host);
        if (host.Tpm is null && (directories.Of(vm).Firmware.HasTpm || GuestHardware.HasTpm(vm, host)))
        {
            throw Errors.Precondition($"VM '{vm.Name}' has a TPM, but swtpm is not installed", Remedy.Run("apt-get install swtpm"));
        }

        return vm.Hypervisor == HypervisorKind.CloudHypervisor || vm.Firmware == VmFirmware.Bios
            ? null
            : host.FilesOf(vm.Firmware) ?? throw Errors.Precondition(
                $"VM '{vm.Name}' boots by UEFI, and its firmware is not installed",
                HypervisorChoice.InstallQemu(host.Architecture), [.. host.Faults]);
    }

    /// <summary>Gives a VM variables that suit the firmware. Those of the 2 MB build can come from an import, a snapshot or a backup.</summary>
    /// <exception cref="RefusedException">The variables must be converted, and the guest still uses them.</exception>
    private async Task<VmRecord> WithVariablesAsync(VmRecord vm, VmFiles files, UefiFirmware uefi, bool isSmall, CancellationToken token)
    {
        bool converts = UefiVariables.AreSmaller(files.FirmwareVariables, uefi.Variables);
        if (converts && await RunningMachineAsync(vm, files, token) is not null)
        {
            throw Errors.Precondition(
                $"the UEFI variables of VM '{vm.Name}' are converted for the 4 MB firmware when it has stopped", Remedy.Restart(vm.Name));
        }

        // Store the layout first, so that no node starts the 2 MB firmware with converted variables.
        if (!isSmall && vm.Hardware?.UefiLayout is not null)
        {
            vm = table.Change(vm, v => v with { Hardware = v.Hardware! with { UefiLayout = null } }) ?? vm;
        }

        if (converts)
        {
            UefiVariables.Enlarge(files.FirmwareVariables, uefi.Variables);
        }

        UefiVariables.Ensure(files.FirmwareVariables, uefi.Variables);
        return vm;
    }

    /// <summary>Chooses the hardware of a VM that has none yet, and stores the choice.</summary>
    /// <exception cref="RefusedException">The disk cannot boot on this node.</exception>
    private async Task<VmRecord> WithHardwareAsync(
        VmRecord vm, LocalVm local, VmFiles files, HostCapabilities host, CancellationToken token)
    {
        VmFirmware firmware = vm.Firmware ?? HardwareChoice.Firmware(vm, BootWaysOf(vm, files), host);
        string? machine = vm.Machine ?? (vm.Hypervisor == HypervisorKind.CloudHypervisor ? null : await RunningMachineAsync(vm, files, token) ?? host.Machines?.Newest);
        var choice = ProcessorChoice.Of(catalog.Current.Current);
        VmProcessor? before = null;
        vm = table.Change(vm, v =>
        {
            before = v.Spec.Processor;
            VmSpec spec = v.Spec with { Processor = choice.ForStart(v, host) };
            return v with { Firmware = v.Firmware ?? firmware, Machine = v.Machine ?? machine, Spec = spec };
        }) ?? vm;
        if (before is not null && before != vm.Spec.Processor)
        {
            local.Event(
                EventTypes.VmCpuChanged,
                $" starts on node {self.Name} with the CPU {ProcessorChoice.ChangeOf(before, vm.Spec.Processor)}");
        }

        return vm;
    }

    /// <summary>
    /// Returns the machine type of a VM that an older version of Kcore has started. Its guest must find the same hardware at the next start, even if QEMU was upgraded
    /// meanwhile. Null if the VM does not run.
    /// </summary>
    private async Task<string?> RunningMachineAsync(VmRecord vm, VmFiles files, CancellationToken token)
    {
        string socket = files.PowerOf(vm.Hypervisor);
        if (!Host.Files.Exists(socket))
        {
            return null;
        }

        try
        {
            await using IVmMonitor monitor = await VmMonitors.ConnectAsync(vm.Hypervisor, socket, time, token);
            return await monitor.MachineAsync(token);
        }
        catch (IOException e) when (e.GetBaseException() is System.Net.Sockets.SocketException)
        {
            // A hypervisor that was killed leaves its socket behind. One that only answers late still has its machine type.
            return null;
        }
    }

    /// <summary>
    /// Returns how the disk can boot. If an older version of Kcore has started the VM, its guest is used to the firmware of that time, which had variables only if it
    /// was UEFI. A restored VM also has variables if it used UEFI.
    /// </summary>
    private BootWays BootWaysOf(VmRecord vm, VmFiles files)
    {
        bool hadUefi = Host.Files.Exists(files.FirmwareVariables);
        if (Host.Files.Exists(files.Start))
        {
            return hadUefi || vm.Hypervisor == HypervisorKind.CloudHypervisor ? BootWays.Uefi : BootWays.Bios;
        }

        using HostFile disk = Host.Files.Open(files.Disk, OpenMode.Read, followsLinks: true);
        BootWays ways = PartitionTable.Read(disk) | (hadUefi ? BootWays.Uefi : BootWays.Unknown);

        // An empty disk gets a system from the ISO file.
        return ways == BootWays.Unknown ? drives.BootWaysOf(vm) : ways;
    }

    /// <summary>Releases the addresses of a VM and deletes its files. Its hypervisor must have ended.</summary>
    public async Task RemoveAsync(VmRecord vm, CancellationToken token)
    {
        await nics.DetachAsync(vm, token);
        disks.Remove(vm);
    }

    /// <exception cref="RefusedException">The new size is smaller than the current one.</exception>
    public static void CheckGrowth(VmRecord vm, long? bytes)
    {
        if (bytes < vm.DiskBytes)
        {
            throw Errors.Invalid(
                $"the disk of VM '{vm.Name}' has {ByteSize.Text(vm.DiskBytes.Value)} and can only grow, "
                    + $"not shrink to {ByteSize.Text(bytes.Value)}",
                Remedy.ShowVm(vm.Name));
        }
    }

    /// <summary>Pulls the image, creates the disk and attaches the NICs. The NICs are last, because a failed download must not use up an address.</summary>
    /// <exception cref="RefusedException">The VM cannot be created.</exception>
    private async Task MakeAsync(VmRecord vm, LocalVm local, CancellationToken token)
    {
        VmFiles files = directories.Of(vm);
        void Report(VmState state, TransferProgress? progress) => local.Report(s => s with { State = state, Progress = progress });
        if (!vm.Isos.IsEmpty)
        {
            Report(VmState.Pulling, null);
            ImmutableArray<VmImage> isos = await drives.FetchAsync(vm, vm.Isos, p => Report(VmState.Pulling, p), token);
            vm = table.Change(vm, v => v with { Isos = isos }) ?? vm;
        }

        if (!Host.Files.Exists(files.Disk))
        {
            await MakeDiskAsync(vm, Report, token);
        }

        vm = await WithHardwareAsync(vm, local, files, (await hypervisors.CapabilitiesAsync(token)).For(vm.Hardware), token);
        local.Report(s => s with { State = VmState.Creating, Progress = null });
        await nics.AttachAsync(vm, token);
        if (vm.DiskBytes > Host.Files.LengthOf(files.Disk))
        {
            DiskStore.Grow(files.Disk, vm.DiskBytes.Value);
        }

        // These come after all other parts, because a refused creation keeps them.
        foreach (VmDisk disk in vm.Disks)
        {
            _store.Create(vm.Name, disk);
        }

        // Claim the disk last. A refused creation deletes the disks that the VM owns, and a disk of an earlier VM must survive that.
        disks.Claim(vm);
    }

    private async Task MakeDiskAsync(VmRecord vm, Action<VmState, TransferProgress?> report, CancellationToken token)
    {
        Disk boot = _store.Of(vm).Boot;
        using (var attempt = new NewDisks())
        {
            // Refuse a size that the file system does not support before a long download.
            attempt.Add(boot);
        }

        if (vm.Image.IsNone)
        {
            long bytes = VmDisk.SizeFor(vm.DiskBytes) ?? (vm.Os == GuestSystem.Windows ? WindowsRequirements.DiskBytes : DefaultDisk);
            disks.Claim(table.Change(vm, v => v with { DiskBytes = bytes }) ?? vm);
            _store.Create(vm.Name, VmDisk.ForBoot(bytes, vm.Storage));
            return;
        }

        report(VmState.Pulling, null);
        CachedImage image = await images.EnsureAsync(ImageRequest.Of(vm.Image), p => report(VmState.Pulling, p), token);
        if (image.IsIso())
        {
            throw IsoDrives.NoDisk(vm.Image, VmRequest.Of(vm, ""));
        }

        long size = VmDisk.SizeFor(vm.DiskBytes ?? Math.Max(DefaultDisk, image.SizeBytes)).Value;
        VmRecord? known = table.Change(vm, v => v with { DiskBytes = size, Image = v.Image with { Sha256 = image.Sha256, Source = image.Source } });
        disks.Claim(known ?? vm);

        // Only in this directory, Kcore itself has put the file beside the disk.
        if (vm.Firmware != VmFirmware.Bios && directories.IsKept(image.Source))
        {
            bool isSecure = vm.Firmware == VmFirmware.SecureUefi || vm is { Firmware: null, Os: GuestSystem.Windows };
            UefiVariables.CopyFromKept(image.Source, directories.Of(vm).FirmwareVariables, needsKeys: isSecure);
        }

        if (directories.IsKept(image.Source) && GuestHardware.HasTpm(vm, await hypervisors.CapabilitiesAsync(token)))
        {
            FirmwareFiles.Copy(FirmwareFiles.Beside(image.Source).Tpm, directories.Of(vm).Tpm);
        }

        OwnFiles.Delete(boot.Pending);
        await ImageStore.CreateDiskAsync(image, boot.Pending, size, p => report(VmState.Creating, p), token);

        // A snapshot or a backup can follow at once, and its program does not run as root.
        HypervisorUser.Give(boot.Pending);
        NewDisks.Commit(boot);
    }

    private SeedNic NicOf(NicInfo nic) => new(PhysicalAddress.Parse(nic.Mac), nic.Mtu, AddressOf(nic))
    {
        Domain = nics.DomainOf(nic),
        Search = nics.IsFixedInLan(nic) ? ResolvConf.Read().Search : ResolvConf.Read().GuestSearch,
        HasIpv6 = nic.Ipv6Address is not null,
    };

    private SeedAddress? AddressOf(NicInfo nic)
    {
        if (!(nics.IsStatic(nic) || nics.IsFixedInLan(nic)) || nic.Address?.Split('/') is not [var local, var prefix])
        {
            return null;
        }

        var address = new SeedAddress(IPAddress.Parse(local), int.Parse(prefix, CultureInfo.InvariantCulture), IPAddress.Parse(nic.Gateway))
        {
            Ipv6 = nic is { Ipv6Address: { } own, Ipv6Gateway: { } router }
                ? new SeedAddress(IPAddress.Parse(own.Split('/')[0]), Ipv6.PrefixLength, IPAddress.Parse(router))
                : null,
        };
        return nics.IsFixedInLan(nic) ? address.InLan(HostReach.NameServersOf(ResolvConf.Read(), ResolvConf.Read(ResolvConf.BehindStubPath))) : address;
    }
}

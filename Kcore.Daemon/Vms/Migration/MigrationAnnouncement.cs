using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Drivers;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Monitors;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Running;

namespace Kcore.Daemon.Vms.Migration;

/// <summary>Describes a VM and its running guest to the target node of a move, which decides whether it can take them.</summary>
internal sealed class MigrationAnnouncement(ICatalog catalog, VmDirectories directories, VmRunner runner, VmNics own, IVmDestination destination, TimeProvider time)
{
    private readonly DiskStore _store = new(directories);
    private readonly SnapshotTransfer _snapshots = new(directories);

    /// <summary>Asks a node whether it can take the VM, and lets it prepare.</summary>
    /// <returns>What the user should know about the VM on the other node.</returns>
    /// <exception cref="RefusedException">The node cannot be reached or cannot take the VM.</exception>
    public async Task<ImmutableArray<string>> SendAsync(VmRecord vm, VmMove move, CancellationToken token)
    {
        VmFiles files = directories.Of(vm);
        foreach (SnapshotFiles snapshot in SnapshotFiles.Of(files))
        {
            _snapshots.CheckComplete(snapshot);
        }

        IEnumerable<string?> ofSnapshots = SnapshotFiles.Of(files).SelectMany(_snapshots.DisksOf).Select(disk => disk.Spec.Storage);
        directories.Sharing.CheckApart(move.Peer, _store.StoragesOf(vm).Concat(ofSnapshots));

        LiveGuest? guest = null;
        if (move.IsLive)
        {
            VmRun run = await runner.LookAsync(vm, files, token);
            await using QmpMonitor monitor = await QmpMonitor.ConnectAsync(files.PowerOf(vm.Hypervisor), time, token);
            ImmutableHashSet<string> devices = await GuestDevices.ListAsync(monitor, token);
            CheckAttached(vm, move, devices);
            IReadOnlyList<string> commandLine = CommandLineOf(run);
            HostProcessor? processor = LiveGuest.KindOf(commandLine) == HypervisorKind.QemuKvm
                ? HostProcessor.Read().ForGuest() with { GuestFeatures = await GuestProcessor.FeaturesAsync(monitor, token) }
                : null;
            guest = LiveGuests.Of(
                monitor.Version.ToString(),
                await monitor.MachineAsync(token) ?? throw new IOException("QEMU reports no machine type"),
                commandLine,
                files,
                processor,
                run.BootedAt(vm),
                [.. own.LaunchOf(vm).Where(n => devices.Contains(n.Id))]);
        }

        bool hasStamps = vm is { Protection: not null, IsWanted: false } && move is { IsLive: false, History: not null }
            && await runner.LookAsync(vm, files, token) is { Process: null, IsStarting: false };
        SortedDictionary<string, string>? stamps = hasStamps ? DiskStamp.Of(_store.Of(vm.Replicated()).Reachable) : null;
        VmMove announced = move with { Guest = guest, HasTpm = files.Firmware.HasTpm, Stamps = stamps };
        return await destination.AnnounceAsync(move.Peer, vm with { Move = announced }, DataBytesOf(vm, files), token);
    }

    public static IReadOnlyList<string> CommandLineOf(VmRun run) => run.Process?.CommandLine() ?? throw new IOException("its hypervisor has ended");

    /// <summary>
    /// Returns the space that each disk needs. A disk of a snapshot counts for the first disk in the same storage, or for the one from which the VM boots.
    /// </summary>
    private ImmutableArray<long> DataBytesOf(VmRecord vm, VmFiles files)
    {
        string?[] storages = [.. vm.AllDisks.Select(d => d.ChosenStorage)];
        long[] bytes = [.. _store.AllOf(vm).Select(d => d.Exists ? d.DataBytes() : 0)];
        foreach (Disk disk in SnapshotFiles.Of(files).SelectMany(_snapshots.DisksOf))
        {
            bytes[Math.Max(0, Array.IndexOf(storages, disk.Spec.ChosenStorage))] += disk.DataBytes();
        }

        return [.. bytes];
    }

    /// <summary>
    /// Refuses a running guest that lacks a disk of its VM or may release a NIC meanwhile, because its new hypervisor must have the same devices.
    /// </summary>
    /// <exception cref="RefusedException">FailedPrecondition.</exception>
    private void CheckAttached(VmRecord vm, VmMove move, ImmutableHashSet<string> devices)
    {
        if (vm.Disks.FirstOrDefault(d => !devices.Contains(d.Id)) is { } waiting)
        {
            throw Errors.Precondition(
                $"VM '{vm.Name}' cannot be live-migrated: its guest gets the disk '{waiting.Name}' only at its next start",
                Remedy.MigrateOffline(vm.Name, NameOf(move)), "--offline stops the VM first and starts it there");
        }

        if (vm.Nics.FirstOrDefault(n => n.Stage == VmNicStage.Leaving && devices.Contains(HotPlug.NicPrefix + n.Key)) is { } leaving)
        {
            throw Errors.Precondition(
                $"VM '{vm.Name}' cannot be live-migrated: its guest has not released the NIC on network '{leaving.Network}' yet",
                Remedy.ShowVm(vm.Name), "the command can be repeated then", "--offline stops the VM first and starts it there");
        }
    }

    private string NameOf(VmMove move) => catalog.Current.Current.NameOf(move.Peer);
}

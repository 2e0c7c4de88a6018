using System.Net;
using System.Net.NetworkInformation;
using Kcore.Contracts;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Running;
using Microsoft.Extensions.Logging.Abstractions;

namespace Kcore.Daemon.Tests.Vms;

/// <summary>An example VM.</summary>
internal static class VmSample
{
    public static CreateVmRequest Request { get; } = new() { Name = "web-01", Disks = [new VmDiskRequest { Image = "debian-12" }] };

    public static VmSpec Spec { get; } = VmSpec.Default with { SshKeys = ["ssh-ed25519 AAAA me"] };

    public static VmRecord Record { get; } = new()
    {
        Id = 7,
        Name = "web-01",
        Spec = Spec,
        DiskBytes = 10L << 30,
        Hypervisor = HypervisorKind.QemuTcg,
        Image = new VmImage("debian-12", "qcow2", new PathCaller(1000, 100), new string('a', 64), "https://example.org/debian.qcow2"),
        Nics = [new VmNic("private", PhysicalAddress.Parse("525400000001"), IPAddress.Parse("10.250.0.9")), new VmNic("default", null, null)],
        IsWanted = true,
        Phase = VmPhase.Ready,
        CreatedAt = DateTimeOffset.UnixEpoch,
    };

    public static VmRecord With(this VmRecord vm, Func<VmSpec, VmSpec> change) => vm with { Spec = change(vm.Spec) };

    public static Disk DiskAt(string name, string path) => new(new VmDisk(name, 0, 0), path);

    /// <summary>Returns the disks with these files. The first one is the boot disk.</summary>
    public static DiskSet DisksAt(params IEnumerable<string> paths) => new(paths.Select((path, i) => DiskAt($"disk{i}", path)));

    public static LocalVms OwnerOf(VmTable table) =>
        new(table, new VmJobs(TimeProvider.System), null!, null!, null!, TimeProvider.System, NullLogger.Instance);
}

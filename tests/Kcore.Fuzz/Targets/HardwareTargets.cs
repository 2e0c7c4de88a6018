using System.Buffers.Binary;
using System.Text;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Vms.Devices;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Drivers;
using Kcore.Daemon.Vms.Files;
using Kcore.Fuzz.Mutators;
using Kcore.Transfers.Imports;

namespace Kcore.Fuzz.Targets;

/// <summary>What the daemon reads from the programs that emulate the hardware of a guest, and about the drives of its host.</summary>
internal static class HardwareTargets
{
    public static readonly Func<FuzzTarget>[] All = [Tpm, Processors, SmallVariables, Mounts, Marks, MountPoints, BtrfsErrors];

    private static FuzzTarget Tpm() => new(
        "tpm-state",
        new ByteMutator(isBigEndian: false, lengthMax: 1024),
        [FirmwareState.TpmVolumeOf([2, 1, 0, 10, 0, 0, 0, 0, 0, 11, 7])],
        bytes => (TpmState.IsTorn(bytes), TpmState.UsedBytes(bytes)) is (false, { } used) ? used : null);

    /// <summary>Only the headers decide anything, so the input is the beginning of the file.</summary>
    private static FuzzTarget SmallVariables()
    {
        const int HeaderBytes = 0x64, SizeOffset = 0x58;
        byte[] small = new byte[VariableStores.SmallBytes], template = new byte[VariableStores.LargeBytes];
        BinaryPrimitives.WriteInt32LittleEndian(small.AsSpan(SizeOffset), 0xDFB8);
        BinaryPrimitives.WriteInt32LittleEndian(template.AsSpan(SizeOffset), 0x3FFB8);
        return new("small-variables", new ByteMutator(isBigEndian: false, lengthMax: 256), [small[..HeaderBytes]], bytes =>
        {
            small.AsSpan(0, HeaderBytes).Clear();
            bytes.CopyTo(small, 0);
            return VariableStores.Enlarge(small, template)?.Length;
        })
        {
            AllocationBase = 2 * VariableStores.LargeBytes,
        };
    }

    private static FuzzTarget Mounts() => new(
        "network-mounts",
        new ByteMutator(isBigEndian: false, lengthMax: 512),
        [
            [.. "40 25 0:52 / /mnt/nas rw shared:9 - nfs4 [fd00::9]:/vms rw,addr=fd00::9"u8],
            [.. "41 25 0:52 / /mnt/nas rw - cifs //nas/vms rw,addr=192.168.1.9"u8],
        ],
        bytes => string.Join(' ', NetworkMounts.ServerOf(52, Encoding.UTF8.GetString(bytes).Split('\n'))));

    private static FuzzTarget MountPoints() => new(
        "mount-points",
        new ByteMutator(isBigEndian: false, lengthMax: 512),
        [[.. "25 1 8:1 / / rw - ext4 /dev/sda1 rw\n40 25 0:52 / /my\\040vms rw shared:9 - zfs tank/vms rw"u8]],
        bytes => Mount.Of("/my vms/db", Encoding.UTF8.GetString(bytes).Split('\n')));

    private static FuzzTarget BtrfsErrors() => new(
        "btrfs-errors",
        new ByteMutator(isBigEndian: false, lengthMax: 256),
        [[.. "write_errs 7\nread_errs 4294967295\nflush_errs 0"u8]],
        bytes => RaidHealth.ErrorsIn(Encoding.UTF8.GetString(bytes).Split('\n')));

    private static FuzzTarget Marks() => new(
        "root-mark",
        new ByteMutator(isBigEndian: false, lengthMax: 128),
        [[.. ".kcore-node-0123456789abcdef0123456789abcdef-17"u8]],
        bytes => RootMark.Parse(Encoding.UTF8.GetString(bytes)));

    private static FuzzTarget Processors() => new(
        "processor-models",
        new ByteMutator(isBigEndian: false, lengthMax: 1024),
        [
            [
                .. """
                {"return": [{"name": "EPYC-v3", "migration-safe": true, "unavailable-features": ["vme"]}]}
                {"return": {"model": {"props": {"avx2": true, "pcid": false}}}}
                """u8,
            ],
        ],
        bytes => ProcessorModels.Parse("AuthenticAMD", Encoding.UTF8.GetString(bytes))?.ToFact());
}

using System.Buffers.Binary;
using System.Text;
using Kcore.Daemon.Vms.Drivers;
using Kcore.Daemon.Vms.Files;
using Kcore.Fuzz.Mutators;
using Kcore.Transfers.Imports;

namespace Kcore.Fuzz.Targets;

/// <summary>What the daemon reads from the programs that emulate the hardware of a guest.</summary>
internal static class HardwareTargets
{
    public static readonly Func<FuzzTarget>[] All = [Tpm, Processors, SmallVariables];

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

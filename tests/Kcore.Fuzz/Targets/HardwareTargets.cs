using System.Text;
using Kcore.Daemon.Vms.Drivers;
using Kcore.Daemon.Vms.Files;
using Kcore.Fuzz.Mutators;
using Kcore.Transfers.Imports;

namespace Kcore.Fuzz.Targets;

/// <summary>What the daemon reads from the programs that emulate the hardware of a guest.</summary>
internal static class HardwareTargets
{
    public static readonly Func<FuzzTarget>[] All = [Tpm, Processors];

    private static FuzzTarget Tpm() => new(
        "tpm-state",
        new ByteMutator(isBigEndian: false, lengthMax: 1024),
        [FirmwareState.TpmVolumeOf([2, 1, 0, 10, 0, 0, 0, 0, 0, 11, 7])],
        bytes => (TpmState.IsTorn(bytes), TpmState.UsedBytes(bytes)) is (false, { } used) ? used : null);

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

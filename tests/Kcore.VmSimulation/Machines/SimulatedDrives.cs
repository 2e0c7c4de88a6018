using System.Collections.Immutable;
using Kcore.Daemon.Platform;

namespace Kcore.VmSimulation.Machines;

/// <summary>The drives of a machine as one process sees them. They have no statistics, like those of ZFS.</summary>
internal sealed class SimulatedDrives(SimulatedProcess process) : IDrives
{
    public async Task<string?> ProbeAsync(string directory)
    {
        Volume volume = process.Machine.VolumeOf(directory);
        await volume.AnswerAsync(process);
        bool fails = volume.IsDead || (volume.IsFailing && process.Scheduler.OneIn(2));
        return fails ? "Input/output error" : null;
    }

    public DriveReading? Read(string directory) => null;

    public async Task RunAsync(string directory, Action work)
    {
        await process.Machine.VolumeOf(directory).AnswerAsync(process);
        work();
    }

    public ImmutableArray<string> ServerOf(ulong fileSystem) => [];
}

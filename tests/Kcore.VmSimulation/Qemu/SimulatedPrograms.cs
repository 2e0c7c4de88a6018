using System.Runtime.InteropServices;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Vms.Drivers;
using Kcore.Transfers.Formats;
using Kcore.VmSimulation.Machines;

namespace Kcore.VmSimulation.Qemu;

/// <summary>The installed QEMU with qemu-nbd.</summary>
internal sealed class SimulatedPrograms(SimulatedProcess daemon) : IDiskPrograms, ICapabilityProbe
{
    /// <summary>Reads a disk, or only its changes if the server knows them.</summary>
    /// <param name="earlier">The disk at the moment from which the changes count.</param>
    public static FileContent Read(NbdClient disk, FileContent earlier)
    {
        FileContent content = earlier.Resized(disk.Size);
        foreach (DiskPart part in disk.Changes().SelectMany(change => disk.Parts(change.At, change.Length)))
        {
            byte[] data = new byte[part.IsZero ? 0 : part.Length];
            disk.Read(part.At, data);
            content = content.Cleared(part.At, part.Length).Written(data, part.At);
        }

        return content;
    }

    public Task<HostCapabilities> ReadAsync(CancellationToken token) => Task.FromResult(new HostCapabilities
    {
        Architecture = RuntimeInformation.OSArchitecture,
        Qemu = new InstalledProgram("qemu", daemon.Machine.QemuVersion),
        Machines = new QemuMachines(SimulatedQemu.MachineType, [SimulatedQemu.MachineType]),
    });

    public async Task ServeAsync(string disk, string socket, string export, bool isWritable, Func<CancellationToken, Task> use, CancellationToken token)
    {
        await daemon.PauseAsync(token);
        Inode file = daemon.Files.Get(disk);
        var served = new NbdExport(export, () => file.Content, isWritable ? file : null);
        using IListener listener = daemon.Serve(socket, client => new NbdServer(client, name => name == export ? served : null).ServeAsync());
        await use(token);
    }
}

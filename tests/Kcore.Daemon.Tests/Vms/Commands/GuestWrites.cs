using Kcore.TestKit.Vms;

namespace Kcore.Daemon.Tests.Vms.Commands;

/// <summary>Reads and writes the disks of a running VM through the block layer of its QEMU, as its guest would.</summary>
internal static class GuestWrites
{
    /// <param name="command">A command of qemu-io, such as <c>write -P 1 0 4k</c>.</param>
    public static async Task InGuestAsync(this VmBench bench, string vm, string disk, string command)
    {
        // The daemon holds the other control socket.
        using QmpConnection qemu = await QmpConnection.OpenAsync(Path.Combine(bench.Directories.Of(vm).Sockets, "power"));
        await RunAsync(qemu, disk, command);
    }

    public static async Task RunAsync(QmpConnection qemu, string disk, string command)
    {
        string line = $"qemu-io -d /machine/peripheral/disk-{disk}/virtio-backend \"{command}\"";
        Assert.Equal("", (string?)await qemu.RunAsync("human-monitor-command", new() { ["command-line"] = line }));
    }
}

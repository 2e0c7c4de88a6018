using System.Runtime.InteropServices;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;
using Microsoft.Win32.SafeHandles;

namespace Kcore.TestKit.Faults;

/// <summary>A node whose VMs are on a file system of their own, so that a power cut loses what was not flushed. The cut also changes its boot id.</summary>
public sealed partial class PoweredHost : IAsyncDisposable
{
    // EXT4_IOC_SHUTDOWN and EXT4_GOING_FLAGS_NOLOGFLUSH in linux/ext4.h.
    private const nuint ShutDown = 0x8004587d;
    private const uint WithoutFlush = 2;

    private PoweredHost(LanNode node, SmallDisk disk) => (Node, Disk) = (node, disk);

    public LanNode Node { get; }

    public SmallDisk Disk { get; }

    private string BootId => Path.Combine(Node.Directory, "boot-id");

    /// <summary>Mounts the file system and starts the daemon.</summary>
    public static async Task<PoweredHost> StartAsync(LanNode node, DaemonSettings settings, int mebibytes)
    {
        var host = new PoweredHost(node, await SmallDisk.MountAsync(node, node.VmDirectory, mebibytes));

        // The daemon must see that its host has booted. 'ip netns exec' gives it a mount namespace of its own.
        string script = Path.Combine(node.Directory, "kcored");
        await File.WriteAllTextAsync(script, $"#!/bin/sh -e\nmount --bind '{host.BootId}' /proc/sys/kernel/random/boot_id\nexec '{Binaries.Daemon}' \"$@\"\n");
        File.SetUnixFileMode(script, UnixFileMode.UserRead | UnixFileMode.UserExecute);
        await File.WriteAllTextAsync(host.BootId, $"{Guid.NewGuid()}");
        node.Start(settings with { Program = script });
        return host;
    }

    /// <summary>Ends all processes of the node, and drops their unflushed writes. <see cref="LanNode.Start"/> boots it again.</summary>
    /// <param name="beforeLoss">Runs when no process is left, while the files still have everything.</param>
    public async Task CutPowerAsync(Action? beforeLoss = null)
    {
        await KillAllAsync();
        beforeLoss?.Invoke();
        using (SafeFileHandle any = File.OpenHandle(Path.Combine(Node.VmDirectory, "power"), FileMode.OpenOrCreate, FileAccess.Write))
        {
            if (Control(any, ShutDown, [WithoutFlush]) != 0)
            {
                throw new IOException($"the file system cannot be shut down: {Marshal.GetLastPInvokeErrorMessage()}");
            }
        }

        // The mount namespaces of the other nodes keep the old device busy, so continue with a copy.
        string image = Path.Combine(Node.Directory, "disk");
        await Command.OutputAsync("umount", "--lazy", Node.VmDirectory);
        await Command.OutputAsync("cp", "--sparse=always", image, image + ".new");
        File.Move(image + ".new", image, overwrite: true);
        await Command.OutputAsync("mount", "-o", "loop", image, Node.VmDirectory);
        await File.WriteAllTextAsync(BootId, $"{Guid.NewGuid()}");
    }

    public async ValueTask DisposeAsync()
    {
        await KillAllAsync();
        await Disk.DisposeAsync();
    }

    private async Task KillAllAsync()
    {
        await (Node.IsRunning ? Node.KillAsync() : Task.CompletedTask);
        while ((await Command.OutputAsync("ip", "netns", "pids", Node.Namespace)).Split('\n', StringSplitOptions.RemoveEmptyEntries) is [_, ..] pids)
        {
            await Command.RunAsync("kill", ["-KILL", .. pids]);
        }
    }

    [LibraryImport("libc", EntryPoint = "ioctl", SetLastError = true)]
    private static partial int Control(SafeFileHandle file, nuint request, [In] uint[] flags);
}

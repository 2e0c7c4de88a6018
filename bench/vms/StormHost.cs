using System.Runtime.InteropServices;
using Kcore.TestKit.Faults;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;
using Microsoft.Win32.SafeHandles;

namespace Kcore.Bench.Vms;

/// <summary>A node whose VMs are on a file system of their own, so that a power cut loses what was not flushed.</summary>
internal sealed class StormHost(LanNode node, SmallDisk disk) : IAsyncDisposable
{
    // EXT4_IOC_SHUTDOWN and EXT4_GOING_FLAGS_NOLOGFLUSH in linux/ext4.h.
    private const nuint ShutDown = 0x8004587d;
    private const uint WithoutFlush = 2;

    public LanNode Node => node;

    public SmallDisk Disk => disk;

    private string BootId => Path.Combine(node.Directory, "boot-id");

    public static async Task<StormHost> StartAsync(LanNode node)
    {
        var host = new StormHost(node, await SmallDisk.MountAsync(node, node.VmDirectory, mebibytes: 700));

        // The daemon must see that its host has booted. 'ip netns exec' gives it a mount namespace of its own.
        string script = Path.Combine(node.Directory, "kcored");
        await File.WriteAllTextAsync(script, $"#!/bin/sh -e\nmount --bind '{host.BootId}' /proc/sys/kernel/random/boot_id\nexec '{Binaries.Daemon}' \"$@\"\n");
        File.SetUnixFileMode(script, UnixFileMode.UserRead | UnixFileMode.UserExecute);
        await File.WriteAllTextAsync(host.BootId, $"{Guid.NewGuid()}");
        node.Start(new DaemonSettings { Program = script });
        return host;
    }

    public string PathOf(string vm, string file) => Path.Combine(node.VmDirectory, "vms", vm, file);

    /// <param name="beforeLoss">Runs when no process is left, while the files still have everything.</param>
    public async Task CutPowerAsync(Action beforeLoss)
    {
        await KillAllAsync();
        beforeLoss();
        using (SafeFileHandle any = File.OpenHandle(Path.Combine(node.VmDirectory, "power"), FileMode.OpenOrCreate, FileAccess.Write))
        {
            if (Control(any, ShutDown, [WithoutFlush]) != 0)
            {
                throw new IOException($"the file system cannot be shut down: {Marshal.GetLastPInvokeErrorMessage()}");
            }
        }

        // The mount namespaces of the other nodes keep the old device busy, so continue with a copy.
        string image = Path.Combine(node.Directory, "disk");
        await Command.OutputAsync("umount", "--lazy", node.VmDirectory);
        await Command.OutputAsync("cp", "--sparse=always", image, image + ".new");
        File.Move(image + ".new", image, overwrite: true);
        await Command.OutputAsync("mount", "-o", "loop", image, node.VmDirectory);
        await File.WriteAllTextAsync(BootId, $"{Guid.NewGuid()}");
    }

    public async ValueTask DisposeAsync()
    {
        await KillAllAsync();
        await disk.DisposeAsync();
    }

    private async Task KillAllAsync()
    {
        await (node.IsRunning ? node.KillAsync() : Task.CompletedTask);
        while ((await Command.OutputAsync("ip", "netns", "pids", node.Namespace)).Split('\n', StringSplitOptions.RemoveEmptyEntries) is [_, ..] pids)
        {
            await Command.RunAsync("kill", ["-KILL", .. pids]);
        }
    }

    [DllImport("libc", EntryPoint = "ioctl", SetLastError = true)]
    private static extern int Control(SafeFileHandle file, nuint request, uint[] flags);
}

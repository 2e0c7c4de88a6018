using System.Text;
using Kcore.Contracts;
using Microsoft.Win32.SafeHandles;

namespace Kcore.Daemon.Tests.Vms.Commands;

/// <summary>Gives each disk of a VM a content by which a test can recognize it later.</summary>
internal static class DiskText
{
    private const int At = 2 << 20, Bytes = 64;

    /// <summary>Writes the name of each disk and a word into it. The VM must be off.</summary>
    public static async Task WriteAsync(this VmBench bench, string vm, string word)
    {
        foreach (DiskInfo disk in await bench.DisksAsync(vm))
        {
            using SafeFileHandle file = File.OpenHandle(disk.Path, FileMode.Open, FileAccess.Write, FileShare.ReadWrite);
            RandomAccess.Write(file, Encoding.ASCII.GetBytes($"{disk.Name} {word}".PadRight(Bytes, '\0')), At);
        }
    }

    /// <summary>Returns the texts in the disks of a VM, in the order of their names.</summary>
    /// <param name="vm">Null for kept disks.</param>
    public static async Task<string[]> TextsAsync(this VmBench bench, string? vm) => [.. (await bench.DisksAsync(vm)).Select(d => In(d.Path))];

    public static string In(string path)
    {
        byte[] text = new byte[Bytes];
        using SafeFileHandle file = File.OpenHandle(path, share: FileShare.ReadWrite);
        RandomAccess.Read(file, text, At);
        return Encoding.ASCII.GetString(text).TrimEnd('\0');
    }
}

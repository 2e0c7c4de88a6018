using System.Buffers.Binary;
using Kcore.Daemon.Platform;

namespace Kcore.Daemon.Vms.Files;

/// <summary>The UEFI variables of a VM, which begin as a copy of a file of the firmware package.</summary>
internal static class UefiVariables
{
    // The header of a firmware volume (EFI_FIRMWARE_VOLUME_HEADER in the UEFI Platform Initialization Specification, volume 3): 16 zeros, a GUID, the length of the
    // volume in bytes, and a signature.
    private const int LengthOffset = 32;
    private const int SignatureOffset = 40;
    private const int HeadBytes = 44;

    /// <summary>
    /// The end of the header of the variable PK, which is the GUID EFI_GLOBAL_VARIABLE, and its name in UTF-16 (UEFI Specification, section 3.3). Without this
    /// platform key, the firmware does not enforce Secure Boot.
    /// </summary>
    private static ReadOnlySpan<byte> PlatformKey =>
        [0x61, 0xDF, 0xE4, 0x8B, 0xCA, 0x93, 0xD2, 0x11, 0xAA, 0x0D, 0x00, 0xE0, 0x98, 0x03, 0x2B, 0x8C, (byte)'P', 0, (byte)'K', 0, 0, 0];

    /// <summary>Copies the variables of a kept disk to a new VM, because only they may name its boot loader. Does nothing if the disk has none.</summary>
    /// <param name="needsKeys">Whether the VM has Secure Boot. Variables without keys would switch it off, so they are not copied then.</param>
    public static void CopyFromKept(string disk, string path, bool needsKeys)
    {
        using HostFile? file = Host.Files.TryOpen(FirmwareFiles.Beside(disk).Variables, OpenMode.Read);
        if (file is not { Length: > 0 and <= FirmwareContent.MaxBytes })
        {
            return;
        }

        byte[] variables = new byte[file.Length];
        file.ReadExactly(variables);
        if (!needsKeys || variables.AsSpan().IndexOf(PlatformKey) >= 0)
        {
            Host.Files.WriteDurably(path, variables);
        }
    }

    /// <summary>Copies the template, unless the VM has variables. A copy that a power cut left empty or short is replaced, because no firmware can read it.</summary>
    /// <exception cref="IOException">A file cannot be read or written.</exception>
    public static void Ensure(string path, string template)
    {
        if (!Host.Files.Exists(path) || !IsWhole(path, template))
        {
            Host.Files.WriteDurably(path, Host.Files.ReadAllBytes(template));
        }
    }

    /// <summary>Whether the variables are from the 2 MB build of the firmware, and the template from the 4 MB build.</summary>
    public static bool AreSmaller(string path, string template) => Host.Files.Exists(path)
        && Measure(path) is { Volume: VariableStores.SmallBytes, Length: >= VariableStores.SmallBytes and <= FirmwareContent.MaxBytes }
        && Measure(template).Volume == VariableStores.LargeBytes;

    /// <summary>Converts variables that <see cref="AreSmaller"/>. No guest may use them.</summary>
    /// <exception cref="IOException">A file cannot be read or written, or is damaged.</exception>
    public static void Enlarge(string path, string template) => Host.Files.WriteDurably(
        path,
        VariableStores.Enlarge(Host.Files.ReadAllBytes(path), Host.Files.ReadAllBytes(template))
            ?? throw new IOException($"the UEFI variables in {path} are damaged, so they cannot be converted for the 4 MB firmware"));

    private static bool IsWhole(string path, string template)
    {
        (long length, long volume) = Measure(path);
        (long templateLength, long templateVolume) = Measure(template);

        if (volume == 0)
        {
            // The template for arm64 in Debian 12 has only zeros, and the firmware formats it at the first boot.
            return templateVolume == 0 && length >= templateLength;
        }

        // Firmware for ARM needs a file that is longer than the volume. Another volume belongs to another build of the firmware.
        return volume > 0 && length >= (volume == templateVolume ? templateLength : volume);
    }

    /// <summary>Returns the length of the file and that of the volume in it, which is 0 if there is none.</summary>
    private static (long Length, long Volume) Measure(string path)
    {
        using HostFile file = Host.Files.Open(path, OpenMode.Read, followsLinks: true);
        Span<byte> head = stackalloc byte[HeadBytes];
        return file.ReadAtLeast(head, HeadBytes, throwOnEndOfStream: false) == HeadBytes && head[SignatureOffset..].SequenceEqual("_FVH"u8)
            ? (file.Length, BinaryPrimitives.ReadInt64LittleEndian(head[LengthOffset..]))
            : (file.Length, 0);
    }
}

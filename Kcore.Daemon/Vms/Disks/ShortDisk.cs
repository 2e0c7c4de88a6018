using System.Globalization;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Vms.Records;

namespace Kcore.Daemon.Vms.Disks;

/// <summary>
/// A disk whose file is shorter than Kcore has made it, for example after a repair of the file system. It counts as lost. An interrupted
/// resize never looks like this, because the file grows durably before the record does.
/// </summary>
/// <param name="Length">The length of the file.</param>
/// <param name="Bytes">The size of the disk.</param>
internal sealed record ShortDisk(string Path, long Length, long Bytes)
{
    public string Fault => string.Create(CultureInfo.InvariantCulture, $"its disk {Path} is too short ({Length} of {Bytes} bytes)");

    /// <summary>The way forward without a replica. The command never cuts a file, even if the disk was enlarged meanwhile.</summary>
    public string Advice => "a backup or a snapshot can replace it; without one, this fills the lost part with zeros: "
        + string.Create(CultureInfo.InvariantCulture, $"truncate -s '>{Bytes}' {ShellWord.Of(Path)}");

    /// <returns>Null also if the file is missing or cannot be opened. Its next user reports that.</returns>
    public static ShortDisk? Of(string path, long bytes)
    {
        try
        {
            using HostFile? file = Host.Files.TryOpen(path, OpenMode.Read, followsLinks: true);
            return file?.Length is { } length && length < bytes ? new ShortDisk(path, length, bytes) : null;
        }
        catch (IOException)
        {
            return null;
        }
    }

    /// <summary>Returns the first of these disks that is short.</summary>
    public static ShortDisk? Among(params IEnumerable<Disk> disks) =>
        disks.Select(d => Of(d.Path, d.Spec.Bytes)).FirstOrDefault(found => found is not null);

    /// <summary>Call this after a read, before its data is passed on. QEMU returns zeros for the part that a file has lost.</summary>
    /// <exception cref="IOException">A disk is short.</exception>
    public static void ThrowIfAny(params IEnumerable<Disk> disks)
    {
        if (Among(disks) is { } found)
        {
            throw new IOException(found.Fault);
        }
    }

    /// <param name="verb">Such as <c>move</c>.</param>
    public RefusedException Refusal(VmRecord vm, string verb) => vm.Protection?.Peer is null
        ? Errors.Precondition($"VM '{vm.Name}' cannot {verb}: {Fault}", Remedy.ShowStatus, Advice)
        : Errors.Precondition($"VM '{vm.Name}' cannot {verb}: {Fault}", Remedy.FailOver(vm.Name), "an intact replica can replace it");
}

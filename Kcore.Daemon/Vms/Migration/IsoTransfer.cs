using Kcore.Daemon.Platform;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Images;
using Kcore.Daemon.Vms.Records;

namespace Kcore.Daemon.Vms.Migration;

/// <summary>An ISO file in a CD drive of a VM that moves.</summary>
internal sealed record MovingIso(string Sha256, long Bytes);

/// <summary>Brings the ISO files of a VM to its target node, in the format of <see cref="DiskBlocks"/>.</summary>
internal sealed class IsoTransfer(VmDirectories directories)
{
    /// <summary>Leaves out a missing file. Its drive is empty on the other node, as after a start on this one.</summary>
    public IEnumerable<(MovingIso Iso, string Path)> Of(VmRecord vm) =>
        from sha256 in vm.Isos.Select(iso => iso.Sha256).OfType<string>().Distinct(StringComparer.Ordinal)
        let path = directories.Of(vm).Iso(sha256)
        where Host.Files.Exists(path)
        select (new MovingIso(sha256, Host.Files.LengthOf(path)), path);

    /// <param name="from">Null takes the file from the image cache.</param>
    /// <returns>Whether the VM has the file now.</returns>
    /// <exception cref="Catalog.RefusedException">The file does not fit.</exception>
    public async Task<bool> ReceiveAsync(VmFiles files, MovingIso iso, Stream? from, CancellationToken token)
    {
        string path = files.Iso(iso.Sha256), cached = ImageFolder.DiskIn(directories.Images, iso.Sha256);
        if (from is not null)
        {
            string unfinished = path + PartFile.Extension;
            await DiskBlocks.ReceiveAsync(from, iso.Bytes, unfinished, _ => { }, token);
            HypervisorUser.Find()?.Share(unfinished);
            Host.Files.Move(unfinished, path, overwrite: true);
        }
        else if (!Host.Files.Exists(cached) || Host.Files.LengthOf(cached) != iso.Bytes || !Host.Files.TryLink(cached, path))
        {
            DiskSpace.Check(files.Directory, $"an ISO file of VM '{files.Name}'", iso.Bytes);
            return false;
        }

        Host.Files.FlushDirectory(files.Directory);
        return true;
    }
}

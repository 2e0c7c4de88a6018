using Kcore.Contracts;
using Kcore.Daemon.Findings;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Running;

namespace Kcore.Daemon.Vms.Health;

/// <summary>
/// Finds VMs that this node has lost: their files are there, but the database does not know them. This happens when the host was installed again, or when an older
/// copy of the database was restored.
/// </summary>
internal sealed class LostVms(VmTable table, VmDirectories directories) : IFindingSource
{
    private readonly DiskStore _store = new(directories);

    public IEnumerable<Finding> Findings => [.. directories.AllStorages.SelectMany(FindingsIn).DistinctBy(finding => finding.Text)];

    private Finding[] FindingsIn(string? storage)
    {
        VmSet known = table.Current.Current;
        try
        {
            return
            [
                .. from directory in Host.Files.DirectoriesIn(_store.FolderOf("", storage))
                   let files = directories.In(storage, Path.GetFileName(directory))

                   // A disk that is alone in its directory was kept by a user of an older version.
                   where known.Find(files.Name.Split('.')[0]) is null && Host.Files.Exists(files.Disk)
                       && (Host.Files.Exists(files.Label) || Host.Files.Exists(files.Start))
                       && !directories.Sharing.IsForeign(files.Name, storage)
                   orderby files.Name
                   select Describe(files.Name, files),
            ];
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // The VMs that need this directory report the problem.
            return [];
        }
    }

    /// <param name="files">The hypervisor removes its control socket when it ends.</param>
    private static Finding Describe(string vm, VmFiles files) => Host.Files.Exists(files.Control)
        ? FindingKinds.VmUnknown.For(
            vm,
            $"a VM '{vm}' runs without its networks, because this node does not know it",
            Remedy.Run($"systemctl stop {VmUnits.NameOf(vm)}"))
            .WithAdvice("after it was stopped, creating it again with its old image continues with the disk")
        : FindingKinds.VmUnknown.For(
            vm,
            $"this node has the disk of a VM '{vm}', but does not know the VM",
            Remedy.Run($"ls -l {files.Directory}"))
            .WithAdvice("creating it again with its old image continues with the disk") with
        {
            Severity = Severity.Warning,
        };
}

using System.Collections.Immutable;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Transfers.Restores;
using Kcore.Transfers.Store;

namespace Kcore.Transfers.Files;

/// <summary>Reads the files of a guest in one backup, without a copy and without a mount on the host. Use it from one thread.</summary>
public sealed class BackupBrowser : IDisposable
{
    /// <summary>With KVM, libguestfs starts in seconds. Both limits together are shorter than the timeout of the clients.</summary>
    private static readonly TimeSpan StartLimit = TimeSpan.FromMinutes(1), EmulatedStartLimit = TimeSpan.FromMinutes(6);

    private readonly OpenBackup _backup;
    private readonly List<StoredDiskServer> _servers = [];
    private readonly DirectoryInfo _directory;
    private readonly GuestFileSystems _fileSystems;
    private readonly VisitUser? _user = VisitUser.Choose();
    private GuestFish? _shell;

    /// <param name="vm">Its <see cref="VmIdentity.Instance"/> finds the backups of a renamed VM.</param>
    /// <param name="backup">As <see cref="SingleBackup.Name"/>. Null means the latest one.</param>
    /// <exception cref="ProblemException">The backup cannot be read, or libguestfs is missing.</exception>
    public BackupBrowser(TransferContext context, BackupOrigin origin, VmIdentity vm, string? backup)
    {
        GuestFish.CheckInstalled();
        _backup = OpenBackup.Of(context, origin, vm.Name, backup, [vm], (name, from) => Remedy.Run($"kctl backup files {name} {from}"));

        // The user of libguestfs may be unable to enter the caller's own temporary directory.
        const UnixFileMode Private = UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute;
        _directory = Directory.CreateDirectory($"/var/tmp/kcore-files-{Guid.NewGuid():n}", Private);
        try
        {
            context.Report.Activity($"opening the backup of VM '{vm.Name}'");
            string[] sockets = [.. _backup.Stored.Disks.Select((_, i) => Path.Combine(_directory.FullName, $"disk-{i}"))];
            foreach ((string disk, string socket) in _backup.Stored.Disks.Zip(sockets))
            {
                _servers.Add(_backup.Serve(context, disk, socket));
            }

            _fileSystems = TryStart(context, sockets) ?? StartEmulated(context, sockets);
        }
        catch
        {
            Dispose();
            throw;
        }
    }

    /// <summary>True after a reader has left during <see cref="Read"/>. This object then reads nothing more.</summary>
    public bool HasEnded => _shell?.WasKilled == true;

    private GuestDevices Disks =>
        new(_backup.Stored.AllDisks, _backup.Stored.Disks) { WithoutVirtioBlk = GuestDevices.WithoutVirtioBlkIn(_backup.Stored.Request) };

    /// <param name="path">As the user has typed it.</param>
    /// <param name="fileSystem">As <see cref="GuestFileSystem.Device"/>. Null for the directories as the guest sees them.</param>
    /// <param name="hasContent">False leaves the files of a directory out.</param>
    /// <exception cref="ProblemException">The path does not exist, or cannot be read.</exception>
    public GuestFileList List(string? path, string? fileSystem, bool hasContent = true)
    {
        string absolute = GuestPath.Of(path);
        try
        {
            _fileSystems.Mount(fileSystem);
            return _fileSystems.List(absolute, hasContent);
        }
        catch (GuestFishException e)
        {
            throw Failure(e, absolute);
        }
    }

    /// <summary>Passes on the content of a file, or a tar archive with the content of a directory.</summary>
    /// <param name="found">The result of the last <see cref="List"/>.</param>
    /// <exception cref="ProblemException">The content cannot be read completely.</exception>
    public void Read(GuestFileList found, Action<Stream> read)
    {
        try
        {
            CheckReadable(found);
            _fileSystems.Read(found, read);
        }
        catch (GuestFishException e)
        {
            throw Failure(e, found.Path);
        }
    }

    /// <exception cref="ProblemException">The path is a device, a socket or a pipe.</exception>
    internal static void CheckReadable(GuestFileList found)
    {
        if (found.Entry.Kind is not (GuestFile.Regular or GuestFile.Directory))
        {
            throw ProblemException.Invalid($"{found.Path} is neither a file nor a directory");
        }
    }

    public void Dispose()
    {
        _shell?.Dispose();
        _servers.ForEach(server => server.Dispose());
        _directory.Delete(recursive: true);
        _backup.Dispose();
    }

    /// <summary>Inside some VMs, /dev/kvm exists but cannot run a guest. libguestfs then fails, or waits without a limit.</summary>
    private GuestFileSystems? TryStart(TransferContext context, string[] sockets)
    {
        _shell = new GuestFish(context, _directory.FullName, _user, isEmulated: false);
        try
        {
            return GuestFileSystems.Start(_shell, Disks, sockets, StartLimit);
        }
        catch (GuestFishException)
        {
            _shell.Dispose();
            _shell = null;
            return null;
        }
    }

    private GuestFileSystems StartEmulated(TransferContext context, string[] sockets)
    {
        context.Token.ThrowIfCancellationRequested();
        context.Report.Activity("starting libguestfs again, without KVM");
        _shell = new GuestFish(context, _directory.FullName, _user, isEmulated: true);
        try
        {
            return GuestFileSystems.Start(_shell, Disks, sockets, EmulatedStartLimit);
        }
        catch (GuestFishException e)
        {
            throw Damage() ?? new ProblemException(new Problem(
                ErrorCode.FailedPrecondition,
                $"libguestfs does not start on host {Environment.MachineName}: {e.Message}",
                ["it needs a kernel in /boot that all users can read, and 1 GiB in /var/tmp"],
                Remedy.Run("ls -l /boot")));
        }
    }

    private ProblemException? Damage() =>
        _servers.Select(server => server.Fault).OfType<string>().Select(_backup.Unreadable).FirstOrDefault();

    private ProblemException Failure(GuestFishException e, string path)
    {
        bool isMissing = e.Message.EndsWith("No such file or directory", StringComparison.Ordinal)
            || e.Message.EndsWith("Not a directory", StringComparison.Ordinal);

        // The path may lead through a link into a directory that is not mounted.
        ImmutableArray<string> hints = ["upper and lower case matter", .. _fileSystems.Unmounted.Select(GuestPath.Describe)];
        return Damage() ?? new ProblemException(isMissing
            ? new Problem(ErrorCode.NotFound, $"the backup of VM '{_backup.Vm}' has no {path}", hints, null)
            : new Problem(ErrorCode.FailedPrecondition, $"{path} cannot be read in the backup: {e.Message}", [], null));
    }
}

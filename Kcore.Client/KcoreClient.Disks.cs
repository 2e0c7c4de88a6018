using System.Collections.Immutable;
using Kcore.Contracts;

namespace Kcore.Client;

// Disks, snapshots, images and backups. Those methods that use the protocol NBD wait as long as for a read request; see Within.
public sealed partial class KcoreClient
{
    public Reply<DiskReport> ListDisks(string? vm = null) => Get(Routes.Disks.With("vm", vm), Json.DiskReport);

    public Reply<StorageReport> ListStorages() => Get(Routes.Storages, Json.StorageReport);

    public Reply<DiskInfo> AttachDisk(string vm, AttachDiskRequest request) =>
        Post(Paths.Vm(vm) + Routes.VmDisks, Body(request, Json.AttachDiskRequest), Json.DiskInfo);

    public Reply<DiskInfo> SetDisk(string vm, string disk, SetDiskRequest request) =>
        Patch(Paths.Disk(vm, disk), Body(request, Json.SetDiskRequest), Json.DiskInfo);

    public Reply<DiskInfo> MoveDisk(string vm, string disk, MoveDiskRequest request, Action<VmProgress>? onProgress = null) =>
        Follow(Paths.Disk(vm, disk) + "/move", Body(request, Json.MoveDiskRequest), onProgress).Member("disk", Json.DiskInfo);

    public Reply<DiskInfo> DetachDisk(string vm, string disk, string? suffix = null) =>
        Delete(Paths.Disk(vm, disk).With("suffix", suffix), Json.DiskInfo);

    public Reply<ChangeReceipt> DeleteKeptDisk(string disk, string? targetNode = null) => Delete(Paths.KeptDisk(disk).With("targetNode", targetNode));

    public Reply<SnapshotReport> ListSnapshots(string? vm = null) => Get(Routes.Snapshots.With("vm", vm), Json.SnapshotReport);

    public Reply<SnapshotInfo> CreateSnapshot(string vm, SnapshotRequest request, Action<VmProgress>? onProgress = null) =>
        Follow(Paths.Vm(vm) + Routes.VmSnapshots, Body(request, Json.SnapshotRequest), onProgress).Member("snapshot", Json.SnapshotInfo);

    public Reply<ChangeReceipt> DeleteSnapshot(string vm, string snapshot) => Delete(Paths.Snapshot(vm, snapshot));

    public Reply<VmReceipt> RollBackVm(string vm, string snapshot, RollbackRequest request, Action<VmProgress>? onProgress = null) =>
        FollowVm(Paths.Snapshot(vm, snapshot) + Routes.Rollback, Body(request, Json.RollbackRequest), onProgress);

    public void ReadDisk(DiskRead read, Action<ApiStream> use) => Connection.Upgrade(read.Path, Routes.DiskProtocol, ReadTimeout, use);

    /// <param name="source">A VM, or one of its snapshots as VM/SNAPSHOT.</param>
    public byte[] GetUefiVariables(string source) => Get(Paths.VmOrSnapshot(source) + Routes.UefiVariables);

    /// <inheritdoc cref="GetUefiVariables"/>
    public byte[] GetTpm(string source) => Get(Paths.VmOrSnapshot(source) + Routes.Tpm);

    /// <param name="disk">Null for the boot disk.</param>
    public void UploadDisk(Upload upload, long bytes, string? disk, string? storage, Action<ApiStream> use) =>
        Connection.Upgrade(upload.Path().With("bytes", bytes).With("disk", disk).With("storage", storage), Routes.DiskProtocol, ReadTimeout, use);

    public Reply<DiskInfo> CloneDisks(Upload upload, CloneDisksRequest request, Action<VmProgress>? onProgress = null) =>
        Follow(upload.Path("/clone"), Body(request, Json.CloneDisksRequest), onProgress).Member("disk", Json.DiskInfo);

    public Reply<ChangeReceipt> UploadTpm(Upload upload, byte[] tpm) => Post(upload.Path(Routes.Tpm), tpm);

    public Reply<ChangeReceipt> CompleteUpload(Upload upload, UploadOrigin origin, byte[] uefiVariables) => Post(origin.AddTo(upload.Path()), uefiVariables);

    public Reply<ChangeReceipt> CancelUpload(Upload upload) => Delete(upload.Path());

    public void BeginTransfer(Transfer transfer, IEnumerable<PlannedDisk> disks, string? keepAs, Action<ApiStream> use) =>
        Connection.Upgrade(disks.Aggregate(transfer.Path.With("keepAs", keepAs), (path, disk) => disk.AddTo(path)), Routes.DiskProtocol, ReadTimeout, use);

    public void TransferDisk(Transfer transfer, string disk, Action<ApiStream> use) =>
        Connection.Upgrade(Paths.Named(transfer.Path, disk), Routes.DiskProtocol, ReadTimeout, use);

    public Reply<ChangeReceipt> TransferTpm(Transfer transfer, byte[] tpm) => Post(transfer.Path + Routes.Tpm, tpm);

    public Reply<ChangeReceipt> CompleteTransfer(Transfer transfer, byte[] uefiVariables) => Post(transfer.Path, uefiVariables);

    public Reply<ImmutableArray<ImageInfo>> ListImages(string? targetNode = null, bool all = false) =>
        List(Routes.Images.With("targetNode", targetNode).With("all", all), Json.ImmutableArrayImageInfo);

    public Reply<ImageInfo> PullImage(PullImageRequest request, Action<VmProgress>? onProgress = null) =>
        Follow(Routes.Images, Body(request, Json.PullImageRequest), onProgress).Member("image", Json.ImageInfo);

    /// <summary>A URL that is given instead of the name loses its credentials, because the daemon logs the path of a request.</summary>
    public Reply<ChangeReceipt> DeleteImage(string image, string? targetNode = null) =>
        Delete(Paths.Image(ShownUrl.Of(image)).With("targetNode", targetNode));

    public Reply<ImmutableArray<BackupSummary>> ListSchedules() => List(Routes.Backups, Json.ImmutableArrayBackupSummary);

    public Reply<ChangeReceipt> CreateSchedule(CreateBackupRequest request, bool update = false, bool dryRun = false) =>
        Post(Routes.Backups.With("dryRun", dryRun).With("update", update), Body(request, Json.CreateBackupRequest));

    public Reply<BackupDirectoryTest> TestBackupDirectory(TestBackupDirectoryRequest request) =>
        Post(Routes.BackupDirectory + Routes.Test, Body(request, Json.TestBackupDirectoryRequest), Json.BackupDirectoryTest);

    public Reply<ChangeReceipt> DeleteSchedule(string schedule) => Delete(Paths.Backup(schedule));

    public Reply<ChangeReceipt> RunSchedule(string schedule, RunBackupRequest request) =>
        Post(Paths.Backup(schedule) + Routes.Run, Body(request, Json.RunBackupRequest));

    /// <returns>The line with the VM, or with the disk.</returns>
    public Reply<VmProgress> RestoreBackup(string schedule, RestoreBackupRequest request, Action<VmProgress>? onProgress = null) =>
        Follow(Paths.Backup(schedule) + Routes.Restore, Body(request, Json.RestoreBackupRequest), onProgress);

    public Reply<DeletedBackups> DeleteBackups(string schedule, DeleteBackupsRequest request, Action<VmProgress>? onProgress = null) =>
        Follow(Paths.Backup(schedule) + "/delete", Body(request, Json.DeleteBackupsRequest), onProgress)
            .Member("deleted", Json.DeletedBackups);

    public Reply<GuestFileList> ListBackupFiles(FileInBackup file) => Get(file.PathBelow("/files"), Json.GuestFileList);

    public void GetBackupFile(FileInBackup file, Action<Stream> read) => Connection.Download(file.PathBelow("/file"), ReadTimeout, read);

    public Reply<ImmutableArray<SingleBackup>> ListBackups(string schedule, string vm) =>
        List(Paths.Named(Paths.Backup(schedule) + Routes.BackupVms, vm), Json.ImmutableArraySingleBackup);
}

using Kcore.Contracts;

namespace Kcore.Client;

public sealed partial class KcoreClient
{
    public Reply<FileUploadInfo> CreateFileUpload(CreateFileUploadRequest request) =>
        Post(Routes.FileUploads, Body(request, Json.CreateFileUploadRequest), Json.FileUploadInfo);

    public Reply<FileUploadReport> ListFileUploads() => Get(Routes.FileUploads, Json.FileUploadReport);

    public Reply<FileUploadInfo> SendFilePart(string id, long offset, byte[] part) => Reply.Of(
        Connection.Exchange(HttpMethod.Put, Paths.Named(Routes.FileUploads, id).With("offset", offset), part, WriteTimeout), Json.FileUploadInfo);

    /// <returns>A line with the image, or with the upload that waits for its import.</returns>
    public Reply<VmProgress> CompleteFileUpload(string id, Action<VmProgress>? onProgress = null) =>
        Follow(Paths.Named(Routes.FileUploads, id), [], onProgress);

    public Reply<ChangeReceipt> DeleteFileUpload(string id) => Delete(Paths.Named(Routes.FileUploads, id));

    /// <returns>A line with the VM and the consequences.</returns>
    public Reply<VmProgress> ImportVm(ImportVmRequest request, bool dryRun = false, Action<VmProgress>? onProgress = null) =>
        Follow(Routes.Imports.With("dryRun", dryRun), Body(request, Json.ImportVmRequest), onProgress);
}

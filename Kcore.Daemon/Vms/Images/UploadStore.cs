using System.Buffers.Text;
using System.Collections.Immutable;
using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Vms.Files;
using Kcore.Transfers.Formats;

namespace Kcore.Daemon.Vms.Images;

/// <summary>Receives files in parts, and keeps them until they become images, are imported, or expire. The id of an upload is <c>KEY@NODE</c>.</summary>
/// <param name="cache">The directory of <paramref name="images"/>.</param>
internal sealed class UploadStore(string cache, string node, ImageStore images, TimeProvider time)
{
    private const int KeyDigits = 32;
    private const long SizeMax = 16L << 40;

    /// <summary>A part ends after this silence, because its connection may be lost without notice, and the client waits to send it again.</summary>
    private static readonly TimeSpan SilenceMax = TimeSpan.FromSeconds(20);

    private static readonly TimeSpan ExpiryCheck = TimeSpan.FromHours(1);

    private readonly string _directory = DirectoryIn(Path.GetFullPath(cache));
    private readonly Lock _lock = new();
    private readonly Dictionary<string, Entry> _uploads = new(StringComparer.Ordinal);
    private bool _isLoaded;

    public static string DirectoryIn(string cache) => Path.Combine(cache, "uploads");

    /// <returns>Null if the id names no node.</returns>
    public static string? NodeIn(string id) => id.Split('@', 2) is [_, var name] ? name : null;

    public ImmutableArray<FileUploadInfo> List()
    {
        lock (_lock)
        {
            return [.. Uploads().Values.Select(Describe).OrderBy(u => u.Name, StringComparer.OrdinalIgnoreCase)];
        }
    }

    /// <summary>Begins an upload, or returns the one that the same request has begun.</summary>
    /// <param name="holdersOf">Returns the other nodes that have an image with a name.</param>
    /// <exception cref="RefusedException">The file cannot be used, does not fit, or has the name of an image.</exception>
    public async Task<FileUploadInfo> CreateAsync(CreateFileUploadRequest request, Func<string, Task<IEnumerable<string>>> holdersOf)
    {
        byte[] head = Base64.IsValid(request.Head) ? Convert.FromBase64String(request.Head) : [];
        if (request.SizeBytes is < 0 or > SizeMax || head.Length != Math.Min(request.SizeBytes, CreateFileUploadRequest.HeadBytes))
        {
            throw Errors.Invalid(
                $"a file has at most {DiskSpace.Text(SizeMax)}, and 'head' must have its first {CreateFileUploadRequest.HeadBytes} bytes in Base64");
        }

        string name = ImageSource.FileName(request.Name, "");
        byte[] identity = [.. Encoding.UTF8.GetBytes(FormattableString.Invariant($"{name} {request.SizeBytes} {request.Identity} ")), .. head];
        string key = Convert.ToHexStringLower(SHA256.HashData(identity))[..KeyDigits];
        if (List().FirstOrDefault(upload => KeyIn(upload.Id) == key) is { } begun)
        {
            return begun;
        }

        (string kind, DiskFormat format) = UploadKinds.Detect(head, request.SizeBytes, name);
        if (UploadKinds.IsImage(kind))
        {
            CheckName(name, await holdersOf(name));
            _ = DiskFormats.IsPacked(format) ? Unpacker.Find(format) : format == DiskFormat.Raw ? null : QemuImg.Find();
        }

        return Add(key, new UploadRecord(name, kind, request.SizeBytes, format != DiskFormat.Raw, 0, IsWaiting: false, time.GetUtcNow()));
    }

    /// <summary>Appends a part, and flushes it. A part that is cut off does not count.</summary>
    /// <exception cref="RefusedException">The upload does not continue at this offset, or the disk is full.</exception>
    public async Task<FileUploadInfo> WriteAsync(string id, long offset, Stream part, CancellationToken token)
    {
        using Claim claim = await ClaimAsync(id, isTask: false, token);
        (Entry upload, UploadRecord record) = (claim.Upload, claim.Upload.Record);
        if (offset != record.ReceivedBytes)
        {
            throw Errors.Precondition($"the upload of {record.Name} continues at offset {record.ReceivedBytes}, not {offset}");
        }

        using var silence = new TimeLimit(SilenceMax, time, token);
        try
        {
            long received = await AppendAsync(upload.Part.Path, record, part, silence);
            Store(upload, record with { ReceivedBytes = received });
            return Describe(upload);
        }
        catch (IOException e) when (DiskSpace.IsFull(e))
        {
            throw DiskSpace.Refusal(_directory, record.Name, null);
        }
        catch (OperationCanceledException) when (!token.IsCancellationRequested)
        {
            throw Errors.Unavailable($"no data of {record.Name} has arrived for {SilenceMax.TotalSeconds:0} s");
        }
    }

    /// <returns>A line with the new image, or with the upload that now waits for its import.</returns>
    /// <exception cref="RefusedException">Parts are missing, or the file cannot be used. A damaged file is deleted.</exception>
    public async Task<VmProgress> CompleteAsync(string id, Action<TransferProgress>? progress, CancellationToken token)
    {
        using Claim claim = await ClaimAsync(id, isTask: true, token);
        (Entry upload, UploadRecord record) = (claim.Upload, claim.Upload.Record);
        if (record.ReceivedBytes < record.SizeBytes)
        {
            throw Errors.Precondition($"only {record.ReceivedBytes} of the {record.SizeBytes} bytes of {record.Name} have arrived");
        }

        try
        {
            if (UploadKinds.IsImage(record.Kind))
            {
                CachedImage image = await images.AdoptAsync(new ImageSource.Uploaded(upload.Part, upload.Key), progress, token);
                Remove(upload);
                return new VmProgress { Image = images.Describe(image) };
            }
        }
        catch (ProxmoxBackupException)
        {
            record = record with { Kind = UploadKinds.Proxmox, IsConverted = false };
        }
        catch (RefusedException e) when (e.Problem.Code == ErrorCode.InvalidArgument)
        {
            Remove(upload);
            throw;
        }

        Store(upload, record with { IsWaiting = true });
        upload.IsBusy = false;
        return new VmProgress { Upload = Describe(upload) };
    }

    /// <exception cref="RefusedException">NotFound.</exception>
    public FileUploadInfo Find(string id) => Describe(EntryOf(id));

    /// <summary>Returns the path of a file that waits for its import.</summary>
    /// <exception cref="RefusedException">There is no such file.</exception>
    public string WaitingFile(string id) => EntryOf(id) switch
    {
        { Record.IsWaiting: true } upload => upload.Part.Path,
        var upload => throw Errors.Precondition($"{upload.Record.Name} is no complete OVA file or backup of Proxmox"),
    };

    /// <summary>Keeps a file while it is imported, and deletes it if the import succeeds.</summary>
    public async Task<T> ConsumeAsync<T>(string id, Func<string, Task<T>> import, CancellationToken token)
    {
        using Claim claim = await ClaimAsync(id, isTask: true, token);
        T result = await import(WaitingFile(id));
        Remove(claim.Upload);
        return result;
    }

    /// <returns>The name of the file.</returns>
    /// <exception cref="RefusedException">The upload does not exist, or a task uses it.</exception>
    public async Task<string> DeleteAsync(string id, CancellationToken token)
    {
        using Claim claim = await ClaimAsync(id, isTask: false, token);
        Remove(claim.Upload);
        return claim.Upload.Record.Name;
    }

    public void DeleteExpired()
    {
        lock (_lock)
        {
            Array.ForEach([.. Uploads().Values.Where(u => u.Released is null && u.Record.ExpiresAt <= time.GetUtcNow())], Remove);
        }
    }

    public async Task RunAsync(CancellationToken token)
    {
        while (true)
        {
            await Task.Delay(ExpiryCheck, time, token);
            try
            {
                DeleteExpired();
            }
            catch (Exception e) when (e is IOException or UnauthorizedAccessException)
            {
                // The next check tries again. Networks and VMs do not depend on this directory, so the daemon must go on.
            }
        }
    }

    private static string KeyIn(string id) => id.Split('@')[0];

    /// <returns>The new length of the file.</returns>
    private static async Task<long> AppendAsync(string path, UploadRecord record, Stream part, TimeLimit silence)
    {
        using HostFile handle = Host.Files.Open(path, OpenMode.Create, followsLinks: true);
        handle.SetLength(record.ReceivedBytes);
        using var file = new SparseFile(handle);
        byte[] block = new byte[SparseFile.BlockBytes];
        while (await part.ReadAtLeastAsync(block, block.Length, throwOnEndOfStream: false, silence.Token) is > 0 and int count)
        {
            if (file.Length + count > record.SizeBytes)
            {
                throw Errors.Invalid($"the part ends after the {record.SizeBytes} bytes of {record.Name}");
            }

            file.Write(block.AsSpan(0, count));
            silence.Restart();
        }

        file.Flush();
        return file.Length;
    }

    private static UploadRecord? ReadRecord(string file)
    {
        try
        {
            return JsonSerializer.Deserialize(File.ReadAllBytes(file), ImageJson.Default.UploadRecord);
        }
        catch (JsonException)
        {
            return null;
        }
    }

    private void CheckName(string name, IEnumerable<string> others)
    {
        string[] holders = [.. images.List().Where(i => string.Equals(i.Name, name, StringComparison.OrdinalIgnoreCase)).Select(i => i.Node), .. others];
        if (holders is [var first, ..])
        {
            throw Errors.Exists($"node {first} has an image {name} already", Remedy.ListImages, "delete it first, or choose another name");
        }
    }

    private FileUploadInfo Add(string key, UploadRecord record)
    {
        images.PrepareUploads();
        lock (_lock)
        {
            if (!Uploads().TryGetValue(key, out Entry? upload))
            {
                long promised = _uploads.Values.Sum(u => u.Record.NeededBytes);
                string what = promised == 0 ? record.Name : $"{record.Name} and the incomplete uploads";
                DiskSpace.Check(_directory, what, record.NeededBytes + promised + DiskSpace.ForGuests(_directory));
                upload = NewEntry(key, record);
                File.WriteAllBytes(upload.Part.Path, []);
                Store(upload, record);
                _uploads[key] = upload;
            }

            return Describe(upload);
        }
    }

    /// <summary>Reads the directory as soon as it exists, because its file system may be mounted late. Deletes what a crash has left.</summary>
    private Dictionary<string, Entry> Uploads()
    {
        if (!_isLoaded && Directory.Exists(_directory) && images.HoldsCache())
        {
            string[] files = [.. Directory.EnumerateFiles(_directory).Where(OwnFiles.IsOfCache)];
            foreach (string file in files.Where(f => f.EndsWith(PartFile.RecordExtension, StringComparison.Ordinal)))
            {
                if (ReadRecord(file) is { } record && NewEntry(Path.GetFileName(file)[..KeyDigits], record) is var upload
                    && new FileInfo(upload.Part.Path) is { Exists: true } data && data.Length >= record.ReceivedBytes)
                {
                    _uploads[upload.Key] = upload;
                }
            }

            Array.ForEach([.. files.Except(_uploads.Values.SelectMany(u => (string[])[u.Part.Path, u.RecordPath]), StringComparer.Ordinal)], OwnFiles.Delete);
            _isLoaded = true;
        }

        return _uploads;
    }

    private Entry NewEntry(string key, UploadRecord record) => new(key, new PartFile(record.Name, Path.Combine(_directory, key + PartFile.Extension)), record);

    private Entry EntryOf(string id)
    {
        lock (_lock)
        {
            return Uploads().GetValueOrDefault(KeyIn(id))
                ?? throw Errors.NotFound($"node {node} has no such upload", "it was completed or deleted, or has expired");
        }
    }

    /// <summary>Waits for a part that is being written, but not for a task.</summary>
    private async Task<Claim> ClaimAsync(string id, bool isTask, CancellationToken token)
    {
        while (true)
        {
            Task released;
            lock (_lock)
            {
                Entry upload = EntryOf(id);
                if (upload.Released is null)
                {
                    (upload.Released, upload.IsBusy) = (new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously), isTask);
                    return new Claim(upload, _lock);
                }

                released = upload.IsBusy
                    ? throw Errors.Precondition($"a task uses {upload.Record.Name}", Remedy.ListTasks)
                    : upload.Released.Task;
            }

            await released.WaitAsync(token);
        }
    }

    private void Store(Entry upload, UploadRecord record)
    {
        UploadRecord changed = record with { ChangedAt = time.GetUtcNow() };
        DurableFile.Write(upload.RecordPath, JsonSerializer.SerializeToUtf8Bytes(changed, ImageJson.Default.UploadRecord));
        upload.Record = changed;
    }

    private void Remove(Entry upload)
    {
        upload.Part.Delete();
        lock (_lock)
        {
            _uploads.Remove(upload.Key);
        }
    }

    private FileUploadInfo Describe(Entry upload)
    {
        UploadRecord record = upload.Record;
        string state = upload.IsBusy ? "Busy" : record.IsWaiting ? "Waiting" : "Incomplete";
        return new FileUploadInfo($"{upload.Key}@{node}", record.Name, record.Kind, state, record.SizeBytes, record.ReceivedBytes, node, record.ExpiresAt);
    }

    private sealed class Entry(string key, PartFile part, UploadRecord record)
    {
        public string Key => key;

        public PartFile Part => part;

        public string RecordPath => Path.ChangeExtension(part.Path, PartFile.RecordExtension);

        public UploadRecord Record { get; set; } = record;

        /// <summary>Set while a request or a task has the <see cref="Claim"/>.</summary>
        public TaskCompletionSource? Released { get; set; }

        /// <summary>Whether a task has the claim.</summary>
        public bool IsBusy { get; set; }
    }

    /// <summary>The exclusive right to change an upload.</summary>
    private sealed class Claim(Entry upload, Lock uploads) : IDisposable
    {
        public Entry Upload => upload;

        public void Dispose()
        {
            lock (uploads)
            {
                upload.Released?.SetResult();
                (upload.Released, upload.IsBusy) = (null, false);
            }
        }
    }
}

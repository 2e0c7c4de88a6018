using Kcore.Daemon.Platform;
using Kcore.Transfers.Formats;

namespace Kcore.VmSimulation.Machines;

/// <summary>The files of a machine as one process sees them. The process can crash before each change.</summary>
internal sealed class SimulatedFiles(SimulatedProcess process) : IFileSystem
{
    private const long VolumeBytes = 100L << 30;

    public bool Exists(string path) => Find(path) is { IsDirectory: false };

    public bool DirectoryExists(string path) => Find(path) is { IsDirectory: true };

    public string[] FilesIn(string directory) => EntriesIn(directory, areDirectories: false);

    public string[] DirectoriesIn(string directory) => EntriesIn(directory, areDirectories: true);

    public long LengthOf(string path) => Get(path).Content.Length;

    /// <summary>As on a share, whose server reports no change.</summary>
    public Task NextChangeOf(string path) => new TaskCompletionSource().Task;

    public DateTime LastWriteOf(string path) => Find(path)?.Content.LastWrite ?? DateTime.UnixEpoch;

    public long UsedBytes(string path) => Find(path)?.Content.Pages.Count * FileContent.PageBytes ?? 0;

    public ulong FileSystemOf(string path) => process.Machine.FileSystemOf(path);

    public (long Total, long Free) SpaceOf(string directory) => (VolumeBytes, VolumeOf(directory).IsFull ? 0 : VolumeBytes / 2);

    public bool HasDirectIo(string path) => true;

    public HostFile? TryOpen(string path, OpenMode mode, bool followsLinks = false)
    {
        VolumeOf(path).CheckDrive();
        Inode? file = mode switch
        {
            OpenMode.Read or OpenMode.Write => Find(path),
            OpenMode.New => Add(path, new Inode(VolumeOf(path))),
            _ => Find(path) ?? Add(path, new Inode(VolumeOf(path))),
        };
        return file is null ? null : new OpenFile(process, file) { Position = mode == OpenMode.Append ? file.Content.Length : 0 };
    }

    public byte[] ReadAllBytes(string path)
    {
        FileContent content = Get(path).Content;
        byte[] bytes = new byte[content.Length];
        content.Read(bytes, 0);
        return bytes;
    }

    public void WriteDurably(string path, ReadOnlySpan<byte> content, UnixFileMode mode = DurableFile.ForAllToRead)
    {
        string unfinished = path + DurableFile.NewExtension;
        Delete(unfinished);
        using HostFile file = TryOpen(unfinished, OpenMode.New)!;
        file.Write(content);
        file.Sync();
        Move(unfinished, path, overwrite: true);
        FlushDirectory(Path.GetDirectoryName(path)!);
    }

    public void Move(string from, string to, bool overwrite = false)
    {
        Inode file = Get(from);
        CheckNew(to, overwrite);
        file.Volume.Names = file.Volume == VolumeOf(to)
            ? file.Volume.Names.Remove(from).SetItem(to, file)
            : throw new IOException("Invalid cross-device link");
        Note($"renames {from} to", to);
    }

    public void MoveDirectory(string from, string to)
    {
        Volume volume = Get(from).Volume;
        CheckNew(to, overwrite: false);
        var moved = volume.Names.Where(name => name.Key == from || name.Key.StartsWith(from + "/", StringComparison.Ordinal)).ToList();
        volume.Names = volume.Names.RemoveRange(moved.Select(n => n.Key)).AddRange(moved.Select(n => KeyValuePair.Create(to + n.Key[from.Length..], n.Value)));
        Note($"renames {from} to", to);
    }

    public bool TryLink(string from, string to)
    {
        if (Find(from) is not { } file || Find(to) is not null || file.Volume != VolumeOf(to) || !DirectoryExists(Path.GetDirectoryName(to)!))
        {
            return false;
        }

        Add(to, file);
        Note($"links {from} to", to);
        return true;
    }

    public bool IsSameFile(string one, string other) => Find(one) is { } file && file == Find(other);

    public void Delete(string path)
    {
        if (Find(path) is { } file)
        {
            process.BeforeChange();
            file.Volume.CheckDrive();
            file.Volume.Names = file.Volume.Names.Remove(path);
            Note("deletes", path);
        }
    }

    public void CreateDirectory(string path, UnixFileMode? mode = null)
    {
        if (!DirectoryExists(path))
        {
            CreateDirectory(Path.GetDirectoryName(path)!);
            Add(path, new Inode(VolumeOf(path), isDirectory: true));
        }
    }

    public void SetMode(string path, UnixFileMode mode) => Get(path);

    public void DeleteDirectory(string path, bool recursive = false)
    {
        Array.ForEach(recursive ? FilesIn(path) : [], Delete);
        Delete(FilesIn(path) is [] ? path : throw new IOException($"{path}: Directory not empty"));
    }

    public void FlushDirectory(string path)
    {
        process.BeforeChange();
        Get(path).Volume.FlushNames();
    }

    /// <exception cref="FileNotFoundException">The path does not exist.</exception>
    public Inode Get(string path) => Find(path) ?? throw new FileNotFoundException($"{path} does not exist");

    public Inode? Find(string path) => process.Machine.Find(path);

    private Volume VolumeOf(string path) => process.Machine.VolumeOf(path);

    private string[] EntriesIn(string directory, bool areDirectories) =>
        [.. VolumeOf(directory).Names.Where(n => n.Value.IsDirectory == areDirectories && Path.GetDirectoryName(n.Key) == directory).Select(n => n.Key)];

    private Inode Add(string path, Inode file)
    {
        CheckNew(path, overwrite: false);
        file.Volume.CheckSpace(file.IsDirectory);
        file.Volume.Names = file.Volume.Names.Add(path, file);
        return file;
    }

    private void CheckNew(string path, bool overwrite)
    {
        process.BeforeChange();
        Get(Path.GetDirectoryName(path)!).Volume.CheckDrive();
        if (!overwrite && Find(path) is not null)
        {
            throw new IOException($"{path}: File exists");
        }
    }

    private void Note(string what, string path)
    {
        if (path.Contains(".raw", StringComparison.Ordinal))
        {
            process.Machine.Note($"{what} {path}");
        }
    }

    private sealed class OpenFile(SimulatedProcess process, Inode file) : HostFile
    {
        public override long Length => Content.Length;

        private FileContent Content => file.Content;

        public override void SetLength(long value) => Change(Content.Resized(value));

        public override int ReadAt(Span<byte> buffer, long at) => Content.Read(buffer, at);

        public override async ValueTask<int> ReadAtAsync(Memory<byte> buffer, long at, CancellationToken token)
        {
            await process.PauseAsync(token);
            await file.Volume.AnswerAsync(process);
            return ReadAt(buffer.Span, at);
        }

        public override void WriteAt(ReadOnlySpan<byte> buffer, long at) => Change(Content.Written(buffer, at));

        public override bool TryClear(long at, long bytes) => bytes == 0 || Change(Content.Cleared(at, bytes));

        public override bool TryShare(HostFile source, long at, long bytes) =>
            process.Machine.SharesBlocks && Change(Content.Shared(((OpenFile)source).Content, at, bytes));

        public override List<(long From, long To)> DataRanges() => [.. Content.Pages.Keys.Select(at => (at, Math.Min(at + FileContent.PageBytes, Length)))];

        public override void SetLastWrite(DateTime utc)
        {
            process.BeforeChange();
            file.Content = Content with { LastWrite = utc };
        }

        public override void Sync(bool isDataOnly = false)
        {
            process.BeforeChange();
            file.Sync(isDataOnly);
        }

        public override void Uncache()
        {
        }

        private bool Change(FileContent content)
        {
            process.BeforeChange();
            file.Change(content);
            return true;
        }
    }
}

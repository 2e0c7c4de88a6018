using Kcore.Contracts;
using Kcore.Daemon.Platform;
using Kcore.Daemon.Vms.Files;

namespace Kcore.Daemon.Vms.Disks;

/// <summary>A disk and its copy on the same node, which begins empty.</summary>
/// <param name="Name">As <see cref="Disk.Name"/>.</param>
/// <param name="Folder">The directory of the copy.</param>
internal sealed record DiskPair(string Name, HostFile From, SparseFile To, string Folder)
{
    public long Bytes { get; } = From.Length;

    /// <summary>Number of bytes of the disk that are not holes.</summary>
    public long DataBytes { get; } = From.DataRanges().Sum(p => p.To - p.From);

    public bool CanShare { get; } = DiskCopy.CanShare(From, To);
}

/// <summary>The open files of disks and of their copies.</summary>
internal sealed class DiskPairs : List<DiskPair>, IDisposable
{
    private readonly NewDisks _fresh = new();
    private readonly List<HostFile> _sources = [];

    /// <summary>Opens the disks before it creates their copies, so that nothing is created in a storage that is not mounted.</summary>
    /// <exception cref="IOException">A disk is missing.</exception>
    public void Open(DiskSet disks, Func<NewDisks, DiskSet> create)
    {
        _sources.AddRange(disks.Select(d => Host.Files.Open(d.Path, OpenMode.Read)));
        AddRange(create(_fresh).Select((copy, i) => new DiskPair(copy.Name, _sources[i], _fresh.Files[i].File, copy.Folder)));
    }

    /// <param name="targets">Their pending files become the copies.</param>
    /// <inheritdoc cref="Open(DiskSet, Func{NewDisks, DiskSet})"/>
    public void Open(DiskSet disks, DiskSet targets) => Open(disks, fresh =>
    {
        fresh.AddRange(targets);
        return targets;
    });

    /// <summary>Copies disks that nothing writes meanwhile.</summary>
    /// <exception cref="Catalog.RefusedException">There is not enough space.</exception>
    /// <exception cref="IOException">The copy has failed.</exception>
    public async Task CopyIdleAsync(Action<TransferProgress> report, CancellationToken token)
    {
        var progress = CopyProgress.Begin(this, report);
        foreach (DiskPair pair in this)
        {
            if (!pair.CanShare || !await DiskCopy.TryShareAsync(pair.From, pair.To, progress.Shared, token))
            {
                long done = 0;
                await DiskCopy.CopyDataAsync(pair.From, pair.To, Copied, token);

                void Copied(TransferProgress step)
                {
                    progress.Copied(step.DoneBytes - done);
                    done = step.DoneBytes;
                }
            }
        }
    }

    /// <summary>Gives each copy its full size, and flushes it.</summary>
    public void Flush()
    {
        // A guest may not have been told yet that its disk has grown, and a clone may be larger than its original.
        foreach ((DiskPair pair, long wanted) in this.Zip(_fresh.Files.Select(file => file.Bytes)))
        {
            pair.To.Skip(Math.Max(0, Math.Max(pair.Bytes, wanted) - pair.To.Length));
        }

        _fresh.Flush();
    }

    public void Dispose()
    {
        _sources.ForEach(source => source.Dispose());
        _fresh.Dispose();
    }
}

using System.Collections.Concurrent;

namespace Kcore.Daemon.Vms.Images;

/// <summary>The state of a file. Each write changes <paramref name="ChangedAt"/>, which no user can set.</summary>
/// <param name="Identity">The device, the inode and the length.</param>
/// <param name="ChangedAt">In seconds since 1970.</param>
internal sealed record FileStamp(string Identity, decimal ChangedAt);

/// <summary>Remembers the digests of files of this host, so that each VM of one image does not copy and hash it again.</summary>
internal sealed class KnownFiles(TimeProvider time)
{
    private const int FilesMax = 1000;

    /// <summary>A file system may round times down by this many seconds. So early a write would not change the stamp.</summary>
    private const int Rounding = 2;

    private readonly ConcurrentDictionary<FileStamp, ImageDigest> _digests = [];

    /// <summary>Whether each later write to the file changes its stamp. Ask before the file is read.</summary>
    public bool IsSettled(FileStamp stamp) => time.GetUtcNow().ToUnixTimeSeconds() - stamp.ChangedAt >= Rounding;

    public ImageDigest? Find(FileStamp stamp) => _digests.GetValueOrDefault(stamp);

    public void Remember(FileStamp stamp, ImageDigest digest)
    {
        if (_digests.Count >= FilesMax)
        {
            _digests.Clear();
        }

        _digests[stamp] = digest;
    }
}

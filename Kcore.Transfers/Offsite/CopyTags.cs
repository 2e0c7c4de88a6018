using System.Security.Cryptography;
using System.Text;
using Kcore.Transfers.Store;

namespace Kcore.Transfers.Offsite;

/// <summary>
/// The tags of a snapshot of restic. A job prunes only snapshots that have both of its own, so clusters, directories and series can share
/// a repository. Snapshots of 0.2.0 have only the first tag. Their series is not known, so no job prunes them.
/// </summary>
internal sealed record CopyTags(string Vm, string Series)
{
    private const int DigestDigits = 16;

    /// <param name="vm">The name of the VM, for backups that lack its identity.</param>
    public static CopyTags Of(string vm, string directory, BackupSeries series)
    {
        string owner = string.Join('\0', series.Cluster, Path.TrimEndingDirectorySeparator(Path.GetFullPath(directory)), series.Name);
        string digest = Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(owner)))[..DigestDigits];
        return new CopyTags($"vm-{Plain(series.Instance ?? vm)}", $"series-{Plain(series.Name ?? "none")}-{digest}");
    }

    /// <summary>Returns the value of restic's <c>--tag</c>. The VM comes first, because a restore reads only the first tag.</summary>
    public override string ToString() => $"{Vm},{Series}";

    private static string Plain(string text) => string.Concat(text.Where(c => char.IsAsciiLetterOrDigit(c) || c is '-' or '_'));
}

using System.Security.Cryptography;
using System.Text;
using Kcore.Transfers.Store;

namespace Kcore.Transfers.Offsite;

/// <summary>
/// The tags of a snapshot of restic. A job prunes only snapshots of its own VM and series, so clusters, directories and series can share
/// a repository. Snapshots of 0.2.0 have only the first tag. Their series is not known, so no job prunes them.
/// </summary>
/// <param name="Order">The logical time of <see cref="CopyOrder"/>. The tag has whole seconds.</param>
internal sealed record CopyTags(string Vm, string Series, DateTimeOffset Order)
{
    private const int DigestDigits = 16;

    /// <param name="vm">The name of the VM, for backups that lack its identity.</param>
    public static CopyTags Of(string vm, string directory, BackupSeries series, DateTimeOffset order)
    {
        string owner = string.Join('\0', series.Cluster, Path.TrimEndingDirectorySeparator(Path.GetFullPath(directory)), series.Name);
        return new CopyTags($"vm-{Plain(series.Instance ?? vm)}", $"series-{Plain(series.Name ?? "none")}-{DigestOf(owner)}", order);
    }

    /// <returns>Null if the snapshot lacks a tag.</returns>
    public static CopyTags? Of(ResticSnapshot snapshot) =>
        snapshot.Tags is [var vm, var series, var last, ..] && BackupFolder.TimeOf(last) is { } order ? new(vm, series, order) : null;

    public static string DigestOf(string text) => Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(text)))[..DigestDigits];

    /// <summary>Returns whether a snapshot has the same VM and series.</summary>
    public bool Continues(ResticSnapshot snapshot) => Of(snapshot) is { } other && (other.Vm, other.Series) == (Vm, Series);

    /// <summary>Returns the value of restic's <c>--tag</c>. The VM comes first, where 0.2.0 expects it.</summary>
    public override string ToString() => $"{Vm},{Series},{BackupFolder.NameOf(Order)}";

    private static string Plain(string text) => string.Concat(text.Where(c => char.IsAsciiLetterOrDigit(c) || c is '-' or '_'));
}

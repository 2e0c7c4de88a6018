using System.Globalization;
using Kcore.Contracts;
using Kcore.Daemon.Findings;

namespace Kcore.Daemon.Persistence;

/// <summary>
/// Checks whether the file system of the data directory has free space. An idle node writes nothing, so it would not notice a full disk otherwise.
/// </summary>
internal sealed class DataDisk(string directory) : IFindingSource
{
    private const long Mebibyte = 1L << 20;

    /// <summary>Space for a snapshot and a few segments of the log, in bytes.</summary>
    private const long Needed = 16 * Mebibyte;

    public IEnumerable<Finding> Findings => Problem() is { } problem ? [FindingOf(directory, problem)] : [];

    internal static Finding FindingOf(string directory, string problem) => FindingKinds.DataDiskFull.For(problem, Remedy.Run("df"))
        .WithHint($"du -xh -d 3 $(findmnt -no TARGET -T {directory}) | sort -h | tail");

    private string? Problem()
    {
        try
        {
            return Problem(directory, new DriveInfo(directory).AvailableFreeSpace);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return $"the free space of {directory} cannot be read: {e.Message}";
        }
    }

    /// <param name="directory">The data directory.</param>
    /// <param name="free">Free space in bytes.</param>
    /// <returns>The problem and a command that helps. Null if there is enough space.</returns>
    internal static string? Problem(string directory, long free) => free >= Needed ? null : string.Create(
        CultureInfo.InvariantCulture,
        $"the disk of {directory} is {(free < Mebibyte ? "full" : "nearly full")}: {free / Mebibyte} MiB are free, "
            + $"and this node needs {Needed / Mebibyte} MiB to store changes");
}

using System.Text.Json;
using Kcore.Transfers.Formats;
using Kcore.Transfers.Store;

namespace Kcore.Transfers.Offsite;

/// <summary>What a directory of backups remembers of the address to which it is copied. Commands and schedules share this file.</summary>
/// <param name="Ids">The repositories that were found at the address. There are several if a user swaps disks.</param>
/// <param name="Read">How many of the <paramref name="Parts"/> of the repository the present round of samples has found intact.</param>
/// <param name="Sampled">When the last sample was found intact.</param>
internal sealed record KnownRepository(string[] Ids, int Read = 0, int Parts = 0, DateTimeOffset? Sampled = null)
{
    private const long PartBytesMin = 256 << 20;
    private const int PartsMax = 32;

    /// <summary>Less than a day, because the copies of a daily schedule do not end at the same time.</summary>
    private static readonly TimeSpan SampleInterval = TimeSpan.FromHours(16);

    public static KnownRepository Of(string directory, ResticRepository repository)
    {
        try
        {
            string text = File.ReadAllText(PathOf(directory, repository));
            return JsonSerializer.Deserialize(text, ResticJson.Default.KnownRepository) is { Ids: not null } known ? known : new([]);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or JsonException)
        {
            return new([]);
        }
    }

    /// <summary>Begins another round of samples if the last one is complete.</summary>
    /// <param name="bytes">Returns the size of the repository.</param>
    public KnownRepository InRound(Func<long> bytes) =>
        Read < Parts ? this : this with { Read = 0, Parts = (int)Math.Clamp(bytes() / PartBytesMin, 1, PartsMax) };

    public bool NeedsSample(DateTimeOffset now) => !(Sampled <= now) || now - Sampled >= SampleInterval;

    /// <summary>Returns how many further parts of the present round are due.</summary>
    public int PartsDue(DateTimeOffset now) => (int)Math.Clamp(CheckShare.Of(Parts, Sampled, now), 1, Parts - Read);

    /// <summary>Only warns of a failure, because a full share must still be copied.</summary>
    public void Save(string directory, ResticRepository repository, IReport report)
    {
        string path = PathOf(directory, repository);
        try
        {
            DurableFile.WriteUnflushed(path, JsonSerializer.Serialize(this, ResticJson.Default.KnownRepository));
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            report.Warn($"the state of the repository {repository} cannot be stored: {e.Message}");
        }
    }

    private static string PathOf(string directory, ResticRepository repository) =>
        Path.Combine(directory, $".offsite-{CopyTags.DigestOf(repository.Address.TrimEnd('/'))}");
}

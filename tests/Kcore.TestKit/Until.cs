using System.Diagnostics;
using System.Globalization;
using Kcore.TestKit.Processes;

namespace Kcore.TestKit;

/// <summary>Waits in real time until a condition outside the test holds.</summary>
public static class Until
{
    // A check often starts a process, and several tests wait at once. More frequent checks would take processor time from the daemons that they wait for.
    private static readonly TimeSpan ShortestPause = TimeSpan.FromMilliseconds(20);
    private static readonly TimeSpan LongestPause = TimeSpan.FromMilliseconds(400);

    /// <summary>A shorter limit would assert a duration, and fail on a busy machine.</summary>
    private static readonly TimeSpan ShortestLimit = TimeSpan.FromSeconds(30);

    /// <summary>The limit of a wait for something that takes a few seconds at most on an idle machine.</summary>
    public static TimeSpan Timeout { get; } = TimeSpan.FromMinutes(1);

    /// <inheritdoc cref="SeenAsync(TimeSpan, string, Func{Task{string}})"/>
    public static Task<TimeSpan> SeenAsync(string what, Func<Task<string?>> look) => SeenAsync(Timeout, what, look);

    /// <summary>Repeats a check until it succeeds.</summary>
    /// <param name="within">At least 30 s.</param>
    /// <param name="what">The expectation, as a clause: "every node lists three members".</param>
    /// <param name="look">Returns null if the expectation holds, otherwise a description of the actual state.</param>
    /// <returns>The time until the expectation held.</returns>
    /// <exception cref="NotInTimeException">The expectation did not hold in time. The message has the last description.</exception>
    public static async Task<TimeSpan> SeenAsync(TimeSpan within, string what, Func<Task<string?>> look)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(within, ShortestLimit);
        long begun = Stopwatch.GetTimestamp();
        for (int looks = 1; ; looks++)
        {
            string? seen;
            TimeSpan lookedAt = Stopwatch.GetElapsedTime(begun);
            try
            {
                seen = await look();
            }
            catch (Exception e) when (e is CommandFailedException or TimeoutException or System.Text.Json.JsonException)
            {
                seen = e.Message;
            }

            if (seen is null)
            {
                // A check that began in time counts, because its own duration is not the daemon's fault.
                return lookedAt;
            }

            if (lookedAt > within)
            {
                throw new NotInTimeException(string.Create(
                    CultureInfo.InvariantCulture,
                    $"Expected within {within.TotalSeconds:0.##} s: {what}.\nSeen in look {looks}, at {lookedAt.TotalSeconds:0.##} s: {seen}"));
            }

            TimeSpan tenth = Stopwatch.GetElapsedTime(begun) / 10;
            await Task.Delay(tenth < ShortestPause ? ShortestPause : tenth > LongestPause ? LongestPause : tenth);
        }
    }
}

/// <summary>An expectation did not hold in time.</summary>
public sealed class NotInTimeException(string message) : Exception(message);

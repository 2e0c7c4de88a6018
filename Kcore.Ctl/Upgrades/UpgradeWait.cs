using Kcore.Client;
using Kcore.Contracts;
using Kcore.Ctl.Output;

namespace Kcore.Ctl.Upgrades;

/// <summary>Waits for hosts and for the cluster, and says for what.</summary>
/// <param name="Limit">The timeout of each wait.</param>
internal sealed record UpgradeWait(Surroundings Around, TimeSpan Limit)
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);

    /// <param name="look">Returns what is missing, or null. If a request fails, it is called again.</param>
    /// <exception cref="ProblemException">The wait has timed out.</exception>
    public void Until(Func<string?> look)
    {
        if (Try(look) is { } obstacle)
        {
            throw new CommandFailure(new Problem(
                ErrorCode.Unavailable, obstacle, ["--timeout sets this limit"], Remedy.ShowStatus), ExitCode.TimedOut);
        }
    }

    /// <inheritdoc cref="Until" path="/param"/>
    /// <returns>Null, or what was still missing at the timeout.</returns>
    public string? Try(Func<string?> look)
    {
        long start = Around.Time.GetTimestamp();
        string? shown = null;
        while (ObstacleOf(look) is { } obstacle)
        {
            Around.Interrupted.ThrowIfCancellationRequested();
            if (Around.Time.GetElapsedTime(start) >= Limit)
            {
                return $"after {Limit.TotalSeconds:0} s, {obstacle}";
            }

            if (obstacle != shown)
            {
                Around.Error.WriteLine(Printable.Of($"waiting: {obstacle}"));
                shown = obstacle;
            }

            Around.Pause(Interval);
        }

        return null;
    }

    private static string? ObstacleOf(Func<string?> look)
    {
        try
        {
            return look();
        }
        catch (ProblemException failure) when (failure.ExitCode != ExitCode.PermissionDenied)
        {
            // A daemon restarts, or a VM has just moved.
            return failure.Message;
        }
    }
}

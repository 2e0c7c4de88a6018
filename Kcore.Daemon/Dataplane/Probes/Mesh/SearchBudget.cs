namespace Kcore.Daemon.Dataplane.Probes.Mesh;

/// <summary>
/// Limits the searches of one node. An answer that arrives late shows overload and not a broken path, so it lowers the limits. Otherwise
/// each late answer would start a search that makes the next ones later. Pure.
/// </summary>
internal sealed class SearchBudget
{
    /// <summary>Rounds of searches in a second: while strained, for paths that were lost, and for all others.</summary>
    private const double StrainedRate = 1, RepairRate = 8, RateMax = 40;

    private const double Burst = 16;

    private static readonly TimeSpan StrainTime = TimeSpan.FromSeconds(2);

    private double _rate = RepairRate;
    private double _repairs = Burst;
    private double _others = Burst;
    private TimeSpan? _filledAt;
    private TimeSpan _strainedUntil;

    public bool IsStrained(TimeSpan now) => now < _strainedUntil;

    public void NoteLateAnswer(TimeSpan now) => (_strainedUntil, _rate) = (now + StrainTime, StrainedRate);

    /// <param name="isRepair">True for a path that has worked. Searches for better paths cannot use up the rounds for these.</param>
    public bool TryTakeRound(TimeSpan now, bool isRepair)
    {
        Fill(now);
        ref double rounds = ref isRepair ? ref _repairs : ref _others;
        if (rounds < 1)
        {
            return false;
        }

        rounds--;
        return true;
    }

    /// <summary>The rate doubles in each second without strain.</summary>
    private void Fill(TimeSpan now)
    {
        double seconds = (now - (_filledAt ?? now)).TotalSeconds;
        _filledAt = now;
        _rate = IsStrained(now) ? StrainedRate : Math.Min(RateMax, _rate * Math.Pow(2, seconds));
        _repairs = Math.Min(Burst, _repairs + (seconds * Math.Min(RepairRate, _rate)));
        _others = Math.Min(Burst, _others + (seconds * _rate));
    }
}

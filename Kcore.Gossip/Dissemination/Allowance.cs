namespace Kcore.Gossip;

/// <summary>
/// A token bucket with a steady rate and a burst. The last spending may overdraw it, because
/// sizes are known only afterwards. The debt must be earned back before the next spending.
/// </summary>
internal sealed class Allowance
{
    private readonly double _perSecond;
    private readonly double _burst;
    private double _left;
    private TimeSpan _at;

    public Allowance(double perSecond, double burst, TimeSpan now)
    {
        (_perSecond, _burst) = (perSecond, burst);
        (_left, _at) = (burst, now);
    }

    /// <summary>The time from which something is left. It is in the future only after an overdraft.</summary>
    public TimeSpan RefilledAt => _left > 0 ? _at : _at + TimeSpan.FromSeconds(-_left / _perSecond) + TimeSpan.FromMilliseconds(1);

    /// <summary>Returns the remaining amount as a fraction of the burst. The result is zero or negative if nothing is left.</summary>
    public double Level(TimeSpan now)
    {
        if (now > _at)
        {
            _left = Math.Min(_burst, _left + ((now - _at).TotalSeconds * _perSecond));
            _at = now;
        }

        return _left / _burst;
    }

    public void Spend(double amount, TimeSpan now)
    {
        Level(now);
        _left -= amount;
    }

    /// <summary>Spends the amount if anything is left, even if that overdraws the bucket.</summary>
    public bool TrySpend(double amount, TimeSpan now)
    {
        if (Level(now) <= 0)
        {
            return false;
        }

        _left -= amount;
        return true;
    }
}

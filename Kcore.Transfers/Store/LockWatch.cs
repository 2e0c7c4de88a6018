namespace Kcore.Transfers.Store;

/// <summary>
/// Decides from successive listings of a folder which locks have expired. It counts polls and reads no clock: the clocks of hosts
/// differ, and no holder can renew its lock while the server does not answer. Pure.
/// </summary>
internal sealed class LockWatch
{
    /// <summary>A lock expires after this many polls without a renewal.</summary>
    public const int SilentPollsMax = 30;

    private readonly HashSet<LockEntry> _dismissed = [];
    private readonly HashSet<LockEntry> _renewedAnchors = [];
    private Dictionary<LockEntry, int> _silentPolls = [];

    /// <summary>The latest entry of each lock in the last listing.</summary>
    public LockEntry[] Locks => [.. _silentPolls.Keys.Except(_dismissed)];

    public void Observe(IEnumerable<LockEntry> listing)
    {
        Dictionary<LockEntry, int> silentPolls = [];
        foreach (IGrouping<LockEntry, LockEntry> entries in listing.GroupBy(entry => entry.Anchor))
        {
            LockEntry latest = entries.MaxBy(entry => entry.Beat)!;
            silentPolls[latest] = _silentPolls.GetValueOrDefault(latest, -1) + 1;
            if (_silentPolls.Keys.Any(earlier => earlier.Anchor == entries.Key && earlier.Beat < latest.Beat))
            {
                _renewedAnchors.Add(entries.Key);
            }
        }

        _silentPolls = silentPolls;
    }

    public bool HasExpired(LockEntry entry) => _silentPolls[entry] >= SilentPollsMax;

    public bool WasRenewed(LockEntry entry) => _renewedAnchors.Contains(entry.Anchor);

    public bool IsDismissed(LockEntry entry) => _dismissed.Contains(entry);

    /// <summary>Ignores a lock until it is renewed. Its files may stay, for example on a share that is read-only.</summary>
    public void Dismiss(LockEntry entry) => _dismissed.Add(entry);
}

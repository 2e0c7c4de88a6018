namespace Kcore.Gossip;

/// <summary>
/// Paces the rumors while all members of a large cluster report on the same event (<see cref="GossipOptions.IsReport"/>). A single report
/// travels at once. Many reports share two pushes a second. Digests differ everywhere meanwhile, and repairs would only duplicate rumors.
/// </summary>
internal sealed class Wave(Turn turn)
{
    /// <summary>A wave has ended if no report had to wait for this long.</summary>
    private static readonly TimeSpan Calm = TimeSpan.FromSeconds(1.5);

    /// <summary>Reports that never end must not prevent repairs. A wave therefore pauses after this time.</summary>
    private static readonly TimeSpan Longest = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan Pause = TimeSpan.FromSeconds(2);

    private readonly Allowance _pushes = new(perSecond: 2, burst: 1, turn.Now);
    private TimeSpan _began = TimeSpan.MinValue;
    private TimeSpan _until = TimeSpan.MinValue;
    private bool _hasReports;

    public bool IsOn => turn.Now < _until;

    /// <summary>Notes a new report, and returns when it is due. An earlier push of other rumors includes it.</summary>
    public TimeSpan Add()
    {
        _hasReports = true;
        if (_pushes.RefilledAt > turn.Now)
        {
            _began = turn.Now >= _until + Pause ? turn.Now : _began;
            _until = Turn.Sooner(turn.Now + Calm, _began + Longest);
        }

        return _pushes.RefilledAt;
    }

    public void OnPushed()
    {
        if (_hasReports)
        {
            _hasReports = false;
            _pushes.TrySpend(1, turn.Now);
        }
    }
}

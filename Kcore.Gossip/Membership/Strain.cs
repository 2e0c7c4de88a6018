namespace Kcore.Gossip;

/// <summary>
/// Notices that this node or its peers are short of processor time: its own deadlines pass, or answers arrive late. Suspicions, streams and repairs would
/// take even more of it and lead to further suspicions. A strained node therefore waits longer before it accuses a member, and starts less work.
/// </summary>
internal sealed class Strain(Turn turn, MemberTable members)
{
    /// <summary>Something that happens this much too late is a sign of strain.</summary>
    public static readonly TimeSpan Late = TimeSpan.FromMilliseconds(100);

    /// <summary>Two signs within this time make the node strained, and it stays so for this long after the last one.</summary>
    private static readonly TimeSpan Memory = TimeSpan.FromSeconds(10);

    /// <summary>The factor by which a strained node limits its rates.</summary>
    private const double Slower = 4;

    /// <summary>If this many members have refuted suspicions within <see cref="Memory"/>, silence says little about a member.</summary>
    private const int StormRefuters = 5;

    /// <summary>The factor by which verdicts wait longer during such a storm.</summary>
    private const int StormFactor = 6;

    /// <summary>The members that have refuted last, each of them once, the latest first.</summary>
    private readonly List<(NodeId Node, TimeSpan At)> _refuters = [];

    private (NodeId Node, TimeSpan At)? _lastSign;
    private TimeSpan _until = TimeSpan.MinValue;
    private TimeSpan _waryUntil = TimeSpan.MinValue;
    private TimeSpan _stormUntil = TimeSpan.MinValue;

    public bool IsOn => turn.Now < _until;

    /// <summary>What one action takes from an <see cref="Allowance"/> of actions.</summary>
    public double Price => IsOn ? Slower : 1;

    /// <summary>How long a member must be silent before it is suspected. It is limited, because a cluster of busy hosts must still notice a crash.</summary>
    public TimeSpan Timeout => IsOn ? FullTimeout : TimeSpan.Zero;

    /// <summary>
    /// How long a member must be silent before it is declared dead. This also holds after wrong suspicions: any node can give the verdict, and a few of
    /// them have seen no other sign yet when an overload begins.
    /// </summary>
    public TimeSpan VerdictTimeout =>
        turn.Now < _stormUntil ? FullTimeout * StormFactor : IsOn || turn.Now < _waryUntil ? FullTimeout : TimeSpan.Zero;

    /// <summary>When a verdict that waits for <see cref="VerdictTimeout"/> is due. During a storm it is reconsidered when the storm may have ended.</summary>
    public TimeSpan VerdictTime(TimeSpan unheard) => Turn.Sooner(unheard + VerdictTimeout, turn.Now < _stormUntil ? _stormUntil : TimeSpan.MaxValue);

    private TimeSpan FullTimeout => turn.Options.StrainTimeout * Math.Max(1, Math.Log10(members.ActiveCount));

    /// <summary>A suspected member has refuted.</summary>
    public void OnRefutation(NodeId member)
    {
        _refuters.RemoveAll(r => r.Node == member || turn.Now - r.At >= Memory);
        _refuters.Insert(0, (member, turn.Now));
        _waryUntil = _refuters.Count > 1 ? turn.Now + Memory : _waryUntil;
        if (_refuters.Count == StormRefuters)
        {
            _refuters.RemoveAt(StormRefuters - 1);
            _stormUntil = turn.Now + Memory;
        }
    }

    /// <summary>This node has handled a deadline late.</summary>
    public void OnOwnDelay(NodeId self) => Note(self, mayRepeat: true);

    /// <summary>A member has answered late. One member alone proves nothing about this node or the cluster, however often it does so.</summary>
    public void OnLateAnswer(NodeId member) => Note(member, mayRepeat: false);

    private void Note(NodeId node, bool mayRepeat)
    {
        if (_lastSign is { } last && turn.Now - last.At < Memory && (mayRepeat || last.Node != node))
        {
            _until = turn.Now + Memory;
        }

        _lastSign = (node, turn.Now);
    }
}

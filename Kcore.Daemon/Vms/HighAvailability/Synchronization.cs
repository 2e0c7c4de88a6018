using Kcore.Contracts;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;

namespace Kcore.Daemon.Vms.HighAvailability;

/// <summary>The attempts to give a VM a complete replica. Only one step of <see cref="ProtectionLoop"/> changes them at a time.</summary>
internal sealed class Synchronization
{
    /// <summary>After this many failed transfers in a row, another node gets the replica.</summary>
    private const int FailuresMax = 3;

    /// <summary>A node is not ready until it has seen the row. If this lasts longer, its disk is probably broken.</summary>
    private static readonly TimeSpan ReadyTimeout = TimeSpan.FromSeconds(20);

    /// <summary>
    /// After a failure, a transfer is shown only when it has lasted this long. Otherwise each retry would cause two events.
    /// </summary>
    private static readonly TimeSpan RetryShownAfter = TimeSpan.FromSeconds(10);

    private Phase _phase = new Waiting();
    private int _failures;
    private bool _hasFailed;

    /// <summary>Replaced when a transfer begins. This wakes the loop, which records the new state.</summary>
    public Published<object> Begun { get; } = new(new object());

    /// <summary>The nodes that have refused the replica, or failed with it, since it was last complete.</summary>
    public HashSet<NodeId> Refused { get; } = [];

    /// <summary>The node with the last replica that this daemon has completed.</summary>
    public NodeId? LastPeer { get; private set; }

    /// <summary>Why the replica does not count at present. Null while it is being made.</summary>
    public string? Problem => (_phase as Waiting)?.Problem;

    public TransferProgress? Progress => (_phase as Transferring)?.Progress;

    private TimeSpan? UnreadySince => (_phase as Waiting)?.UnreadySince;

    /// <summary>Whether the replica is being sent, or has arrived and waits for the Raft log.</summary>
    public bool IsUnderWay(TimeSpan now) => _phase switch
    {
        Transferring transfer => !_hasFailed || now - transfer.Since >= RetryShownAfter,
        Transferred => true,
        _ => false,
    };

    public void Wait(string? problem) => _phase = new Waiting(problem, UnreadySince);

    public void NoteReady() => _phase = _phase is Transferred ? _phase : new Waiting(Problem);

    public void NoteRefusal(NodeId peer, ErrorCode code, TimeSpan now)
    {
        TimeSpan since = UnreadySince ?? now;
        bool isFinal = code != ErrorCode.Unavailable || now - since > ReadyTimeout;
        _phase = new Waiting(Problem, isFinal ? null : since);
        if (isFinal)
        {
            Refused.Add(peer);
        }
    }

    public void Begin(NodeId peer, TimeSpan now)
    {
        _phase = new Transferring(peer, now);
        Begun.Replace(_phase);
    }

    public void Report(TransferProgress progress) => _phase = _phase is Transferring t ? t with { Progress = progress } : _phase;

    public void Fail(string problem)
    {
        _hasFailed |= _phase is Transferring;
        if (_phase is Transferring transfer && ++_failures >= FailuresMax)
        {
            _failures = 0;
            Refused.Add(transfer.Peer);
        }

        Wait(problem);
    }

    public void Succeed()
    {
        LastPeer = (_phase as Transferring)?.Peer;
        _phase = new Transferred();
        _failures = 0;
        _hasFailed = false;
        Refused.Clear();
    }

    /// <summary>Ends an attempt, whatever its result is.</summary>
    public void End()
    {
        if (_phase is not Transferred)
        {
            Wait(Problem);
        }
    }

    private abstract record Phase;

    /// <param name="UnreadySince">Since when the chosen node has answered that it is not ready.</param>
    private sealed record Waiting(string? Problem = null, TimeSpan? UnreadySince = null) : Phase;

    /// <param name="Peer">The node that has accepted the replica.</param>
    private sealed record Transferring(NodeId Peer, TimeSpan Since, TransferProgress? Progress = null) : Phase;

    private sealed record Transferred : Phase;
}

using Kcore.Daemon.Persistence;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;
using Kcore.Gossip.Wire;

namespace Kcore.Daemon.Cluster.Members;

// Storing the catalog, and holding back messages until it is stored.
//
// Every change gets a number. While a write is running, further changes are collected for the next write. Each write is one transaction, so the
// store always contains the catalog as of some number. A crash therefore has the same effect as a slightly earlier crash.
//   - Own facts: messages that could reveal them wait until they are stored. Probes and their answers reveal nothing (ProbeTraffic) and are sent
//     immediately. With a slow disk, this node's facts arrive late, but the node does not seem dead.
//   - A later boot counter: until it is stored, messages about the membership wait too.
//   - Facts of other nodes: they are written later. If acknowledged facts are lost, other nodes send them again: the missing versions, or a
//     snapshot if the owner no longer keeps those versions.
// If a write fails, the waiting messages are sent anyway and the node reports that it is degraded. Other nodes may then have versions that this
// node loses. After such a loss, the core starts a new sequence. The failed changes are kept and written again later.
// The same holds while a write hangs. Otherwise the node could not tell the others that its drive has failed.
internal sealed partial class GossipLoop
{
    private const int MostHeld = 1024;

    /// <summary>
    /// How long changes are collected if nothing waits for them. A transaction takes as much processor time as everything else that an update causes,
    /// and all nodes write the same update. The delay avoids this load while the update is still spreading, and combines a burst of updates into one
    /// transaction.
    /// </summary>
    private static readonly TimeSpan WriteBehind = TimeSpan.FromMilliseconds(250);

    /// <summary>
    /// In a <see cref="LargeCluster"/>, each node waits up to this much longer for each member, for a random time. Some node then still stores every
    /// change within half a second, and the others get it from that node after a power cut.
    /// </summary>
    private static readonly TimeSpan SpreadPerMember = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan LongestSpread = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan RetryPause = TimeSpan.FromSeconds(1);

    private static readonly TimeSpan HangLimit = TimeSpan.FromSeconds(15);
    private readonly Random _random;
    private readonly Queue<(GossipEffect Effect, long Until)> _held = [];
    private readonly List<(TaskCompletionSource Waiting, long Until)> _callers = [];
    private readonly List<(TaskCompletionSource Waiting, StorageException? Failure)> _completed = [];
    private CatalogBatch _gathering = new();
    private uint? _bootEpoch;
    private IReadOnlyCollection<string>? _contacts;
    private GossipJob? _underWay;
    private TimeSpan _underWaySince;
    private TimeSpan _writeAt = TimeSpan.MaxValue;

    // Change numbers: the latest change, the latest own fact, the latest boot counter, the last change in the running write, and the last change
    // whose write has ended.
    private long _given;
    private long _durable;
    private long _statement;
    private long _begun;
    private long _ended;

    // Own facts: those in the running write, and those that the view may show.
    private KeyedTable<string, CatalogEntry> _ownBegun = KeyedTable<string, CatalogEntry>.Empty;
    private KeyedTable<string, CatalogEntry> _ownVisible = KeyedTable<string, CatalogEntry>.Empty;

    // The digest of the catalog at the same two moments.
    private ulong _digestBegun;
    private ulong _digestVisible;

    // When an own fact was stored that the view does not show yet. It is sent to other nodes before the view is updated.
    private DateTimeOffset? _stored;

    private bool IsHolding => Math.Max(_durable, _statement) > _ended;

    private TimeSpan NextWrite => _writer is { IsBusy: true, Wakes: true } ? TimeSpan.MaxValue : _writeAt;

    private void Keep(GossipEffect.Persist changes)
    {
        _gathering.Add(changes);
        _given++;
        _durable = changes.Durable ? _given : _durable;
        if (changes.Durable)
        {
            WriteAt(Now);
        }

        WriteLater();
    }

    private void Keep(GossipEffect.PersistEpoch epoch)
    {
        _bootEpoch = epoch.Epoch;
        _statement = ++_given;
        WriteAt(Now);
    }

    /// <summary>Stores the members' addresses, which the next start contacts first.</summary>
    private void Keep(GossipEffect.RememberMembers members)
    {
        _contacts = [.. members.Members.Where(m => m.Id != _identity.Id).Select(m => m.Endpoint.ToString())];
        _given++;
        WriteLater();
    }

    /// <summary>Plans a write of changes that nothing waits for, unless one is planned. After a failed write, the next one is planned already.</summary>
    private void WriteLater()
    {
        if (_writeAt == TimeSpan.MaxValue)
        {
            _writeAt = Now + WriteBehind + (LargeCluster.Pause(_core.MemberCount, SpreadPerMember, LongestSpread) * _random.NextDouble());
        }
    }

    private void WriteAt(TimeSpan at) => _writeAt = Sooner(_writeAt, at);

    private void BeginWriting()
    {
        bool isDue = _writeAt <= Now;
        if (!isDue && !IsAwaited)
        {
            return;
        }

        if (_writer.IsBusy)
        {
            _writer.Expect(isUrgent: IsAwaited);
        }
        else
        {
            BeginJob();
        }
    }

    /// <summary>Messages or callers wait until changes are on disk.</summary>
    private bool IsAwaited => IsHolding || HasCallerBeyond(_ended);

    private bool HasCallerBeyond(long ended)
    {
        foreach ((_, long until) in _callers)
        {
            if (until > ended)
            {
                return true;
            }
        }

        return false;
    }

    private void BeginJob()
    {
        _underWay = new GossipJob(_bootEpoch, _gathering, _contacts);
        (_begun, _underWaySince) = (_given, Now);
        (_ownBegun, _digestBegun) = (_shown.Own, _core.CatalogDigest);
        (_gathering, _bootEpoch, _contacts, _writeAt) = (new CatalogBatch(), null, null, TimeSpan.MaxValue);
        _writer.Begin(_underWay, IsAwaited);
    }

    private void TakeOutcome(CancellationToken token)
    {
        if (!_writer.TryTakeOutcome(out StorageException? failure))
        {
            if (_writer.IsBusy && IsAwaited && Now - _underWaySince > HangLimit)
            {
                var late = new StorageException($"the state database has not finished a write for {HangLimit.TotalSeconds:0} s");
                (_begun, _ownBegun, _digestBegun) = (_given, _shown.Own, _core.CatalogDigest);
                _observer.StorageFailed(late.Message);
                EndWaits(late, token);
            }

            return;
        }

        GossipJob job = _underWay!;
        _underWay = null;
        if (failure is null)
        {
            _observer.StorageWorked();
            if (job.BootEpoch is { } epoch)
            {
                _socket.ChangeBoot(epoch);
            }
        }
        else
        {
            TryAgain(job);
            _observer.StorageFailed(failure.Message);
        }

        EndWaits(failure, token);
    }

    /// <summary>Releases the callers and the messages that wait for the running write.</summary>
    private void EndWaits(StorageException? failure, CancellationToken token)
    {
        bool wasHolding = IsHolding;
        _ended = _begun;
        Complete(failure);
        if (wasHolding)
        {
            (_ownVisible, _digestVisible) = (_ownBegun, _digestBegun);
            _entriesChanged = true;
            _pace.Urge(Now);
            _stored = _time.GetUtcNow();
            Release(token);
        }
    }

    private void TryAgain(GossipJob job)
    {
        job.Catalog.Add(_gathering.ToPersist());
        _gathering = job.Catalog;
        _bootEpoch ??= job.BootEpoch;
        _contacts ??= job.Contacts;
        WriteAt(Now + RetryPause);
    }

    private void Complete(StorageException? failure)
    {
        if (_callers.Count == 0)
        {
            return;
        }

        _completed.AddRange(_callers.Where(c => c.Until <= _ended).Select(c => (c.Waiting, failure)));
        _callers.RemoveAll(c => c.Until <= _ended);
    }

    /// <summary>Called after the view was published, so that callers find their changes in it.</summary>
    private void CompleteCallers()
    {
        Complete(null);
        if (_completed.Count == 0)
        {
            return;
        }

        foreach ((TaskCompletionSource waiting, StorageException? failure) in _completed)
        {
            if (failure is null)
            {
                waiting.TrySetResult();
            }
            else
            {
                waiting.TrySetException(failure);
            }
        }

        _completed.Clear();
    }

    /// <summary>
    /// Returns the part of an effect that must wait for the disk, or null if nothing must wait. The rest of a datagram is sent immediately.
    /// </summary>
    private GossipEffect? MustWait(GossipEffect effect)
    {
        if (!IsHolding)
        {
            return null;
        }

        bool statements = _statement <= _ended;
        switch (effect)
        {
            case GossipEffect.Send send:
                ProbeTraffic.Split(send.Payload, statements, out ReadOnlyMemory<byte> urgent, out ReadOnlyMemory<byte> rest);
                if (rest.IsEmpty)
                {
                    return null;
                }

                if (!urgent.IsEmpty)
                {
                    _socket.Send(send.To, send.Endpoint, urgent);
                }

                return send with { Payload = rest.ToArray() };
            case GossipEffect.OpenStream open:
                ProbeTraffic.Split(open.Body, statements, out _, out ReadOnlyMemory<byte> asks);
                return asks.IsEmpty ? null : open;
            case GossipEffect.Respond respond:
                ProbeTraffic.Split(respond.Body, statements, out _, out ReadOnlyMemory<byte> tells);
                bool follows = _held.Any(h => h.Effect is GossipEffect.Respond earlier && earlier.Stream == respond.Stream);
                return tells.IsEmpty && !follows ? null : respond;
            default:
                return null;
        }
    }

    private void Hold(GossipEffect effect)
    {
        // If too many messages wait, drop new datagrams, because gossip repeats them. Never drop messages on streams: they are few, and the peer
        // waits for the end of the answer.
        if (_held.Count < MostHeld || effect is not GossipEffect.Send)
        {
            _held.Enqueue((effect, Math.Max(_durable, _statement)));
        }
    }

    private void Release(CancellationToken token)
    {
        while (_held.TryPeek(out (GossipEffect Effect, long Until) first) && first.Until <= _ended)
        {
            _held.Dequeue();
            Deliver(first.Effect, token);
        }
    }

    /// <summary>Called at the end. Waits for the running write and then writes all remaining changes.</summary>
    private void FinishWriting(CancellationToken token)
    {
        WaitForWriter(token);
        if (!_gathering.IsEmpty || _bootEpoch is not null || _contacts is not null)
        {
            BeginJob();
            WaitForWriter(token);
        }

        _writer.Dispose();
        CompleteCallers();
    }

    private void WaitForWriter(CancellationToken token)
    {
        while (_writer.IsBusy)
        {
            TakeOutcome(token);
            if (_writer.IsBusy)
            {
                _writer.Expect(isUrgent: true);
                _wake.Sleep(RetryPause);
            }
        }
    }

    /// <summary>Returns the digest of the catalog. While an own fact is not stored yet, returns the digest without it.</summary>
    private ulong VisibleDigest()
    {
        if (!IsHolding)
        {
            _digestVisible = _core.CatalogDigest;
        }

        return _digestVisible;
    }

    /// <summary>
    /// Returns all live facts, ordered by origin. Own facts are included only when they are stored. Otherwise programs could act on a fact that a
    /// power cut undoes.
    /// </summary>
    private LiveEntries VisibleEntries()
    {
        if (!IsHolding)
        {
            _ownVisible = _shown.Own;
        }

        return _shown.All(_ownVisible);
    }
}

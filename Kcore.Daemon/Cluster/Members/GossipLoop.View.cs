using Kcore.Daemon.Reconciliation;
using Kcore.Gossip;

namespace Kcore.Daemon.Cluster.Members;

// Publishing the members and the facts for the other loops.
internal sealed partial class GossipLoop
{
    private static readonly Throttle _respite = new(PerFact: TimeSpan.FromMicroseconds(1), Most: TimeSpan.FromMilliseconds(100));

    private readonly ViewPace _pace;
    private bool _entriesChanged = true;
    private TimeSpan _restUntil;
    private int _isHurried;

    private TimeSpan NextPublication => _entriesChanged && _restUntil > _pace.Due ? _restUntil : _pace.Due;

    /// <inheritdoc cref="ViewPace.Hurry"/>
    public void Hurry()
    {
        Volatile.Write(ref _isHurried, 1);
        _wake.Set();
    }

    private void NoteForView(GossipEffect effect)
    {
        _pace.Note(effect, _core.MemberCount, Now);
        if (effect is GossipEffect.CatalogChanged changed)
        {
            _entriesChanged = true;
            foreach (CatalogEntry entry in changed.Changed)
            {
                _shown.Void(entry);
            }
        }
        else if (effect is GossipEffect.CatalogResync resync)
        {
            _entriesChanged = true;
            _shown.Void(resync.Origin);
        }
    }

    /// <summary>Publishes a new view if one is due.</summary>
    private void Publish()
    {
        GossipView last = _view.Current;
        ulong digest = VisibleDigest();
        if (Interlocked.Exchange(ref _isHurried, 0) == 1)
        {
            _pace.Hurry(Now);
        }

        // These values change without an effect of the core. For example, a committed entry without a fact advances the watermark, and so the digest.
        if (digest != last.Digest || _core.HealthScore != last.HealthScore || _core.IsStrained != last.IsStrained)
        {
            _pace.Note(_core.MemberCount, Now);
        }

        bool isAwaited = _completed.Count > 0 || _callers.Exists(c => c.Until <= _ended) || _core.HasAgreed != last.HasAgreed;
        bool isFull = _core.Catalog.Find(last.Members.Self)?.LiveCount >= GossipView.OwnEntriesMax;
        if (!isAwaited && isFull == last.IsFull && Now < NextPublication)
        {
            return;
        }

        _pace.Published();
        GossipView now = last with
        {
            Members = _core.Members,
            HealthScore = _core.HealthScore,
            HasAgreed = _core.HasAgreed,
            IsStrained = _core.IsStrained,
            IsFull = isFull,
        };
        if (_entriesChanged || digest != last.Digest)
        {
            now = now with
            {
                Facts = _entriesChanged ? ChangedEntries() : last.Facts,
                Digest = digest,
                Since = digest != last.Digest ? _stored ?? _time.GetUtcNow() : last.Since,
                Log = _core.Catalog.Find(NodeId.Raft) is { Complete: true, IsHidden: false } log ? new LogMark(log.Epoch, log.Version) : default,
            };
            _stored = null;
        }

        // An own fact is not visible before it is stored. All loops that read the catalog would otherwise run for nothing.
        if (now != last)
        {
            _view.Replace(now);
        }
    }

    private LiveEntries ChangedEntries()
    {
        TimeSpan begun = Now;
        LiveEntries entries = VisibleEntries();
        _restUntil = Now + _respite.After(Now - begun, _shown.Count);
        _entriesChanged = false;
        return entries;
    }
}

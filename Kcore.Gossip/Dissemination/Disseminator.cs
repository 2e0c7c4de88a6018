using Kcore.Gossip.Wire;

namespace Kcore.Gossip;

/// <summary>
/// Sends changes to other members as rumors. Each rumor is pushed at once, and repeated where datagrams get lost. Digests detect what still got
/// lost. One allowance limits the traffic of this node and another the traffic to each destination. Under pressure, a rumor goes to
/// fewer members and large entries are only announced. Overload therefore delays changes, but costs neither memory nor correctness.
/// </summary>
internal sealed class Disseminator(
    Turn turn, Outbox outbox, MemberTable members, CatalogState catalog, LocalHealth health, Strain strain, Wave wave)
{
    /// <summary>Up to this number of active members, the origin of a fact sends it to every member itself.</summary>
    public const int SmallCluster = 33;
    private const int SmallFanOut = 2;
    private const int LargeFanOut = 3;
    private const int LossyFanOut = 4;
    private const int BurstBytes = 64 * 1024;
    private const int RepeatedAtOnce = 64;

    /// <summary>The node is under pressure if less than this fraction of its allowance is left.</summary>
    private const double PressureLevel = 0.25;

    /// <summary>Under pressure, entries above this size in bytes are only announced. Members that lack such an entry request it.</summary>
    private const int AnnouncedBytes = 256;

    /// <summary>Estimated bytes that a frame adds to an entry. Only used to decide how many rumors to send at once.</summary>
    private const int FrameBytes = 64;
    private const int MemberBytes = 128;

    /// <summary>
    /// Entries of one origin that are forwarded individually per second. Beyond this rate, only the latest version of the origin is announced.
    /// </summary>
    private const double FactsPerSecond = 200;
    private static readonly TimeSpan PushDelay = TimeSpan.FromMilliseconds(20);
    private readonly RumorQueue _rumors = new();
    private readonly Allowance _allowance = new(turn.Options.RumorBytesPerSecond, BurstBytes, turn.Now);

    /// <summary>Limits how often a node of a large cluster pushes. Rumors that arrive in quick succession then share their datagrams.</summary>
    private readonly Allowance _pushes = new(perSecond: 10, burst: 2, turn.Now);
    private TimeSpan _pushDue = TimeSpan.MaxValue;
    private TimeSpan _repeatDue;
    private bool _isSelfFresh;

    public TimeSpan NextEvent => Turn.Sooner(
        _rumors.HasFresh ? _pushDue : TimeSpan.MaxValue,
        _rumors.HasTold ? _repeatDue : TimeSpan.MaxValue);

    private bool IsSmall => members.ActiveCount <= SmallCluster;

    /// <summary>Under strain, late answers look like lost ones, and further datagrams would only add to the load.</summary>
    private bool IsLossy => health.IsLossy(turn.Now) && !strain.IsOn;

    private bool IsPressed => _allowance.Level(turn.Now) < PressureLevel;

    /// <summary>Queues the record of a member. Without a source it is this node's own statement and is sent at once.</summary>
    public void TellMember(NodeId id, NodeId? source, Accusation? accusation) =>
        Add(new RumorKey(id, null), source is null ? RumorClass.Own : RumorClass.Membership, source, accusation);

    public void DropMember(NodeId id) => _rumors.Remove(new RumorKey(id, null));

    /// <summary>Queues one entry. If its origin writes faster than <see cref="FactsPerSecond"/>, only the latest version of the origin is announced.</summary>
    public void TellEntry(OriginState origin, string key, NodeId? source)
    {
        origin.Rate ??= new Allowance(FactsPerSecond, FactsPerSecond, turn.Now);
        RumorKey about = origin.Rate.TrySpend(1, turn.Now) ? new RumorKey(origin.Origin, key) : RumorKey.Head(origin.Origin);
        Add(about, source is null ? RumorClass.Own : RumorClass.Relayed, source, null);
    }

    public void Run()
    {
        if (_rumors.HasFresh && turn.Now >= _pushDue)
        {
            Push();
        }

        if (_rumors.HasTold && turn.Now >= _repeatDue)
        {
            Repeat();
        }
    }

    private void Add(RumorKey key, RumorClass rumorClass, NodeId? source, Accusation? accusation)
    {
        _rumors.Add(key, rumorClass, source, accusation);
        _isSelfFresh |= key.IsMember && key.Id == members.Self.Id;
        TimeSpan due = turn.Now + PauseBefore(key, source);
        if (!IsSmall && key.Key is { } name && catalog.Find(key.Id)?.Held(name) is { } entry && turn.Options.IsReport(entry))
        {
            due = Turn.Later(due, wave.Add());
        }

        _pushDue = Turn.Sooner(_pushDue, IsSmall || _isSelfFresh ? due : Turn.Later(due, _pushes.RefilledAt));
    }

    /// <summary>
    /// Returns how long to collect further rumors before sending. In a small cluster, the owner has just sent its change to every member.
    /// Relays only make up for lost datagrams then. They wait longer, so that they do not delay receivers that are still reading the first copy.
    /// </summary>
    private TimeSpan PauseBefore(RumorKey key, NodeId? source)
    {
        if (source is null)
        {
            return TimeSpan.Zero;
        }

        return IsSmall && source == key.Id ? turn.Options.RelayAfter : turn.Options.Coalesce;
    }

    private void Push()
    {
        double level = _allowance.Level(turn.Now);
        if (level <= 0)
        {
            _pushDue = turn.Now + PushDelay;
            return;
        }

        bool small = IsSmall;

        // A statement of this node about itself never waits, because it may be a refutation.
        if (!small && !_pushes.TrySpend(strain.Price, turn.Now) && !_isSelfFresh)
        {
            _pushDue = _pushes.RefilledAt;
            return;
        }

        _isSelfFresh = false;
        wave.OnPushed();
        int fanOut = small || IsPressed ? SmallFanOut : IsLossy ? LossyFanOut : LargeFanOut;
        List<Rumor> batch = NextBatch(level * BurstBytes / fanOut);
        NodeId? knows = batch[0].Source is { } source && batch.TrueForAll(r => r.Source == source) ? source : null;
        List<NodeId> some = small ? PeerChoice.Around(members, fanOut, except: knows) : PeerChoice.NextAndSome(turn.Random, members, fanOut, except: knows);
        IReadOnlyList<byte[]> all = Datagrams(batch);
        foreach (NodeId target in some)
        {
            Tell(target, all);
        }

        if (small && members.Others.Length > some.Count && batch.Exists(r => r.Class == RumorClass.Own))
        {
            IReadOnlyList<byte[]> own = Datagrams(batch.FindAll(r => r.Class == RumorClass.Own));
            foreach (NodeId target in members.Others.ToArray().Except(some))
            {
                Tell(target, own);
            }
        }

        foreach (Rumor rumor in batch)
        {
            _rumors.Pushed(rumor, Repeats(rumor));
        }

        _pushDue = _rumors.HasFresh ? turn.Now + PushDelay : TimeSpan.MaxValue;
        _repeatDue = turn.Now + turn.Options.RepairTick;
    }

    /// <summary>Returns as many new rumors as fit into <paramref name="room"/> bytes, but at least one.</summary>
    private List<Rumor> NextBatch(double room)
    {
        List<Rumor> batch = [];
        double size = 0;
        foreach (Rumor rumor in _rumors.Fresh)
        {
            size += FrameBytes + (rumor.Key.IsMember ? MemberBytes : rumor.Key.IsHead ? 0 : catalog.Find(rumor.Key.Id)?.Held(rumor.Key.Key!)?.Raw.Length ?? 0);
            if (batch.Count > 0 && size > room)
            {
                break;
            }

            batch.Add(rumor);
        }

        return batch;
    }

    /// <summary>
    /// Returns how often a rumor is repeated after the push. The pushes reach every member if nothing is lost, so only the owner repeats it. With up to
    /// three members there is at most one relay, so every member does. In a large cluster with loss, a rumor is sent ln(N + 1) + 4 times in total, which
    /// follows from the residual of a self-terminating epidemic. Under pressure it is sent three times.
    /// </summary>
    private int Repeats(Rumor rumor)
    {
        if (members.ActiveCount <= 1)
        {
            return 0;
        }

        if (IsSmall || !IsLossy)
        {
            return rumor.Class == RumorClass.Own || members.ActiveCount <= 3 ? 1 : 0;
        }

        return IsPressed ? 1 : (int)Math.Ceiling(Math.Log(members.ActiveCount + 1));
    }

    private void Repeat()
    {
        _repeatDue = turn.Now + turn.Options.RepairTick;
        List<Rumor> batch = [.. _rumors.Told.Take(RepeatedAtOnce)];
        if (_allowance.Level(turn.Now) > 0)
        {
            foreach (NodeId target in PeerChoice.Some(turn.Random, members, 1))
            {
                Tell(target, Datagrams(batch.FindAll(r => r.Source != target)));
            }
        }

        foreach (Rumor rumor in batch)
        {
            _rumors.Repeated(rumor);
        }
    }

    private IReadOnlyList<byte[]> Datagrams(List<Rumor> batch)
    {
        bool pressed = IsPressed;
        if (batch is [{ Key: { IsMember: false, Key: { } only, Id: var its } }] && Telling(its, only, pressed) is { } one
            && OriginFrames.Versions(one.Origin, [one.Entry.Version], WireLimits.PayloadBytes) is [var frame])
        {
            // Fast path for the usual case: a single new entry needs no sorting.
            return [frame];
        }

        List<byte[]> frames = [];
        SortedDictionary<NodeId, SortedSet<ulong>> versions = [];
        SortedSet<NodeId> announced = [];
        foreach (Rumor rumor in batch)
        {
            NodeId id = rumor.Key.Id;
            if (rumor.Key.Key is not { } key)
            {
                if (members.Find(id) is { } member)
                {
                    frames.Add(Frames.Member(member, rumor.Accusation));
                }
            }
            else if (Telling(id, key, pressed) is { Entry: var entry })
            {
                if (!versions.TryGetValue(id, out SortedSet<ulong>? set))
                {
                    versions[id] = set = [];
                }

                set.Add(entry.Version);
            }
            else
            {
                // Announce only the origin. The entry may be too large while under pressure,
                // or no longer be part of any delta because it lies below the GC floor.
                announced.Add(id);
            }
        }

        foreach ((NodeId id, SortedSet<ulong> set) in versions)
        {
            if (OriginFrames.Versions(catalog.Find(id)!, set, WireLimits.PayloadBytes) is { } deltas)
            {
                frames.AddRange(deltas);
            }
            else
            {
                // The entries do not fit into a datagram. Announce the origin, and receivers fetch the entries over a stream.
                announced.Add(id);
            }
        }

        if (announced.Count == 0)
        {
            return Packets.Pack(frames, WireLimits.PayloadBytes);
        }

        List<HeadDigest> heads = [.. announced.Select(catalog.Find).OfType<OriginState>().Where(o => o.Version > 0).Select(o => catalog.HeadOf(o))];
        frames.AddRange(heads.Chunk(Summaries.HeadsPerDatagram).Select(c => Frames.Heads(BucketSet.None, c)));
        return Packets.Pack(frames, WireLimits.PayloadBytes);
    }

    /// <summary>Returns the entry if it may be sent itself, or null if only its origin is announced.</summary>
    private (OriginState Origin, CatalogEntry Entry)? Telling(NodeId id, string key, bool pressed) =>
        catalog.Find(id) is { } origin && origin.Held(key) is { } entry
            && entry.Version > origin.GcFloor && !(pressed && entry.Raw.Length > AnnouncedBytes)
            ? (origin, entry)
            : null;

    private void Tell(NodeId target, IReadOnlyList<byte[]> datagrams)
    {
        if (members.Slot(target) is not { } slot)
        {
            return;
        }

        slot.Budget ??= new Allowance(turn.Options.RumorBytesPerSecond / 2.0, BurstBytes / 2.0, turn.Now);
        if (slot.Budget.Level(turn.Now) <= 0)
        {
            // The budget of this member is used up. Its next digest will differ, and it then requests what it lacks.
            return;
        }

        foreach (byte[] datagram in datagrams)
        {
            slot.Budget.Spend(datagram.Length, turn.Now);
            _allowance.Spend(datagram.Length, turn.Now);
            outbox.Send(target, slot.Record.Endpoint, datagram);
        }
    }
}

namespace Kcore.Gossip;

/// <summary>
/// The streams that this node has opened. Probes and repairs have separate limits, because
/// a stream to an unreachable host needs seconds to fail and must not block repairs.
/// </summary>
internal sealed class OutboundStreams(Turn turn, MemberTable members, Strain strain)
{
    /// <summary>How long streams count as slow after a slow one has ended.</summary>
    private static readonly TimeSpan SlowMemory = TimeSpan.FromSeconds(1);

    private readonly Dictionary<long, StreamUse> _open = [];
    private long _next = 1;
    private int _probes;
    private TimeSpan _slowUntil = TimeSpan.MinValue;

    /// <summary>The handshake of a stream costs both nodes as much as a hundred datagrams.</summary>
    private int MaxOfEach => strain.IsOn ? 1 : 8;

    /// <summary>True while a stream for a repair is open.</summary>
    public bool IsSyncing => _open.Count > _probes;

    /// <summary>
    /// Handshakes have a lower priority than gossip, so they can starve without any <see cref="Strain"/>. Further ones would add to that.
    /// </summary>
    public bool AreSlow => turn.Now < _slowUntil || _open.Values.Any(IsSlow);

    /// <summary>Sends a ping over a stream, for networks that drop datagrams.</summary>
    public void OpenProbe(NodeId target, byte[] ping)
    {
        if (_probes < MaxOfEach)
        {
            Open(target, isSync: false, ping);
        }
    }

    /// <summary>True if a stream for a repair may be opened now. Each peer can have only one.</summary>
    public bool MaySync(NodeId peer) =>
        _open.Count - _probes < MaxOfEach && !_open.Values.Any(s => s.Peer == peer && s.IsSync);

    /// <summary>Opens a stream for a repair. Returns its number, or null if the peer is unknown.</summary>
    public long? OpenSync(NodeId peer, byte[] body) => Open(peer, isSync: true, body);

    public StreamUse? Find(long stream) => _open.GetValueOrDefault(stream);

    public void Close(long stream)
    {
        if (_open.Remove(stream, out StreamUse? use))
        {
            _probes -= use.IsSync ? 0 : 1;
            _slowUntil = IsSlow(use) ? turn.Now + SlowMemory : _slowUntil;
        }
    }

    private bool IsSlow(StreamUse use) => use.IsSync && turn.Now - use.Opened >= Strain.Late;

    private long? Open(NodeId peer, bool isSync, byte[] body)
    {
        if (members.Find(peer) is not { } member)
        {
            return null;
        }

        _open[_next] = new StreamUse(peer, isSync, turn.Now);
        _probes += isSync ? 0 : 1;
        turn.Emit(new GossipEffect.OpenStream(_next, peer, member.Endpoint, body));
        return _next++;
    }
}

/// <summary>The peer of a stream, and whether the stream serves a repair (<paramref name="IsSync"/>) or a probe.</summary>
internal sealed record StreamUse(NodeId Peer, bool IsSync, TimeSpan Opened);

namespace Kcore.Daemon.Dataplane.Probes.Mesh;

/// <summary>
/// Decides when to ask a peer through its tunnel. A line can drop the packets of WireGuard and still pass probes. Nothing is asked while
/// the device receives from the peer. Pure.
/// </summary>
internal sealed class TunnelCheck
{
    /// <summary>
    /// The questions are about a second apart. So they outlast two lost handshakes (5 s each), and the 10 s after which WireGuard
    /// answers traffic that flows only one way.
    /// </summary>
    private const int MissesMax = 12;

    /// <summary>For a path that was blocked before, because guests lose their packets during each new attempt.</summary>
    private const int RetryMissesMax = 3;

    private static readonly TimeSpan Pause = 3 * Trial.Pace;

    private TimeSpan? _askedAt;
    private bool _isDoubted;
    private bool _isRetry;
    private int _misses;

    /// <inheritdoc cref="Dataplane.Mesh.MeshRoute.IsSilent"/>
    public bool IsSilent { get; private set; }

    /// <summary>True if the path must be probed each second, because each of its answers causes a question through the tunnel.</summary>
    public bool IsUnderWay => _isDoubted || _isRetry;

    public bool HasFailed => _misses >= (_isRetry ? RetryMissesMax : MissesMax);

    /// <summary>Returns true if the device receives from the peer again.</summary>
    public bool NoteDevice(bool isSilent)
    {
        bool hasReceived = IsSilent && !isSilent;
        IsSilent = isSilent;
        _isDoubted |= isSilent;
        return hasReceived;
    }

    /// <summary>Counts anew, because the tunnel takes another path.</summary>
    public void Restart(bool isRetry) => (_misses, _isRetry, _isDoubted) = (0, isRetry, _isDoubted || isRetry);

    public void NoteAnswer() => (_misses, _isRetry, _isDoubted) = (0, false, false);

    /// <summary>Returns true if a question must go through the tunnel now. It counts as missed until an answer arrives.</summary>
    public bool TryAsk(TimeSpan now)
    {
        if (!_isDoubted || now - _askedAt < Pause)
        {
            return false;
        }

        _askedAt = now;
        _misses++;
        return true;
    }
}

using System.Collections.Immutable;
using Kcore.Gossip.Wire.Sealing;

namespace Kcore.Daemon.Cluster.Trust;

/// <summary>Provides the TLS options for the current key ring. It creates the certificates for the first stream, and new ones after a rotation.</summary>
internal sealed class ClusterTls(KeyRing ring, UInt128 nodeUid, TimeProvider time) : IDisposable
{
    private readonly Lock _making = new();
    private ClusterCertificates? _certificates;
    private TlsOptions? _options;

    public TlsOptions Current
    {
        get
        {
            lock (_making)
            {
                if (_options is null || _certificates?.RingVersion != ring.Version)
                {
                    // Do not dispose the old certificates, because running handshakes still use them. Rotations are rare.
                    _certificates = new ClusterCertificates(ring, nodeUid, time);
                    _options = new TlsOptions(_certificates);
                }

                return _options;
            }
        }
    }

    /// <summary>The keys to try for an outgoing connection: first the active key, then the older ones from new to old, then the newer ones.</summary>
    public ImmutableArray<uint> DialKeys
    {
        get
        {
            uint active = ring.Active.KeyId;
            IReadOnlyList<uint> ids = ring.KeyIds;
            int at = Math.Max(0, ids.ToList().IndexOf(active));
            return [active, .. ids.Take(at).Reverse(), .. ids.Skip(at + 1)];
        }
    }

    public void Dispose()
    {
        lock (_making)
        {
            _certificates?.Dispose();
        }
    }
}

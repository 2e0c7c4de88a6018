using System.Text;
using Kcore.Gossip.Wire.Sealing;

namespace Kcore.Daemon.Cluster.Trust;

/// <summary>Caches the keys for one purpose that follow from the secrets of a key ring. Not thread-safe.</summary>
internal sealed class DerivedKeys(KeyRing ring, string purpose)
{
    private const int KeySize = 32;

    private readonly Dictionary<uint, byte[]> _keys = [];
    private int _ringVersion = -1;

    /// <summary>Returns null if the ring has no secret with this id.</summary>
    public byte[]? Of(uint id)
    {
        KeyRing.Content now = ring.Current;
        if (now.Version != _ringVersion)
        {
            _keys.Clear();
            _ringVersion = now.Version;
        }

        if (!_keys.TryGetValue(id, out byte[]? key) && now.Secrets.FirstOrDefault(s => s.KeyId == id) is { } secret)
        {
            key = new byte[KeySize];
            if (!secret.TryDerive(Encoding.ASCII.GetBytes(purpose), key))
            {
                return null;
            }

            _keys[id] = key;
        }

        return key;
    }
}

using System.Security.Cryptography;

namespace Kcore.Daemon.Cluster.Trust;

/// <summary>The key pair of this node. It lasts as long as its id.</summary>
/// <param name="seed">Random bytes, from which HPKE derives the pair (RFC 9180, section 7.1.3).</param>
internal sealed class NodeKeyPair(byte[] seed)
{
    public const int SeedSize = 32;

    public static HpkeSuite Suite { get; } = new(HpkeKem.DHKEM_X25519_HKDF_SHA256, HpkeKdf.HKDF_SHA256, HpkeAead.AES_256_GCM);

    public PublicNodeKey Public => field ??= Export();

    /// <summary>Returns an object for one thread. The caller must dispose it.</summary>
    public Hpke Open() => Hpke.DeriveKey(Suite, seed);

    private PublicNodeKey Export()
    {
        using Hpke pair = Open();
        return PublicNodeKey.FromBytes(pair.ExportEncapsulationKey());
    }
}

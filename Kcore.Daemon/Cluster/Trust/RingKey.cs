using System.Collections.Immutable;
using System.Globalization;
using Kcore.Gossip.Wire.Sealing;

namespace Kcore.Daemon.Cluster.Trust;

/// <summary>
/// Identifies a key and its position in the order of rotations. Two rotations that start at the same time, for example on both sides of a partition,
/// create keys of the same generation. The id then determines the order, equally on every node.
/// </summary>
/// <param name="Generation">0 for the first key of a cluster. Each rotation adds one.</param>
/// <param name="Id">The id of the key.</param>
internal readonly record struct KeyName(uint Generation, uint Id) : IComparable<KeyName>
{
    /// <summary>
    /// Enough for one rotation a minute for two years. A larger value is an error, and accepting it could use up the numbers for later rotations.
    /// </summary>
    public const uint MaxGeneration = 1 << 20;

    /// <summary>The id as eight hexadecimal digits, as in logs and in <c>kctl cluster keys</c>.</summary>
    public string Text => Id.ToString("x8", CultureInfo.InvariantCulture);

    public int CompareTo(KeyName other)
    {
        int order = Generation.CompareTo(other.Generation);
        return order != 0 ? order : Id.CompareTo(other.Id);
    }

    public static bool operator <(KeyName a, KeyName b) => a.CompareTo(b) < 0;

    public static bool operator >(KeyName a, KeyName b) => a.CompareTo(b) > 0;

    public static bool operator <=(KeyName a, KeyName b) => a.CompareTo(b) <= 0;

    public static bool operator >=(KeyName a, KeyName b) => a.CompareTo(b) >= 0;
}

/// <summary>A key of this node.</summary>
/// <param name="Generation">Its generation (see <see cref="KeyName"/>).</param>
/// <param name="Secret">The key itself.</param>
/// <param name="Overlap">How long older keys stay valid after this one became active.</param>
/// <param name="ActiveSince">Wall-clock time, because it must survive restarts. Null while the key is staged.</param>
internal sealed record RingKey(uint Generation, ClusterSecret Secret, TimeSpan Overlap, DateTimeOffset? ActiveSince)
{
    /// <summary>One day, so that a host that is switched off overnight can still rejoin automatically.</summary>
    public static readonly TimeSpan DefaultOverlap = TimeSpan.FromHours(24);

    /// <summary>The limit keeps old keys from accumulating.</summary>
    public static readonly TimeSpan MaxOverlap = TimeSpan.FromDays(30);

    /// <summary>With a shorter overlap, a member that restarts during the rotation would be locked out.</summary>
    public static readonly TimeSpan MinOverlap = TimeSpan.FromSeconds(10);

    public KeyName Name => new(Generation, Secret.KeyId);

    /// <summary>No node that was removed up to this mark has got the key. Null if it follows no removal.</summary>
    public RemovalMark? After { get; init; }
}

/// <summary>
/// The keys of this node, oldest first, and the id of the one that it encrypts with. There are at most <see cref="KeyRing.MaxSecrets"/> keys.
/// </summary>
internal sealed record RingContent(ImmutableArray<RingKey> Keys, uint Active)
{
    public RingKey ActiveKey => Keys.Single(k => k.Secret.KeyId == Active);

    public RingKey NewestKey => Keys[^1];

    /// <summary>Whether a removal lies between the active key and another one, which must then not wait for its overlap.</summary>
    public bool SpansRemoval => Keys.Any(k => k.After?.Node != ActiveKey.After?.Node);

    /// <summary>The names of the keys, as published to other nodes.</summary>
    public KeyHolding Holding => new([.. Keys.Select(k => k.Name)], ActiveKey.Name);

    /// <summary>Returns the content with a single key, which is the initial state of every cluster.</summary>
    public static RingContent Of(ClusterSecret secret) =>
        new([new RingKey(0, secret, RingKey.DefaultOverlap, null)], secret.KeyId);

    public RingContent With(RingKey key) => this with { Keys = [.. Keys.Append(key).OrderBy(k => k.Name)] };

    public RingContent Without(KeyName? key) => this with { Keys = Keys.RemoveAll(k => k.Name == key) };

    public void ApplyTo(KeyRing ring) => ring.Replace([.. Keys.Select(k => k.Secret)], Active);
}

using System.Buffers.Binary;
using System.Globalization;
using System.Security.Cryptography;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Cluster.Trust;

namespace Kcore.Daemon.Accounts;

/// <summary>The secret of time-based one-time passwords (RFC 6238), with the usual parameters: SHA-1, six digits and 30 s.</summary>
/// <param name="Key">160 bits in Base32 (RFC 4648). The name is stored.</param>
internal sealed record TotpSecret(string Key)
{
    private const int KeyBytes = 20, KeyLength = 32, StepSeconds = 30, Digits = 6, Codes = 1_000_000, ClusterDigits = 8;

    /// <summary>The label names the cluster, because some apps replace an entry that has the same label.</summary>
    /// <param name="url">The URL of the web UI, if it is set. Users know it better than the id, but two clusters can share it.</param>
    public static TotpOffer Offer(string user, UInt128 cluster, string? url)
    {
        string key = Base32.Encode(RandomNumberGenerator.GetBytes(KeyBytes)).ToUpperInvariant();

        // The id begins with the time, which two clusters can share. Its end is random.
        string id = cluster.ToString("x32", CultureInfo.InvariantCulture)[^ClusterDigits..];

        // A colon ends the issuer in a label, so the label has neither a port nor an IPv6 address.
        bool hasUrl = Uri.TryCreate(url, UriKind.Absolute, out Uri? address);
        string host = hasUrl && address!.HostNameType != UriHostNameType.IPv6 ? $"{address.IdnHost}, " : "";
        string label = Uri.EscapeDataString($"{user} ({host}cluster {id})");
        return new TotpOffer(key, $"otpauth://totp/Kcore:{label}?secret={key}&issuer=Kcore");
    }

    /// <exception cref="RefusedException">InvalidArgument.</exception>
    public static TotpSecret Of(string key) => Base32.Decode(key) is { Length: KeyBytes } && !key.Any(char.IsLower)
        ? new TotpSecret(key)
        : throw Errors.Invalid($"the secret needs {KeyLength} characters from A to Z and 2 to 7");

    /// <summary>Returns 32 hexadecimal digits that identify the secret without revealing it.</summary>
    public string Id() => StoredAccounts.HashOf(Key)[..32];

    /// <summary>Returns the time step of a code, or null if it is wrong. The two neighbours of the present step count too.</summary>
    public long? StepOf(string code, DateTimeOffset now)
    {
        // Apps show a code as two groups.
        string digits = string.Concat(code.Where(c => !char.IsWhiteSpace(c)));
        long present = now.ToUnixTimeSeconds() / StepSeconds;
        long[] steps = [present, present - 1, present + 1];
        return digits.Length == Digits && int.TryParse(digits, NumberStyles.None, CultureInfo.InvariantCulture, out int given)
            && Array.FindAll(steps, step => CodeOf(step) == given) is [var found, ..] ? found : null;
    }

    /// <summary>Keeps the key out of logs.</summary>
    public override string ToString() => nameof(TotpSecret);

    /// <summary>RFC 4226, section 5.3.</summary>
    private int CodeOf(long step)
    {
        Span<byte> counter = stackalloc byte[sizeof(long)];
        BinaryPrimitives.WriteInt64BigEndian(counter, step);
#pragma warning disable CA5350 // Authenticator apps expect SHA-1, and its collisions do not weaken an HMAC.
        byte[] hash = HMACSHA1.HashData(Base32.Decode(Key), counter);
#pragma warning restore CA5350
        return (BinaryPrimitives.ReadInt32BigEndian(hash.AsSpan(hash[^1] & 0xf)) & int.MaxValue) % Codes;
    }
}

using System.Net;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using Kcore.Contracts;
using Kcore.Daemon.Cluster.Trust;
using Kcore.Gossip.Wire.Sealing;
using Kcore.Transfers.Formats;

namespace Kcore.Daemon.Api.Web;

/// <summary>The certificate for HTTPS.</summary>
/// <param name="Pem">The chain and the private key.</param>
/// <param name="Source"><c>cluster</c>, or the path of the user's file.</param>
internal sealed record WebCertificate(string Pem, string Pin, DateTimeOffset Expires, string Source)
{
    /// <summary>Has the certificate that all nodes use, without its key.</summary>
    public const string Setting = "https-certificate";

    /// <summary>The certificate must fit into a setting.</summary>
    public const int NodesMax = 16;

    private const string Cluster = "cluster", ServerAuthentication = "1.3.6.1.5.5.7.3.1";

    /// <summary>The SHA-256 hash of the certificate, as browsers show it.</summary>
    public required string Fingerprint { get; init; }

    /// <summary>True if it comes from the <see cref="Setting"/>.</summary>
    public bool IsShared { get; init; }

    private DateTimeOffset Begins { get; init; }

    /// <exception cref="IOException">The file cannot be read, or has no certificate with its key.</exception>
    public static WebCertificate Read(string path)
    {
        try
        {
            return Of(File.ReadAllText(path), path);
        }
        catch (Exception e) when (e is CryptographicException or ArgumentException)
        {
            throw new IOException($"{path} must contain a certificate and its private key without a password, in PEM format", e);
        }
    }

    /// <summary>
    /// Returns a self-signed certificate whose key is derived from the cluster key, so that all nodes have the same pin. The derivation cannot be reversed,
    /// and nodes do not accept this key from each other.
    /// </summary>
    /// <param name="kept">Stores the certificate, because a browser asks its user about each new one.</param>
    public static WebCertificate OfCluster(ClusterSecret secret, string node, IPAddress[] addresses, string kept, DateTimeOffset now)
    {
        using ECDsa key = KeyOf(secret);
        string inputs = $"node {node} at {string.Join<IPAddress>(" and ", addresses)}, cluster key {secret.KeyId:x8}\n";
        string privateKey = key.ExportPkcs8PrivateKeyPem();
        if (File.Exists(kept) && File.ReadAllText(kept) is var text && text.StartsWith(inputs, StringComparison.Ordinal)
            && Of(text + privateKey, Cluster) is var known && known.IsUsableAt(now))
        {
            return known;
        }

        string pem = inputs + Sign(key, node, [node], addresses, now);
        DurableFile.Write(kept, Encoding.UTF8.GetBytes(pem));
        return Of(pem + privateKey, Cluster);
    }

    /// <summary>Returns the certificate of the <see cref="Setting"/> with its key. Null if there is none, or if it belongs to another cluster key.</summary>
    public static WebCertificate? OfSetting(ClusterSecret secret, string? stored, DateTimeOffset now)
    {
        if (string.IsNullOrEmpty(stored))
        {
            return null;
        }

        using ECDsa key = KeyOf(secret);
        try
        {
            WebCertificate shared = Of(stored + key.ExportPkcs8PrivateKeyPem(), Cluster);
            return shared.IsUsableAt(now) ? shared with { IsShared = true } : null;
        }
        catch (Exception e) when (e is CryptographicException or ArgumentException)
        {
            return null;
        }
    }

    /// <summary>
    /// Returns the value for the <see cref="Setting"/>. Signatures are random, so nodes have one fingerprint only if they use the same stored certificate.
    /// </summary>
    /// <param name="stored">The present value. It stays if it is usable and names all addresses.</param>
    public static string ForSetting(ClusterSecret secret, string? stored, string[] nodes, IPAddress[] addresses, DateTimeOffset now)
    {
        if (stored is not null && OfSetting(secret, stored, now) is not null)
        {
            using var present = X509Certificate2.CreateFromPem(stored);
            if (addresses.All(address => present.MatchesHostname(address.ToString())))
            {
                return stored;
            }
        }

        using ECDsa key = KeyOf(secret);
        return Sign(key, "Kcore cluster", nodes, addresses, now);
    }

    /// <summary>Keeps the private key out of logs.</summary>
    public override string ToString() => Pin;

    /// <summary>A certificate that was made while the clock was ahead is not valid yet.</summary>
    private bool IsUsableAt(DateTimeOffset now) => Begins <= now && Expires > now.AddYears(1);

    private static ECDsa KeyOf(ClusterSecret secret) => ClusterCertificates.DeriveKey(secret, "kcore-https-v1"u8);

    private static string Sign(ECDsa key, string subject, string[] nodes, IPAddress[] addresses, DateTimeOffset now)
    {
        var names = new SubjectAlternativeNameBuilder();
        Array.ForEach(nodes, names.AddDnsName);
        Array.ForEach(addresses, names.AddIpAddress);
        var request = new CertificateRequest($"CN={subject}, O=Kcore", key, HashAlgorithmName.SHA256);
        request.CertificateExtensions.Add(names.Build());
        request.CertificateExtensions.Add(X509BasicConstraintsExtension.CreateForEndEntity(critical: true));
        request.CertificateExtensions.Add(new X509EnhancedKeyUsageExtension([new Oid(ServerAuthentication)], critical: false));
        using X509Certificate2 made = request.CreateSelfSigned(now.AddDays(-1), now.AddYears(10));
        return $"{made.ExportCertificatePem()}\n";
    }

    private static WebCertificate Of(string pem, string source)
    {
        using var certificate = X509Certificate2.CreateFromPem(pem, pem);
        return new WebCertificate(pem, CertificatePin.Of(certificate), new DateTimeOffset(certificate.NotAfter), source)
        {
            Begins = new DateTimeOffset(certificate.NotBefore),
            Fingerprint = string.Join(':', certificate.GetCertHashString(HashAlgorithmName.SHA256).Chunk(2).Select(pair => new string(pair))),
        };
    }
}

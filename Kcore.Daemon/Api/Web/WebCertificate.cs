using System.Net;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using Kcore.Contracts;
using Kcore.Daemon.Cluster.Trust;
using Kcore.Daemon.Storage;
using Kcore.Gossip.Wire.Sealing;

namespace Kcore.Daemon.Api.Web;

/// <summary>The certificate for HTTPS.</summary>
/// <param name="Pem">The chain and the private key.</param>
/// <param name="Source"><c>cluster</c>, or the path of the user's file.</param>
internal sealed record WebCertificate(string Pem, string Pin, DateTimeOffset Expires, string Source)
{
    private const string Cluster = "cluster", ServerAuthentication = "1.3.6.1.5.5.7.3.1";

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
        using ECDsa key = ClusterCertificates.DeriveKey(secret, "kcore-https-v1"u8);
        string inputs = $"node {node} at {string.Join<IPAddress>(" and ", addresses)}, cluster key {secret.KeyId:x8}\n";
        string privateKey = key.ExportPkcs8PrivateKeyPem();
        if (File.Exists(kept) && File.ReadAllText(kept) is var text && text.StartsWith(inputs, StringComparison.Ordinal)
            && Of(text + privateKey, Cluster) is var known && known.Expires > now.AddYears(1))
        {
            return known;
        }

        var names = new SubjectAlternativeNameBuilder();
        names.AddDnsName(node);
        Array.ForEach(addresses, names.AddIpAddress);
        var request = new CertificateRequest($"CN={node}, O=Kcore", key, HashAlgorithmName.SHA256);
        request.CertificateExtensions.Add(names.Build());
        request.CertificateExtensions.Add(X509BasicConstraintsExtension.CreateForEndEntity(critical: true));
        request.CertificateExtensions.Add(new X509EnhancedKeyUsageExtension([new Oid(ServerAuthentication)], critical: false));
        using X509Certificate2 made = request.CreateSelfSigned(now.AddDays(-1), now.AddYears(10));
        string pem = $"{inputs}{made.ExportCertificatePem()}\n";
        DurableFile.Write(kept, Encoding.UTF8.GetBytes(pem));
        return Of(pem + privateKey, Cluster);
    }

    /// <summary>Keeps the private key out of logs.</summary>
    public override string ToString() => Pin;

    private static WebCertificate Of(string pem, string source)
    {
        using var certificate = X509Certificate2.CreateFromPem(pem, pem);
        return new WebCertificate(pem, CertificatePin.Of(certificate), new DateTimeOffset(certificate.NotAfter), source);
    }
}

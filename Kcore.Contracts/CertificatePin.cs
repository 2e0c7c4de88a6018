using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace Kcore.Contracts;

/// <summary>Identifies a server by the hash of its public key (RFC 7469, section 2.4), in the notation of <c>curl --pinnedpubkey</c>.</summary>
public static class CertificatePin
{
    public const string Prefix = "sha256//";

    public static string Of(X509Certificate2 certificate) =>
        Prefix + Convert.ToBase64String(SHA256.HashData(certificate.PublicKey.ExportSubjectPublicKeyInfo()));
}

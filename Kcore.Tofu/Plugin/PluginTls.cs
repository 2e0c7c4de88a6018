using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Microsoft.AspNetCore.Server.Kestrel.Https;

namespace Kcore.Tofu.Plugin;

/// <summary>The mutual TLS of go-plugin. Each side creates a certificate for one run, and trusts only that of the other side.</summary>
internal sealed class PluginTls : IDisposable
{
    /// <summary>The name that go-plugin expects in the certificate.</summary>
    private const string ServerName = "localhost";

    private readonly X509Certificate2 _client;
    private readonly X509Certificate2 _server;

    /// <param name="clientPem">The certificate of tofu.</param>
    public PluginTls(string clientPem, DateTimeOffset now)
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var request = new CertificateRequest($"CN={ServerName}", key, HashAlgorithmName.SHA256);
        var names = new SubjectAlternativeNameBuilder();
        names.AddDnsName(ServerName);
        request.CertificateExtensions.Add(names.Build());
        _server = request.CreateSelfSigned(now.AddDays(-1), now.AddYears(1));
        _client = X509Certificate2.CreateFromPem(clientPem);
    }

    /// <summary>The certificate of the provider, in base64 without padding.</summary>
    public string Announcement => Convert.ToBase64String(_server.RawData).TrimEnd('=');

    public HttpsConnectionAdapterOptions Options => new()
    {
        ServerCertificate = _server,
        ClientCertificateMode = ClientCertificateMode.RequireCertificate,
        ClientCertificateValidation = (shown, _, _) => shown.RawDataMemory.Span.SequenceEqual(_client.RawDataMemory.Span),
        CheckCertificateRevocation = false,
        HandshakeTimeout = TimeSpan.FromMinutes(1),
    };

    public void Dispose()
    {
        _client.Dispose();
        _server.Dispose();
    }
}

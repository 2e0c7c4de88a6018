using System.Net;
using System.Net.Http.Headers;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using Kcore.Client;

namespace Kcore.Daemon.Hosting;

/// <summary>
/// Sends requests to a server outside the cluster, one at a time. Uses the variables https_proxy and no_proxy, and the certificate
/// authorities that the host trusts when the client is created.
/// </summary>
internal sealed class InternetClient : IDisposable
{
    /// <summary>The lookup is part of connecting. Its limit is shorter, so that an error can name the name server as the cause.</summary>
    private static readonly TimeSpan ConnectTimeout = TimeSpan.FromSeconds(15), LookupTimeout = TimeSpan.FromSeconds(12);

    private readonly Uri _url;
    private readonly X509ChainPolicy? _trust;
    private readonly IWebProxy? _proxy;
    private readonly HttpMessageInvoker _client;
    private HttpRequestMessage? _latest;

    /// <param name="followsRedirects">.NET follows none from https to http, and sends the login only with the first request.</param>
    /// <param name="transport">Replaces the usual handler, so that tests can trust their own certificate.</param>
    public InternetClient(Uri url, bool followsRedirects, TimeProvider time, HttpMessageHandler? transport = null)
    {
        _url = url;
        _trust = transport is null && url.Scheme == Uri.UriSchemeHttps ? HostAuthorities.MakePolicy() : null;
        _proxy = (transport as SocketsHttpHandler)?.Proxy ?? (url.IsLoopback ? null : EnvironmentProxy.OfProcess());
        HttpMessageHandler handler = transport ?? new SocketsHttpHandler
        {
            AllowAutoRedirect = followsRedirects,
            UseProxy = _proxy is not null,
            Proxy = _proxy,
            ConnectTimeout = ConnectTimeout,
            ConnectCallback = (context, token) => ConnectAsync(context.DnsEndPoint, time, token),
            SslOptions = { CertificateChainPolicy = _trust, RemoteCertificateValidationCallback = CheckCertificate },
        };
        _client = new HttpMessageInvoker(handler, disposeHandler: transport is null);
    }

    /// <summary>The URL to which the redirects of the latest request have led.</summary>
    public Uri Target => _latest?.RequestUri ?? _url;

    /// <summary>Returns when the headers of the response have arrived.</summary>
    /// <exception cref="HttpRequestException">The message names the host that failed and the cause, but no path and no login.</exception>
    public async Task<HttpResponseMessage> SendAsync(HttpRequestMessage request, CancellationToken token)
    {
        _latest = request;
        request.Headers.UserAgent.Add(new ProductInfoHeaderValue("kcored", null));
        if (Target.UserInfo is { Length: > 0 } user)
        {
            string login = Uri.UnescapeDataString(user.Contains(':', StringComparison.Ordinal) ? user : user + ":");
            request.Headers.Authorization = new AuthenticationHeaderValue("Basic", Convert.ToBase64String(Encoding.UTF8.GetBytes(login)));
        }

        try
        {
            return await _client.SendAsync(request, token);
        }
        catch (Exception e) when (e is HttpRequestException || (e is OperationCanceledException && !token.IsCancellationRequested))
        {
            throw new HttpRequestException(CauseOf(e), e.InnerException);
        }
    }

    public void Dispose()
    {
        _client.Dispose();
        foreach (X509Certificate2 authority in _trust?.CustomTrustStore ?? [])
        {
            authority.Dispose();
        }
    }

    private static async ValueTask<Stream> ConnectAsync(DnsEndPoint server, TimeProvider time, CancellationToken token)
    {
        IPAddress[] addresses;
        try
        {
            addresses = await Dns.GetHostAddressesAsync(server.Host, token).WaitAsync(LookupTimeout, time, token);
        }
        catch (TimeoutException)
        {
            throw new SocketException((int)SocketError.TryAgain);
        }

        return await HappyEyeballs.ConnectAsync(addresses, (address, race) => OpenAsync(address, server.Port, race), time, token);
    }

    private static async Task<Stream> OpenAsync(IPAddress address, int port, CancellationToken token)
    {
        var socket = new Socket(address.AddressFamily, SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
        try
        {
            await socket.ConnectAsync(address, port, token);
            return new NetworkStream(socket, ownsSocket: true);
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }

    /// <summary>Keeps the verdict of .NET, and gives the reason for a refusal.</summary>
    private static bool CheckCertificate(object sender, X509Certificate? certificate, X509Chain? chain, SslPolicyErrors errors) =>
        errors == SslPolicyErrors.None ? true : throw new AuthenticationException(
            errors.HasFlag(SslPolicyErrors.RemoteCertificateNameMismatch) ? "its certificate is for another name"
            : chain?.ChainStatus.Any(link => link.Status.HasFlag(X509ChainStatusFlags.NotTimeValid)) == true
                ? "its certificate has expired, or the clock of this host is wrong"
            : "no certificate authority of this host confirms its certificate");

    private string CauseOf(Exception error)
    {
        string server = Target.Authority;
        Uri? proxy = _proxy?.IsBypassed(Target) == false ? _proxy.GetProxy(Target) : null;
        string hop = proxy is null ? server : $"the proxy {proxy.Scheme}://{proxy.Authority}";
        string both = proxy is null ? server : $"{server} or {hop}";
        string hint = proxy is null ? " (behind a proxy, kcored needs https_proxy)" : "";
        return (error, error.InnerException) switch
        {
            (OperationCanceledException, _) => $"{both} does not answer within {ConnectTimeout.TotalSeconds:0} s{hint}",
            (HttpRequestException { HttpRequestError: HttpRequestError.ProxyTunnelError, StatusCode: { } status }, _) =>
                $"{hop} refuses {server} with HTTP status {status:D}",
            (_, SocketException { SocketErrorCode: SocketError.TryAgain }) => $"no name server answers for {hop}{hint}",
            (_, SocketException { SocketErrorCode: SocketError.HostNotFound or SocketError.NoData }) => $"{hop} is unknown in DNS{hint}",
            (_, SocketException { SocketErrorCode: SocketError.ConnectionRefused }) => $"{hop} has refused the connection",
            (_, SocketException other) => $"{hop} cannot be reached: {other.Message}{hint}",
            (_, AuthenticationException tls) => $"{server} cannot be trusted: {tls.GetBaseException().Message}",
            (_, IOException) => $"{both} has closed the connection",
            _ => $"{both} sends no valid HTTP response",
        };
    }
}

using System.Net.Http.Headers;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using System.Security.Cryptography.X509Certificates;
using Kcore.Contracts;

namespace Kcore.Client;

/// <summary>The daemon of another host, for <c>KCORE_HOST=https://node-a:8443</c>.</summary>
public sealed class HttpsEndpoint : ApiEndpoint
{
    private static readonly TimeSpan ConnectLimit = TimeSpan.FromSeconds(10);

    private readonly Uri _address;
    private readonly string _token;
    private readonly string? _pin;

    /// <param name="pin">The <see cref="CertificatePin"/>. Without one, an authority of this computer must have certified the name.</param>
    /// <exception cref="ProblemException">The address or the token is malformed.</exception>
    public HttpsEndpoint(string address, string? token, string? pin)
    {
        _address = Uri.TryCreate(address.Trim(), UriKind.Absolute, out Uri? uri) && uri is { PathAndQuery: "/", UserInfo: "" } ? uri
            : throw ProblemException.Invalid("KCORE_HOST must be like https://node-a:8443, without a user or a path");
        _token = token?.Trim() is { Length: > 0 } secret && !secret.AsSpan().ContainsAnyExceptInRange('!', '~') ? secret
            : throw ProblemException.Invalid("KCORE_TOKEN must contain a token for HTTPS", null, "an admin creates one with kctl create token");
        _pin = string.IsNullOrWhiteSpace(pin) ? null : pin.Trim();
    }

    public static bool IsAddress(string host) => host.TrimStart().StartsWith("https://", StringComparison.OrdinalIgnoreCase);

    public override ApiStream Connect(CancellationToken token) => ConnectAsync(token).GetAwaiter().GetResult();

    public override void Address(HttpRequestHeaders headers) =>
        (headers.Host, headers.Authorization) = (_address.Authority, new AuthenticationHeaderValue("Bearer", _token));

    public override ProblemException Lost(string what, params string[] details) => new(
        new Problem(
            ErrorCode.Unavailable, what, ["KCORE_HOST names this host", .. details],
            Remedy.Run($"ssh {_address.IdnHost} kctl cluster status")),
        FailureKind.Unreachable);

    private async Task<ApiStream> ConnectAsync(CancellationToken interrupted)
    {
        string? refused = null;
        var options = new SslClientAuthenticationOptions
        {
            TargetHost = _address.IdnHost,
            RemoteCertificateValidationCallback = (_, certificate, _, errors) =>
            {
                string shown = certificate is X509Certificate2 given ? CertificatePin.Of(given) : "";
                bool isTrusted = _pin is null ? errors == SslPolicyErrors.None : shown == _pin || shown == CertificatePin.Prefix + _pin;
                refused = isTrusted ? null : shown;
                return isTrusted;
            },
        };
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(interrupted);
        limit.CancelAfter(ConnectLimit);
        var socket = new Socket(SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
        try
        {
            await socket.ConnectAsync(_address.IdnHost, _address.Port, limit.Token);
            var host = new SslStream(new NetworkStream(socket, ownsSocket: true));
            await host.AuthenticateAsClientAsync(options, limit.Token);
            return new ApiStream(socket, host);
        }
        catch (Exception e) when (e is SocketException or IOException or AuthenticationException or OperationCanceledException)
        {
            socket.Dispose();
            interrupted.ThrowIfCancellationRequested();
            string cause = e is OperationCanceledException ? "it does not answer" : e.Message;
            throw refused is null ? Lost($"cannot reach {_address}: {cause}") : Untrusted(refused);
        }
    }

    private ProblemException Untrusted(string shown) => new(new Problem(
        ErrorCode.PermissionDenied,
        _pin is null ? $"this computer does not trust the certificate of {_address}" : $"the certificate of {_address} does not match KCORE_PIN",
        [$"its pin is {shown}", "if kctl cluster status on that host shows the same pin, set KCORE_PIN to it", "the token was not sent"],
        Remedy.Run($"ssh {_address.IdnHost} kctl cluster status")));
}

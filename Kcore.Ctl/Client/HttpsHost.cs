using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using Kcore.Contracts;

namespace Kcore.Ctl.Client;

/// <summary>
/// The daemon of another host, for <c>KCORE_HOST=https://node-a:8443</c>. Each connection to a local socket becomes a TLS connection, and its one request
/// gets the token. Commands, consoles and transfers of disks therefore work as on a host.
/// </summary>
internal sealed class HttpsHost : IRemoteDaemon
{
    private static readonly TimeSpan ConnectLimit = TimeSpan.FromSeconds(10);

    private readonly Uri _address;
    private readonly string _token;
    private readonly string? _pin;
    private readonly DirectoryInfo _directory;
    private readonly Socket _listener;

    /// <exception cref="CommandFailure">A variable is invalid, or the host cannot be reached or is not trusted.</exception>
    public HttpsHost(string address, Surroundings surroundings)
    {
        _address = Uri.TryCreate(address.Trim(), UriKind.Absolute, out Uri? uri) && uri is { PathAndQuery: "/", UserInfo: "" } ? uri
            : throw CommandFailure.Invalid("KCORE_HOST must be like https://node-a:8443, without a user or a path");
        _token = surroundings.Variable("KCORE_TOKEN")?.Trim() is { Length: > 0 } token && !token.AsSpan().ContainsAnyExceptInRange('!', '~') ? token
            : throw CommandFailure.Invalid("KCORE_TOKEN must contain a token for HTTPS", null, "an admin creates one with kctl create token");
        _pin = surroundings.Variable("KCORE_PIN")?.Trim() is { Length: > 0 } pin ? pin : null;

        // Connect once now, because a command would see only that its local connection ends.
        ConnectAsync(surroundings.Interrupted).GetAwaiter().GetResult().Dispose();
        _directory = Directory.CreateTempSubdirectory("kctl-");
        _listener = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        _listener.Bind(new UnixDomainSocketEndPoint(Socket));
        _listener.Listen();
        _ = AcceptAsync();
    }

    public string Socket => Path.Combine(_directory.FullName, "kcored");

    public static bool IsAddress(string host) => host.TrimStart().StartsWith("https://", StringComparison.OrdinalIgnoreCase);

    public void Dispose()
    {
        _listener.Dispose();
        _directory.Delete(recursive: true);
    }

    /// <summary>Reads byte by byte, so that the rest of the request stays in the stream.</summary>
    private static async Task<string> ReadHeadAsync(Stream command)
    {
        var head = new StringBuilder();
        byte[] one = new byte[1];
        while (head is not [.., '\r', '\n', '\r', '\n'])
        {
            await command.ReadExactlyAsync(one);
            head.Append((char)one[0]);
        }

        return head.ToString();
    }

    private async Task AcceptAsync()
    {
        try
        {
            while (true)
            {
                _ = RelayAsync(await _listener.AcceptAsync());
            }
        }
        catch (Exception e) when (e is SocketException or ObjectDisposedException)
        {
            // The command has ended.
        }
    }

    private async Task RelayAsync(Socket accepted)
    {
        await using var command = new NetworkStream(accepted, ownsSocket: true);
        try
        {
            string head = (await ReadHeadAsync(command))
                .Replace("\r\nHost: kcored\r\n", $"\r\nHost: {_address.Authority}\r\nAuthorization: Bearer {_token}\r\n", StringComparison.Ordinal);
            await using SslStream host = await ConnectAsync(CancellationToken.None);
            await host.WriteAsync(Encoding.Latin1.GetBytes(head));
            await Task.WhenAny(command.CopyToAsync(host), host.CopyToAsync(command));
        }
        catch (Exception e) when (e is IOException or CommandFailure)
        {
            // The command reports that its connection broke off.
        }
    }

    /// <summary>With a pin, only the key counts. Without one, an authority of this computer must have certified the name.</summary>
    private async Task<SslStream> ConnectAsync(CancellationToken interrupted)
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
            return host;
        }
        catch (Exception e) when (e is SocketException or IOException or AuthenticationException or OperationCanceledException)
        {
            socket.Dispose();
            interrupted.ThrowIfCancellationRequested();
            throw refused is null ? Unreachable(e is OperationCanceledException ? "it does not answer" : e.Message) : Untrusted(refused);
        }
    }

    private CommandFailure Unreachable(string cause) => new(
        new Problem(ErrorCode.Unavailable, $"cannot reach {_address}: {cause}", ["KCORE_HOST names this host"], $"ssh {_address.IdnHost} kctl cluster status"),
        ExitCode.NotReachable);

    private CommandFailure Untrusted(string shown) => new(new Problem(
        ErrorCode.PermissionDenied,
        _pin is null ? $"this computer does not trust the certificate of {_address}" : $"the certificate of {_address} does not match KCORE_PIN",
        [$"its pin is {shown}", "if kctl cluster status on that host shows the same pin, set KCORE_PIN to it", "the token was not sent"],
        $"ssh {_address.IdnHost} kctl cluster status"));
}

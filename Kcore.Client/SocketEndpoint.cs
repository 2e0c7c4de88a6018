using System.Net.Http.Headers;
using System.Net.Sockets;
using Kcore.Contracts;

namespace Kcore.Client;

/// <summary>Connects to the daemon's Unix socket. If that fails, the error explains the reason to the user.</summary>
/// <param name="credential">A token that limits the requests. Null gives them the rights of the user.</param>
public sealed class SocketEndpoint(string path, string? credential = null) : ApiEndpoint
{
    private const int ENOENT = 2;
    private const int EACCES = 13;
    private const int ENOTDIR = 20;
    private const int ECONNREFUSED = 111;

    public override ApiStream Connect(CancellationToken token)
    {
        UnixDomainSocketEndPoint address;
        try
        {
            address = new UnixDomainSocketEndPoint(path);
        }
        catch (ArgumentException)
        {
            throw ProblemException.Invalid(
                $"the socket path must have 1 to 107 bytes: '{path}'", Remedy.Run("kctl --help"),
                "--socket and KCORE_SOCKET select another one");
        }

        var socket = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        try
        {
            socket.Connect(address);
            return new ApiStream(socket, new NetworkStream(socket, ownsSocket: true));
        }
        catch (SocketException e)
        {
            socket.Dispose();
            throw Explain(path, e);
        }
    }

    public override void Address(HttpRequestHeaders headers) =>
        headers.Authorization = credential is null ? null : new AuthenticationHeaderValue("Bearer", credential);

    public override ProblemException Lost(string what, params string[] details) =>
        new(new Problem(ErrorCode.Unavailable, what, [$"socket: {path}", .. details], StatusCommand()), FailureKind.Unreachable);

    /// <summary>Every error of a daemon that does not answer suggests this command.</summary>
    public static Remedy StatusCommand() => Remedy.Run("systemctl status kcored");

    private static ProblemException Explain(string path, SocketException e) => (e.SocketErrorCode, e.NativeErrorCode) switch
    {
        (SocketError.AccessDenied, _) or (_, EACCES) => new ProblemException(new Problem(
            ErrorCode.PermissionDenied,
            $"you may not use kcored's socket {path}",
            ["use sudo, or a token: the socket is open only to root and to the group kcore, whose members can become root on all hosts"],
            Remedy: null)
        {
            Reason = Reasons.NeedsRoot,
        }),
        (_, ENOENT or ENOTDIR) or (SocketError.AddressNotAvailable, _) => Down(path, "there is no such socket: kcored is not running here"),
        (SocketError.ConnectionRefused, _) or (_, ECONNREFUSED) => Down(path, "nobody listens on the socket: kcored is not running"),
        _ => Down(path, e.Message),
    };

    private static ProblemException Down(string path, string why) => new(
        new Problem(ErrorCode.Unavailable, $"cannot reach kcored on {path}", [why, "--socket and KCORE_SOCKET select another socket"], StatusCommand()),
        FailureKind.Unreachable);
}

using System.Net.Sockets;
using System.Runtime.InteropServices;
using Kcore.Daemon.Accounts;
using Kcore.Daemon.Events;
using Kcore.Daemon.Tasks;
using Kcore.Daemon.Vms.Records;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;

namespace Kcore.Daemon.Requests;

/// <summary>The user on whose behalf a request is made.</summary>
internal sealed record ApiCaller(uint UserId, uint GroupId)
{
    /// <summary>The user and group id of a caller without any rights on the host.</summary>
    public const uint Nobody = uint.MaxValue;

    private const uint Root = 0;

    /// <summary>What the token of the request proves. Null without a valid token, and after forwarding.</summary>
    public Grant? Grant { get; private init; }

    /// <summary>Set if the caller is a worker of this daemon.</summary>
    public JobGrant? Job { get; private init; }

    /// <summary>True if the request needs a valid token, and has none.</summary>
    public bool IsAnonymous { get; private init; }

    /// <summary>Id of the process that connected to the Unix socket; null when another node forwarded the request.</summary>
    public int? ProcessId { get; init; }

    /// <summary>Name of the node that forwarded the request; null for a process of this host.</summary>
    public string? ForwardedBy { get; init; }

    /// <summary>The user as the node that forwarded the request knows it. Null for requests of daemons themselves.</summary>
    public EventActor? Actor { get; init; }

    /// <summary>
    /// The user whose permissions apply when a file of this host is read. Null for a forwarded request of any user but root, because the same user id may
    /// belong to another person on another host.
    /// </summary>
    public PathCaller? ForPaths => (ForwardedBy is null && UserId != Nobody) || UserId == Root ? new PathCaller(UserId, GroupId) : null;

    /// <summary>An admin acts as root on all hosts, and everybody else as <see cref="Nobody"/>.</summary>
    public static ApiCaller WithToken(Grant? grant) =>
        grant is { Account.Role: Role.Admin } ? new(Root, Root) { Grant = grant } : new(Nobody, Nobody) { Grant = grant, IsAnonymous = grant is null };

    public static ApiCaller WithJob(JobGrant job) => new(job.Owner.User, job.Owner.Group) { Job = job };

    /// <summary>
    /// Identifies the caller of a request. A forwarded request carries an <see cref="ApiCaller"/> among the features of its connection. Only this process can
    /// add it, so a client cannot pretend to be another user.
    /// </summary>
    /// <returns>Null when the kernel does not report the caller.</returns>
    public static ApiCaller? Of(HttpContext context) => OfConnection(context.Features);

    /// <summary>Identifies the caller by the features of a connection.</summary>
    public static ApiCaller? OfConnection(IFeatureCollection features) =>
        features.Get<ApiCaller>() ?? (features.Get<IConnectionSocketFeature>()?.Socket is { } socket ? AtOtherEndOf(socket) : null);

    public override string ToString() =>
        Grant is { Account: var account } ? $"{Account.NameOf(account.Role)} {account.Name}"
        : Job is { } job ? $"a task of {job.Actor?.User ?? "a schedule"}"
        : ForwardedBy is null ? $"pid {ProcessId} uid {UserId} gid {GroupId}" : $"uid {UserId} gid {GroupId} on node {ForwardedBy}";

    /// <summary>Reads process, user and group id of the process that connected (SO_PEERCRED, unix(7)).</summary>
    private static ApiCaller? AtOtherEndOf(Socket socket)
    {
        const int SocketLevel = 1;
        const int PeerCredentials = 17;
        Span<byte> credentials = stackalloc byte[12];
        try
        {
            socket.GetRawSocketOption(SocketLevel, PeerCredentials, credentials);
        }
        catch (Exception e) when (e is SocketException or ObjectDisposedException)
        {
            return null;
        }

        ReadOnlySpan<uint> fields = MemoryMarshal.Cast<byte, uint>(credentials);
        return new ApiCaller(fields[1], fields[2]) { ProcessId = (int)fields[0] };
    }
}

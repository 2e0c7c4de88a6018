using System.Net;
using System.Net.Sockets;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Requests;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.AspNetCore.Server.Kestrel.Transport.Sockets;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Options;

namespace Kcore.Daemon.Api.Web;

/// <summary>
/// Passes the connections of the web process to the HTTP server of the daemon, marked with <see cref="WebConnection"/>. Kestrel binds its own sockets
/// only at its start, but this one exists only while HTTPS is on.
/// </summary>
internal sealed class WebRequests : IConnectionListenerFactory, IConnectionListenerFactorySelector
{
    /// <summary>Counted apart from those of the ordinary socket, so that the network cannot lock local users out.</summary>
    private const int Connections = 256;

    private readonly Published<State> _state = new(new State(null, IsEnded: false));
    private readonly Lock _turn = new();

    public static void ListenOn(KestrelServerOptions kestrel) => kestrel.Listen(new WebProcess(), listen =>
    {
        var connections = new SocketConnections(Connections);
        listen.Protocols = HttpProtocols.Http1;
        listen.Use(serve => connection =>
        {
            connection.Features.Set(new WebConnection());
            return connections.ServeAsync(connection, serve);
        });
    });

    /// <summary>Creates the socket.</summary>
    public async Task OpenAsync(string path, CancellationToken token)
    {
        var sockets = new SocketTransportFactory(Options.Create(new SocketTransportOptions()), NullLoggerFactory.Instance);
        await ReplaceAsync(await sockets.BindAsync(new UnixDomainSocketEndPoint(path), token), ends: false);
    }

    public ValueTask CloseAsync() => ReplaceAsync(null, ends: false);

    public bool CanBind(EndPoint endpoint) => endpoint is WebProcess;

    public ValueTask<IConnectionListener> BindAsync(EndPoint endpoint, CancellationToken cancellationToken = default) =>
        ValueTask.FromResult<IConnectionListener>(new Listener(endpoint, this));

    private ValueTask ReplaceAsync(IConnectionListener? socket, bool ends)
    {
        lock (_turn)
        {
            State before = _state.Current;
            _state.Replace(before.IsEnded ? before : new State(socket, ends));

            // Do not dispose it, because its connections still use its memory pools.
            return (before.IsEnded ? socket : before.Socket)?.UnbindAsync(CancellationToken.None) ?? ValueTask.CompletedTask;
        }
    }

    /// <param name="IsEnded">The daemon stops.</param>
    private sealed record State(IConnectionListener? Socket, bool IsEnded);

    private sealed class WebProcess : EndPoint
    {
        public override string ToString() => "the web process";
    }

    private sealed class Listener(EndPoint endpoint, WebRequests requests) : IConnectionListener
    {
        public EndPoint EndPoint => endpoint;

        public async ValueTask<ConnectionContext?> AcceptAsync(CancellationToken cancellationToken = default)
        {
            while (await requests._state.WhenAsync(s => s.IsEnded || s.Socket is not null, cancellationToken) is { Socket: { } socket })
            {
                if (await socket.AcceptAsync(cancellationToken) is { } connection)
                {
                    return connection;
                }
            }

            return null;
        }

        public ValueTask UnbindAsync(CancellationToken cancellationToken = default) => requests.ReplaceAsync(null, ends: true);

        public ValueTask DisposeAsync() => UnbindAsync();
    }
}

using System.Net;
using System.Net.Sockets;
using Kcore.TestKit;
using Kcore.TestKit.Lan;

namespace Kcore.SystemTests.Reach;

/// <summary>A TCP port in a network namespace. The kernel completes the connections, so nothing has to accept them.</summary>
internal sealed class Listener : IDisposable
{
    private static readonly TimeSpan _attemptTime = TimeSpan.FromSeconds(1);

    private readonly Socket _socket;
    private readonly IPEndPoint _target;

    /// <param name="address">Where clients connect. The socket listens on all addresses.</param>
    public Listener(string netns, string address, int port)
    {
        _target = new IPEndPoint(IPAddress.Parse(address), port);
        _socket = Open(netns);
        _socket.Bind(new IPEndPoint(IPAddress.Any, port));
        _socket.Listen();
    }

    /// <param name="at">A forwarded port that leads here.</param>
    public Task AdmitsAsync(string netns, string? at = null) => Until.SeenAsync($"{netns} reaches {_target}", async () =>
    {
        using Socket? connection = await TryConnectAsync(netns, at);
        return connection is null ? "no connection" : null;
    });

    /// <inheritdoc cref="AdmitsAsync"/>
    public Task RefusesAsync(string netns, string? at = null) => Until.SeenAsync($"{netns} does not reach {_target}", async () =>
    {
        using Socket? connection = await TryConnectAsync(netns, at);
        return connection is null ? null : "it connects";
    });

    /// <inheritdoc cref="AdmitsAsync"/>
    public async Task<Socket?> TryConnectAsync(string netns, string? at = null, int sourcePort = 0)
    {
        Socket client = Open(netns);
        using CancellationTokenSource limit = new(_attemptTime);
        try
        {
            client.Bind(new IPEndPoint(IPAddress.Any, sourcePort));
            await client.ConnectAsync(at is null ? _target : IPEndPoint.Parse(at), limit.Token);
            return client;
        }
        catch (Exception e) when (e is SocketException or OperationCanceledException)
        {
            client.Dispose();
            return null;
        }
    }

    /// <summary>Returns the next connection that the kernel has completed.</summary>
    public Task<Socket> AcceptAsync() => _socket.AcceptAsync().WaitAsync(Until.Timeout);

    /// <summary>Returns the other end of a connection without NAT. An attempt that has timed out may have connected before it.</summary>
    public async Task<Socket> AcceptAsync(Socket client)
    {
        Socket server = await AcceptAsync();
        while (!Equals(server.RemoteEndPoint, client.LocalEndPoint))
        {
            server.Dispose();
            server = await AcceptAsync();
        }

        return server;
    }

    public void Dispose() => _socket.Dispose();

    private static Socket Open(string netns) =>
        Netns.Run(netns, () => new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp));
}

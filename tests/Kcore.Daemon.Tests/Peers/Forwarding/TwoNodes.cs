using System.Net;
using System.Net.Sockets;
using Kcore.Contracts;
using Kcore.Daemon.Api;
using Kcore.Daemon.Cluster.Streams;
using Kcore.Daemon.Cluster.Trust;
using Kcore.Daemon.Peers.Forwarding;
using Kcore.Daemon.Requests;
using Kcore.Gossip;
using Kcore.Gossip.Wire.Sealing;
using Kcore.TestKit;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging.Abstractions;

namespace Kcore.Daemon.Tests.Peers.Forwarding;

/// <summary>The API of node-a, which forwards every request to node-b, and the API of node-b, whose routes the test defines.</summary>
internal sealed class TwoNodes : IAsyncDisposable
{
    public static readonly NodeId A = new(0xA);
    public static readonly NodeId B = new(0xB);

    private readonly string _socket = Path.Combine(Path.GetTempPath(), $"kcore-forward-{Guid.NewGuid():n}.sock");
    private readonly List<IDisposable> _owned = [];
    private readonly CancellationTokenSource _stopOrigin = new();
    private readonly WebApplication _origin;
    private readonly WebApplication _target;
    private readonly ForwardedRequests _forwarded = new(node => node == A ? "node-a" : "?", TimeProvider.System);
    private IPEndPoint _endpoint = TestPorts.ReserveOnLoopback();
    private CancellationTokenSource _stopTarget = new();
    private Task _listening = Task.CompletedTask;

    public TwoNodes()
    {
        Proxy = ProxyOf(A, "node-a", _stopOrigin.Token);
        ProxyOfTarget = ProxyOf(B, "node-b", CancellationToken.None);

        WebApplicationBuilder target = ApiHost.NewBuilder();
        target.Services.AddSingleton<IConnectionListenerFactory>(_forwarded).Configure<KestrelServerOptions>(ForwardedRequests.ListenOn);
        _target = target.Build();
        _target.Use((context, next) => ApiServer.AnswerAsync(context, next, NullLogger.Instance));
        _target.MapFallback(context => Answer(context));

        WebApplicationBuilder origin = ApiHost.NewBuilder();
        origin.WebHost.ConfigureKestrel(kestrel => kestrel.ListenUnixSocket(_socket));
        _origin = origin.Build();
        _origin.Use((context, next) => ApiServer.AnswerAsync(context, next, NullLogger.Instance));
        _origin.MapFallback(context => Forward?.Invoke(context) ?? Proxy.ForwardAsync(context, B, "VM 'web-01'"));

        Client = new HttpClient(new SocketsHttpHandler
        {
            ConnectCallback = async (_, _) => new NetworkStream(await ConnectAsync(), ownsSocket: true),
            MaxResponseDrainSize = 0,
        });
    }

    /// <summary>Handles the requests on node-b.</summary>
    public RequestDelegate Answer { get; set; } = _ => Task.CompletedTask;

    /// <summary>Handles the requests on node-a. Null forwards them to node-b.</summary>
    public RequestDelegate? Forward { get; set; }

    public NodeProxy Proxy { get; }

    public NodeProxy ProxyOfTarget { get; }

    /// <summary>A client of the Unix socket of node-a.</summary>
    public HttpClient Client { get; }

    public async Task StartAsync()
    {
        ListenAsTarget(new Dictionary<StreamKind, SessionHandler> { [StreamKind.Api] = _forwarded.ServeAsync });
        await _target.StartAsync();
        await _origin.StartAsync();
    }

    public void ListenAsTarget(Dictionary<StreamKind, SessionHandler> sessions)
    {
        _stopTarget.Dispose();
        _stopTarget = new CancellationTokenSource();
        _listening = new PeerListener(
            _endpoint, Tls(B), new Dictionary<StreamKind, StreamHandler>(), TimeProvider.System, NullLogger.Instance, sessions).RunAsync(_stopTarget.Token);
    }

    public async Task StopTargetAsync()
    {
        await _stopTarget.CancelAsync();
        await _listening;

        // A child of another test may still hold the listening socket.
        _endpoint = TestPorts.ReserveOnLoopback();
    }

    public async Task StopOriginAsync()
    {
        await _stopOrigin.CancelAsync();
        await _origin.StopAsync();
    }

    public async Task<Socket> ConnectAsync()
    {
        var socket = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        _owned.Add(socket);
        await socket.ConnectAsync(new UnixDomainSocketEndPoint(_socket));
        return socket;
    }

    public async Task<Problem> RefusalAsync(string path, HttpMethod? method = null)
    {
        using var request = new HttpRequestMessage(method ?? HttpMethod.Get, "http://kcored" + path);
        using HttpResponseMessage response = await Client.SendAsync(request);
        Assert.False(response.IsSuccessStatusCode);
        return Assert.IsType<Problem>(await response.Content.ReadFromJsonAsync(ApiJson.Default.Problem));
    }

    public async ValueTask DisposeAsync()
    {
        Client.Dispose();
        await StopOriginAsync();
        await StopTargetAsync();
        await _target.StopAsync();
        await _origin.DisposeAsync();
        await _target.DisposeAsync();
        _owned.ForEach(o => o.Dispose());
        _stopOrigin.Dispose();
        _stopTarget.Dispose();
        File.Delete(_socket);
    }

    private NodeProxy ProxyOf(NodeId self, string name, CancellationToken stopping) => new(
        name,
        new NodeStreams(node => node == B ? new RemoteNode(B, "node-b", _endpoint) : null, new PeerConnector(Tls(self), TimeProvider.System), TimeProvider.System),
        stopping);

    private ClusterTls Tls(NodeId node)
    {
        var ring = new KeyRing(new ClusterSecret([.. Enumerable.Repeat((byte)1, ClusterSecret.Size)]));
        var tls = new ClusterTls(ring, node.Value, TimeProvider.System);
        _owned.Add(tls);
        _owned.Add(ring);
        return tls;
    }
}

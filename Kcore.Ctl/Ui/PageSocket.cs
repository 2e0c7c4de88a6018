using System.Net;
using System.Net.WebSockets;
using Kcore.Client;
using Kcore.Web;

namespace Kcore.Ctl.Ui;

/// <summary>
/// Connects a WebSocket of the page with the serial console or the screen of a VM, or with the events of the daemon. Browsers open at most six ordinary connections to a host, for all
/// tabs together, so a connection that stays open must be a WebSocket.
/// </summary>
internal static class PageSocket
{
    private static readonly TimeSpan UpgradeLimit = TimeSpan.FromSeconds(10);

    /// <param name="path">Path and query below the address of the page.</param>
    public static async Task RunAsync(HttpListenerContext context, string path, ApiEndpoint daemon, CancellationToken stopping)
    {
        using WebSocket page = (await context.AcceptWebSocketAsync(subProtocol: null)).WebSocket;
        using CancellationTokenSource ended = CancellationTokenSource.CreateLinkedTokenSource(stopping);
        var client = new ApiConnection(daemon, ended.Token);
        void Show(byte[] line) =>
            page.SendAsync(new ArraySegment<byte>(line), WebSocketMessageType.Text, endOfMessage: true, ended.Token).GetAwaiter().GetResult();
        string reason = "the connection was closed";
        try
        {
            await (PageStreams.VmLineOf(path) is var (route, protocol)
                ? OnThread(() => client.Upgrade(route, protocol, UpgradeLimit, vm => PageStreams.JoinAsync(page, vm, ended.Token).Wait(ended.Token)))
                : Task.WhenAny(
                    OnThread(() => client.Lines(HttpMethod.Get, "/" + path, content: null, Timeout.InfiniteTimeSpan, Show)),
                    PageStreams.ReceiveAsync(page, Stream.Null, ended.Token)).Unwrap());
        }
        catch (ProblemException e)
        {
            reason = e.Problem.Message;
        }
        catch (Exception e) when (e is OperationCanceledException or WebSocketException)
        {
            reason = "kctl ui has ended";
        }

        await ended.CancelAsync();
        await PageStreams.CloseAsync(page, reason, CancellationToken.None);
    }

    /// <summary>ApiConnection blocks, so it needs a thread of its own.</summary>
    private static Task OnThread(Action work) => Task.Factory.StartNew(work, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);
}

using System.Net.WebSockets;
using System.Text;
using Kcore.Contracts;

namespace Kcore.Web;

/// <summary>The WebSockets of the web page, for both of its servers: <c>kctl ui</c> and the web process.</summary>
public static class PageStreams
{
    /// <summary>The longest reason that a WebSocket can close with (RFC 6455, section 5.5).</summary>
    private const int ReasonBytesMax = 123;

    /// <summary>Returns the route and the protocol for the console or the screen of a VM. Null for other paths.</summary>
    /// <param name="path">The escaped path below the address of the page.</param>
    public static (string Route, string Protocol)? VmLineOf(string path) => path.Split('/', 2) switch
    {
        ["console", var vm] => (RouteOf(vm) + Routes.Console, Routes.ConsoleProtocol),
        ["screen", var vm] => (RouteOf(vm) + Routes.Screen, Routes.ScreenProtocol),
        _ => null,
    };

    /// <summary>Copies in both directions until one of them ends or fails. The caller cancels the other one.</summary>
    public static Task JoinAsync(WebSocket page, Stream vm, CancellationToken token) =>
        Task.WhenAny(SendAsync(page, vm, token), ReceiveAsync(page, vm, token));

    /// <summary>Copies what the page sends, until it closes the connection.</summary>
    public static async Task ReceiveAsync(WebSocket page, Stream to, CancellationToken token)
    {
        byte[] piece = new byte[4 * 1024];
        while (await page.ReceiveAsync(piece.AsMemory(), token) is { MessageType: not WebSocketMessageType.Close } received)
        {
            await to.WriteAsync(piece.AsMemory(0, received.Count), token);
        }
    }

    /// <summary>Closes a connection that is still open. The page shows the reason, which is shortened if necessary.</summary>
    public static Task CloseAsync(WebSocket page, string reason, CancellationToken token)
    {
        while (Encoding.UTF8.GetByteCount(reason) > ReasonBytesMax)
        {
            reason = reason[..^1];
        }

        return page.State is WebSocketState.Open or WebSocketState.CloseReceived
            ? page.CloseAsync(WebSocketCloseStatus.NormalClosure, reason, token)
            : Task.CompletedTask;
    }

    private static string RouteOf(string vm) => $"{Routes.Vms}/{Uri.EscapeDataString(Uri.UnescapeDataString(vm))}";

    private static async Task SendAsync(WebSocket page, Stream from, CancellationToken token)
    {
        byte[] piece = new byte[16 * 1024];
        while (await from.ReadAsync(piece, token) is > 0 and var length)
        {
            await page.SendAsync(piece.AsMemory(0, length), WebSocketMessageType.Binary, endOfMessage: true, token);
        }
    }
}

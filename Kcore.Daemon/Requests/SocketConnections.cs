using System.Globalization;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Http;

namespace Kcore.Daemon.Requests;

/// <summary>
/// Limits the connections to the API socket, so that no program of this host can keep others from it. If there are too many, the one that has been idle for longest
/// is closed. If all of them have a request in progress, further requests get an error that names the program with the most connections.
/// </summary>
internal sealed class SocketConnections(int max)
{
    private readonly Lock _lock = new();
    private readonly HashSet<Place> _open = [];

    /// <summary>Serves a connection, as Kestrel's middleware for connections.</summary>
    public async Task ServeAsync(ConnectionContext connection, ConnectionDelegate next)
    {
        var place = new Place(connection, ApiCaller.OfConnection(connection.Features)?.ProcessId);
        connection.Features.Set(place);
        Place? idle = null;
        lock (_lock)
        {
            if (_open.Count >= max)
            {
                idle = _open.Where(p => !p.IsBusy).MinBy(p => p.LastUse);
                place.Refusal = idle is null ? Refusal() : null;
                _ = idle is not null && _open.Remove(idle);
            }

            _open.Add(place);
        }

        idle?.Connection.Abort(new ConnectionAbortedException("another connection needs the place of this idle one"));
        try
        {
            await next(connection);
        }
        finally
        {
            lock (_lock)
            {
                _open.Remove(place);
            }
        }
    }

    /// <summary>Answers a request, as middleware for requests. Those of other nodes do not come from the socket and are not counted.</summary>
    /// <exception cref="RefusedException">Unavailable: all connections have a request in progress.</exception>
    public static async Task AnswerAsync(HttpContext context, RequestDelegate next)
    {
        if (context.Features.Get<Place>() is not { } place)
        {
            await next(context);
            return;
        }

        if (place.Refusal is { } refusal)
        {
            throw refusal;
        }

        place.IsBusy = true;
        try
        {
            await next(context);
        }
        finally
        {
            place.LastUse = Environment.TickCount64;
            place.IsBusy = false;
        }
    }

    private RefusedException Refusal()
    {
        IGrouping<int?, Place> most = _open.GroupBy(p => p.ProcessId).MaxBy(g => g.Count())!;
        string process = string.Create(CultureInfo.InvariantCulture, $"{most.Key}");
        return Errors.Unavailable(
            string.Create(CultureInfo.InvariantCulture, $"kcored is already answering {_open.Count} requests; {most.Count()} of these connections belong to process {process}"),
            Remedy.Run($"systemctl status {process}"));
    }

    private sealed class Place(ConnectionContext connection, int? processId)
    {
        private volatile bool _isBusy;

        public ConnectionContext Connection => connection;

        public int? ProcessId => processId;

        public RefusedException? Refusal { get; set; }

        public bool IsBusy { get => _isBusy; set => _isBusy = value; }

        /// <summary>In milliseconds since the host started.</summary>
        public long LastUse { get; set; } = Environment.TickCount64;
    }
}

using System.Collections.Concurrent;
using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Microsoft.AspNetCore.Http;

namespace Kcore.Daemon.Requests;

/// <summary>The open connections on which clients read or write disks. A restart of this daemon would end them, also those that it only forwards.</summary>
internal sealed class DiskTransfers(LocalNode self, TimeProvider time)
{
    private readonly ConcurrentDictionary<HttpContext, DiskTransfer> _open = new();

    /// <summary>Returns the transfers, the oldest one first. Several connections for one VM count once.</summary>
    public ImmutableArray<DiskTransfer> List() => [.. _open.Values.OrderBy(t => t.StartedAt).DistinctBy(t => (t.Vm, t.Direction))];

    /// <summary>The step of a route that serves a disk.</summary>
    public Task ReadAsync(HttpContext context, RequestDelegate serve) => TrackAsync(context, serve, "read");

    /// <summary>The step of a route that receives a disk.</summary>
    public Task WriteAsync(HttpContext context, RequestDelegate serve) => TrackAsync(context, serve, "write");

    private async Task TrackAsync(HttpContext context, RequestDelegate serve, string direction)
    {
        _open[context] = new DiskTransfer(ApiMessage.Value(context, "name").Split('@')[0], direction, self.Name, time.GetUtcNow());
        try
        {
            await serve(context);
        }
        finally
        {
            _open.TryRemove(context, out _);
        }
    }
}

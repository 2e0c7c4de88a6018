using System.Text.Json;
using System.Threading.Channels;
using Kcore.Contracts;
using Kcore.Daemon.Api.Tasks;
using Kcore.Daemon.Catalog;
using Microsoft.AspNetCore.Http;

namespace Kcore.Daemon.Api;

/// <summary>Streams the answer to a long request as one JSON object per line. The last line has the result or the problem.</summary>
internal sealed class ProgressLines
{
    private readonly HttpContext _context;

    private ProgressLines(HttpContext context) => _context = context;

    /// <summary>Runs the work. A refusal before the first line is sent as an HTTP error; a later one becomes the last line.</summary>
    public static async Task ServeAsync(HttpContext context, Func<ProgressLines, Task> work)
    {
        var lines = new ProgressLines(context);
        try
        {
            await work(lines);
        }
        catch (RefusedException e) when (context.Response.HasStarted)
        {
            await lines.WriteAsync(new VmProgress { Problem = e.Problem });
        }
    }

    /// <summary>Writes the lines of a task until it ends. It goes on if the client disconnects.</summary>
    public static Task FollowAsync(HttpContext context, DaemonTask task) =>
        ServeAsync(context, lines => task.FollowAsync(lines.WriteAsync, context.RequestAborted));

    /// <summary>Performs work and writes its progress. Keeps only the latest report, so that a slow client does not delay the work.</summary>
    public async Task<T> FollowAsync<T>(Func<Action<TransferProgress>, Task<T>> work)
    {
        Channel<TransferProgress> progress = Channel.CreateBounded<TransferProgress>(new BoundedChannelOptions(1) { SingleReader = true, FullMode = BoundedChannelFullMode.DropOldest });
        Task<T> working = WorkAsync();
        try
        {
            await foreach (TransferProgress latest in progress.Reader.ReadAllAsync(_context.RequestAborted))
            {
                await WriteAsync(new VmProgress { Progress = latest });
            }
        }
        finally
        {
            await ((Task)working).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        return await working;

        async Task<T> WorkAsync()
        {
            try
            {
                return await work(p => progress.Writer.TryWrite(p));
            }
            finally
            {
                progress.Writer.Complete();
            }
        }
    }

    public async Task WriteAsync(VmProgress line)
    {
        if (!_context.Response.HasStarted)
        {
            _context.Response.ContentType = "application/x-ndjson";
        }

        await JsonSerializer.SerializeAsync(_context.Response.Body, line, ApiJson.Default.VmProgress, _context.RequestAborted);
        await _context.Response.Body.WriteAsync("\n"u8.ToArray(), _context.RequestAborted);
        await _context.Response.Body.FlushAsync(_context.RequestAborted);
    }
}

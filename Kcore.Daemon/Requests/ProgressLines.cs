using System.Text.Json;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Tasks;
using Microsoft.AspNetCore.Http;

namespace Kcore.Daemon.Requests;

/// <summary>Streams the answer to a long request as one JSON object per line. The last line has the result or the problem.</summary>
internal sealed class ProgressLines
{
    public const string MediaType = "application/x-ndjson";

    private static readonly TimeSpan ReportInterval = TimeSpan.FromMilliseconds(500);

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
            // For the journal, because the status is 200.
            context.Features.Set(e.Problem);
            await lines.WriteAsync(new VmProgress { Problem = e.Problem });
        }
    }

    /// <summary>Writes the lines of a task until it ends. It goes on if the client disconnects.</summary>
    public static Task FollowAsync(HttpContext context, DaemonTask task) =>
        ServeAsync(context, lines => task.FollowAsync(lines.WriteAsync, context.RequestAborted));

    /// <summary>Writes the latest progress of work twice a second. The work must end if the client disconnects.</summary>
    public async Task<T> ReportWhileAsync<T>(Func<Action<TransferProgress>, Task<T>> work, TimeProvider time)
    {
        TransferProgress? latest = null;
        Task<T> working = work(progress => Volatile.Write(ref latest, progress));
        try
        {
            while (await Task.WhenAny(working, Task.Delay(ReportInterval, time)) != working)
            {
                TransferProgress? progress = Interlocked.Exchange(ref latest, null);
                await (progress is null ? Task.CompletedTask : WriteAsync(new VmProgress { Progress = progress }));
            }
        }
        finally
        {
            await ((Task)working).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        return await working;
    }

    public async Task WriteAsync(VmProgress line)
    {
        if (!_context.Response.HasStarted)
        {
            _context.Response.ContentType = MediaType;
        }

        await JsonSerializer.SerializeAsync(_context.Response.Body, line, ApiJson.Default.VmProgress, _context.RequestAborted);
        await _context.Response.Body.WriteAsync("\n"u8.ToArray(), _context.RequestAborted);
        await _context.Response.Body.FlushAsync(_context.RequestAborted);
    }
}

using System.Text.Json;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Tasks;
using Microsoft.AspNetCore.Http;

namespace Kcore.Daemon.Api.Requests;

/// <summary>Streams the answer to a long request as one JSON object per line. The last line has the result or the problem.</summary>
internal sealed class ProgressLines
{
    public const string MediaType = "application/x-ndjson";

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

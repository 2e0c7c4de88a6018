using System.Collections.Concurrent;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization;
using Kcore.Contracts;
using Kcore.TestKit;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.Extensions.Logging;

namespace Kcore.SystemTests.Ui;

/// <summary>Answers the requests of the web UI like a daemon, and records the changes that it asks for. <see cref="MadeUpData"/> has the answers.</summary>
internal sealed class MadeUpCluster : IAsyncDisposable
{
    /// <summary>A name that would run a script if the page used it as HTML.</summary>
    public const string Hostile = "<img src=x onerror=document.title='run'>";

    private static readonly JsonSerializerOptions _json = new(JsonSerializerDefaults.Web) { DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull };

    private readonly ConcurrentDictionary<string, string> _answers = new(StringComparer.Ordinal);
    private readonly WebApplication _app;

    private MadeUpCluster()
    {
        WebApplicationBuilder builder = WebApplication.CreateSlimBuilder();
        builder.Logging.ClearProviders();
        builder.WebHost.ConfigureKestrel((KestrelServerOptions kestrel) => kestrel.ListenUnixSocket(Socket));
        _app = builder.Build();
        _app.Run(context => HttpMethods.IsGet(context.Request.Method) ? ReadAsync(context) : ChangeAsync(context));
    }

    public string Directory { get; } = System.IO.Directory.CreateTempSubdirectory("kcore-ui").FullName;

    public string Socket => Path.Combine(Directory, "kcored.sock");

    /// <summary>The requests that change something, such as <c>DELETE /v1/nodes/a</c>, with their bodies.</summary>
    public ConcurrentQueue<string> Changes { get; } = [];

    /// <summary>The header <c>User-Agent</c> of the last change.</summary>
    public string? Agent { get; private set; }

    /// <summary>Changes are answered when this is complete.</summary>
    public Task Delay { get; set; } = Task.CompletedTask;

    /// <summary>If given, all changes are refused with this problem.</summary>
    public Problem? Refusal { get; set; }

    /// <summary>The answer to all other changes.</summary>
    public object Reply { get; set; } = new { Warnings = Array.Empty<string>() };

    /// <summary>What the serial console shows first. It then shows what is typed, as a guest does.</summary>
    public byte[] ConsoleOutput { get; set; } = "login: "u8.ToArray();

    public static async Task<MadeUpCluster> StartAsync(Action<MadeUpCluster> data)
    {
        MadeUpCluster cluster = new();
        cluster.LogInAs("admin");
        data(cluster);
        await cluster._app.StartAsync();
        return cluster;
    }

    /// <summary>Sets the answer to a GET request. A text is sent as it is, and a <see cref="Problem"/> as a refusal.</summary>
    /// <param name="path">May have a query, or end with <c>/*</c>. The most specific one counts.</param>
    public void Answer(string path, object value) => _answers[path] = value as string ?? JsonSerializer.Serialize(value, _json);

    /// <summary>Changes the JSON of an answer.</summary>
    public void Edit(string path, Action<JsonNode> edit)
    {
        JsonNode answer = JsonNode.Parse(_answers[path])!;
        edit(answer);
        _answers[path] = answer.ToJsonString();
    }

    /// <summary>Replaces a text in all answers and their paths.</summary>
    public void Replace(string text, string other)
    {
        foreach ((string path, string answer) in _answers.ToArray())
        {
            _answers[path.Replace(text, other, StringComparison.Ordinal)] = answer.Replace(text, other, StringComparison.Ordinal);
        }
    }

    /// <summary>Refuses all GET requests except these.</summary>
    public void RefuseAllBut(Problem problem, params string[] paths)
    {
        foreach (string path in _answers.Keys.Except(paths))
        {
            Answer(path, problem);
        }
    }

    /// <summary>Gives the user the operations that the OpenAPI description allows to a role.</summary>
    public void LogInAs(string role)
    {
        string[] roles = ["viewer", "operator", "admin"];
        IEnumerable<string> operations = JsonNode.Parse(Repository.Read("Kcore.Web/openapi.json"))!["paths"]!.AsObject()
            .SelectMany(path => path.Value!.AsObject()).Select(method => method.Value!)
            .Where(route => Array.IndexOf(roles, (string?)route["security"]?.AsArray().FirstOrDefault()?["token"]?[0]) <= Array.IndexOf(roles, role))
            .Select(route => (string)route["operationId"]!);
        Answer(Routes.WhoAmI, new { Name = "maria", Role = role, Operations = operations });
    }

    /// <summary>Waits until the page has asked for a change. The order of the members in the body does not matter.</summary>
    public Task ChangedAsync(string request, string body = "") => Until.SeenAsync(Browser.Timeout, $"{request} {body}", () =>
    {
        bool IsWanted(string change) => change.StartsWith(request + " ", StringComparison.Ordinal)
            && JsonNode.DeepEquals(Parse(change[(request.Length + 1)..]), Parse(body));
        return Task.FromResult(Changes.Any(IsWanted) ? null : string.Join('\n', Changes));
    });

    public async ValueTask DisposeAsync()
    {
        await _app.DisposeAsync();
        System.IO.Directory.Delete(Directory, recursive: true);
    }

    private static JsonNode? Parse(string json) => json.Length == 0 ? null : JsonNode.Parse(json);

    private static Task SendAsync(HttpContext context, string answer)
    {
        context.Response.StatusCode = answer.StartsWith("{\"code\":", StringComparison.Ordinal) ? StatusCodes.Status409Conflict : StatusCodes.Status200OK;
        return context.Response.WriteAsync(answer, context.RequestAborted);
    }

    private async Task ReadAsync(HttpContext context)
    {
        string path = context.Request.Path.Value!;
        if (path == Routes.Events)
        {
            await context.Response.Body.FlushAsync(context.RequestAborted);
            await Task.Delay(Timeout.Infinite, context.RequestAborted);
        }
        else if (path.EndsWith(Routes.Console, StringComparison.Ordinal))
        {
            context.Response.Headers.Upgrade = Routes.ConsoleProtocol;
            await using Stream console = await context.Features.GetRequiredFeature<IHttpUpgradeFeature>().UpgradeAsync();
            await console.WriteAsync(ConsoleOutput, context.RequestAborted);
            await console.CopyToAsync(console, context.RequestAborted);
        }
        else
        {
            string[] keys = [path + context.Request.QueryString, path, path[..path.LastIndexOf('/')] + "/*"];
            await SendAsync(context, keys.Select(key => _answers.GetValueOrDefault(key)).FirstOrDefault(answer => answer is not null)
                ?? JsonSerializer.Serialize(new Problem(ErrorCode.NotFound, $"the made-up cluster lacks {path}", [], null), _json));
        }
    }

    private async Task ChangeAsync(HttpContext context)
    {
        using StreamReader body = new(context.Request.Body);
        string change = $"{context.Request.Method} {context.Request.Path}{context.Request.QueryString} {await body.ReadToEndAsync(context.RequestAborted)}";
        string answer = JsonSerializer.Serialize(Refusal ?? Reply, _json);
        Agent = context.Request.Headers.UserAgent;
        if (!context.Request.Query.ContainsKey("dryRun"))
        {
            Changes.Enqueue(change);
        }

        await Delay;
        await SendAsync(context, answer);
    }
}

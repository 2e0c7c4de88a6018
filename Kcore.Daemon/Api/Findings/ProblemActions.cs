using System.Text.Json;
using System.Text.Json.Nodes;
using Kcore.Contracts;
using Kcore.Daemon.Api.Requests;
using Microsoft.AspNetCore.Http;

namespace Kcore.Daemon.Api.Findings;

/// <summary>
/// Adds <see cref="Problem.Action"/> to the problems in an answer. Only the node that the client has asked does so, because older nodes refuse
/// unknown members. It works on JSON, so it also covers the forwarded answers of nodes of any version.
/// </summary>
internal static class ProblemActions
{
    public static async Task ServeAsync(HttpContext context, RequestDelegate serve)
    {
        if (ApiRoute.Of(context)?.Answer is not { } answer || answer == typeof(Stream) || !DrawsButtons(context))
        {
            await serve(context);
            return;
        }

        HttpResponse response = context.Response;
        Stream client = response.Body;
        bool containsProblems = answer == typeof(VmProgress) || answer == typeof(TaskReport) || answer == typeof(TaskInfo);
        bool IsRefusal() => response.ContentType?.StartsWith(Problem.MediaType, StringComparison.Ordinal) == true;
        try
        {
            await AnswerLines.ServeAsync(
                context,
                serve,
                client,
                (line, token) => AnswerLines.SendAsync(client, WithActions(line, IsRefusal()), token),
                isBypassed: () => !containsProblems && !IsRefusal());
        }
        catch (JsonException)
        {
            // A forwarded answer has ended within a line.
            context.Abort();
        }
    }

    /// <param name="line">A problem, a line of progress, a task or a list of tasks.</param>
    internal static JsonNode WithActions(JsonNode line, bool isProblem)
    {
        IEnumerable<JsonNode?> problems = isProblem ? [line] : (line["tasks"] as JsonArray ?? []).Append(line).Select(owner => owner?["problem"]);
        foreach (JsonObject problem in problems.OfType<JsonObject>())
        {
            if (FindingActions.Of((string?)problem["next"]) is { Operation: not null } action)
            {
                problem["action"] = JsonSerializer.SerializeToNode(action, ApiJson.Default.FindingAction);
            }
        }

        return line;
    }

    private static bool DrawsButtons(HttpContext context) => ApiCaller.Of(context)?.ForwardedBy is null && context.Request.Headers.UserAgent != "kctl";
}

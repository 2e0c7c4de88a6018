using System.Text.Json;
using System.Text.Json.Nodes;
using Kcore.Client;
using Kcore.Contracts;
using Microsoft.AspNetCore.Http;

namespace Kcore.Daemon.Api.Requests;

/// <summary>
/// Translates the problems in an answer between this version and those up to 0.2.0. These nodes refuse unknown members, and the problems
/// that they send lack them.
/// </summary>
internal static class ProblemVersions
{
    /// <summary>The header with which a node says that it ignores unknown members of the answer.</summary>
    public const string Lenient = "Kcore-Lenient";

    public static async Task ServeAsync(HttpContext context, RequestDelegate serve)
    {
        if (ApiRoute.Of(context)?.Answer is not { } answer || answer == typeof(Stream) || context.Request.Headers.UserAgent == "kctl")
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
                (line, token) => AnswerLines.SendAsync(client, Translated(line, IsRefusal(), context), token),
                isBypassed: () => !containsProblems && !IsRefusal());
        }
        catch (JsonException)
        {
            // A forwarded answer has ended within a line.
            context.Abort();
        }
    }

    /// <param name="line">A problem, a line of progress, a task or a list of tasks.</param>
    public static JsonNode Translated(JsonNode line, bool isProblem, HttpContext context)
    {
        bool isStrict = ApiCaller.Of(context)?.ForwardedBy is not null && !context.Request.Headers.ContainsKey(Lenient);
        IEnumerable<JsonNode?> problems = isProblem ? [line] : (line["tasks"] as JsonArray ?? []).Append(line).Select(o => o?["problem"]);
        foreach (JsonObject problem in problems.OfType<JsonObject>().Where(problem => isStrict || problem["retry"] is null))
        {
            JsonNode? current =
                isStrict ? null : JsonSerializer.SerializeToNode(problem.Deserialize(Replies.Json.Problem)!, Replies.Json.Problem);
            foreach (string member in (string[])["action", "reason", "object", "retry"])
            {
                problem.Remove(member);
                if (current?[member] is { } value)
                {
                    problem[member] = value.DeepClone();
                }
            }
        }

        return line;
    }
}

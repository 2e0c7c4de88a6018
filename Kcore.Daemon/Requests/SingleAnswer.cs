using System.Text.Json.Nodes;
using Kcore.Contracts;
using Microsoft.AspNetCore.Http;

namespace Kcore.Daemon.Requests;

/// <summary>
/// Turns <see cref="ProgressLines"/> into one object with the true status, for a client that asks for JSON. Tools such as <c>curl --fail</c> look only at the
/// status. It works on the lines, so it also covers the answers of other nodes.
/// </summary>
internal static class SingleAnswer
{
    private const string Json = "application/json";

    public static Task ServeAsync(HttpContext context, RequestDelegate serve) =>
        ApiRoute.Of(context)?.Answer == typeof(VmProgress) && IsWanted(context.Request.Headers) ? CollectAsync(context, serve) : serve(context);

    private static bool IsWanted(IHeaderDictionary headers) => headers.Accept.ToString() is var accepted
        && accepted.Contains(Json, StringComparison.OrdinalIgnoreCase)
        && !accepted.Contains(ProgressLines.MediaType, StringComparison.OrdinalIgnoreCase);

    private static async Task CollectAsync(HttpContext context, RequestDelegate serve)
    {
        HttpResponse response = context.Response;
        JsonNode result = new JsonObject();
        List<string> warnings = [];
        await AnswerLines.ServeAsync(context, serve, Stream.Null, (line, _) =>
        {
            if ((string?)line["warning"] is { } warning)
            {
                warnings.Add(warning);
            }
            else if (line["progress"] is null && line["state"] is null)
            {
                result = line;
            }

            return default;
        });

        if (result["problem"] is { } problem)
        {
            response.StatusCode = Problem.StatusOf(Enum.TryParse((string?)problem["code"], out ErrorCode code) ? code : ErrorCode.Internal);
            result = problem;
        }
        else if (warnings.Count > 0 && response.StatusCode == StatusCodes.Status200OK)
        {
            result["warning"] = string.Join('\n', warnings);
        }

        response.ContentType = response.StatusCode == StatusCodes.Status200OK ? Json : Problem.MediaType;
        await AnswerLines.SendAsync(response.Body, result, context.RequestAborted);
    }
}

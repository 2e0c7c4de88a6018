using System.Text.Json;
using System.Text.Json.Nodes;
using Kcore.Contracts;
using Kcore.Daemon.Api.Requests;
using Microsoft.AspNetCore.Http;

namespace Kcore.Daemon.Tests.Api.Requests;

public sealed class ProblemVersionsTests
{
    private const string Released = """
        {"code":"FailedPrecondition","message":"VM 'db' is Starting","details":["the command can be repeated afterwards"],
         "next":"kctl get vm db"}
        """;

    private static readonly string Current =
        JsonSerializer.Serialize(Problem.Busy("db", "VM 'db' is Starting", Remedy.ShowState("db")), ApiJson.Default.Problem);

    [Theory]
    [InlineData("?")]
    [InlineData("""{"problem":?}""")]
    [InlineData("""{"tasks":[{"id":"1"},{"problem":?}]}""")]
    public void A_released_node_gets_the_released_members_and_everybody_else_gets_all(string answer)
    {
        Check(Current, "node-b", "Accept", Released);
        Check(Current, "node-b", ProblemVersions.Lenient, Current);
        Check(Released, null, "Accept", Current);

        JsonNode With(string problem) => JsonNode.Parse(answer.Replace("?", problem, StringComparison.Ordinal))!;
        void Check(string problem, string? forwardedBy, string header, string expected)
        {
            var context = new DefaultHttpContext { Request = { Headers = { [header] = "true" } } };
            context.Features.Set(new ApiCaller(0, 0) { ForwardedBy = forwardedBy });
            Assert.Equal($"{With(expected)}", $"{ProblemVersions.Translated(With(problem), answer == "?", context)}");
        }
    }

    [Theory]
    [InlineData("Unavailable", "node b cannot be reached; nothing was changed", "undelivered  safe")]
    [InlineData("Unavailable", "node b no longer has VM 'db'", "undelivered vm/db safe")]
    [InlineData("Unavailable", "node b went away before it had answered: whether the change was made is not known", "  unknown")]
    [InlineData("NotFound", "there is no such resource", "no-such-route  no")]
    [InlineData("NotFound", "network 'lan' does not exist", " network/lan no")]
    [InlineData("PermissionDenied", "operator 'ci' may not use VM 'db-0'", " vm/db-0 no")]
    public void Only_the_text_of_a_released_node_is_read(string code, string message, string cause)
    {
        Assert.Equal(cause, CauseOf(null));
        Assert.Equal("  no", CauseOf(Retries.No));

        string CauseOf(string? retry)
        {
            var sent = new JsonObject { ["code"] = code, ["message"] = message, ["retry"] = retry };
            Problem read = sent.Deserialize(ApiJson.Default.Problem)!;
            return $"{read.Reason} {read.Object} {read.Retry}";
        }
    }
}

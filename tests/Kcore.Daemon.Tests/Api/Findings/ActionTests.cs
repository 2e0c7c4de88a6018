using System.Text;
using System.Text.Json.Nodes;
using Kcore.Contracts;
using Kcore.Daemon.Api.Access;
using Kcore.Daemon.Api.Findings;
using Kcore.Daemon.Api.Requests;
using Kcore.Daemon.Tests.Vms.Commands;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Microsoft.AspNetCore.Http;

namespace Kcore.Daemon.Tests.Api.Findings;

/// <summary>The buttons of findings and refusals.</summary>
public sealed class ActionTests
{
    [Fact]
    public void Each_button_calls_a_route_that_takes_its_arguments_and_its_body() => Assert.All(FindingActions.Known, known =>
    {
        FindingAction action = FindingActions.Of(string.Concat(known.Command.Where(c => c is not ('{' or '}' or '<' or '>'))))!;
        ApiRoute route = DeclaredRoutes.All.Single(r => r.Id == known.Operation);
        string[] inPath = [.. route.Path.Split('/').Where(part => part.StartsWith('{')).Select(part => part[1..^1])];
        string[] released = route.Id == "restoreBackup" ? ["vm"] : [];

        Assert.Equal(known.Operation, action.Operation);
        Assert.DoesNotContain('<', action.Label + action.Body);
        Assert.Empty(action.Arguments!.Keys.Except([.. inPath, .. route.Query.Select(p => p.Name), .. released], StringComparer.Ordinal));
        Assert.Empty(inPath.Except(action.Arguments.Keys, StringComparer.Ordinal));
        Assert.Equal(route.Request, action.Body is null ? null : AccessRules.Parse(route.Request!, Encoding.UTF8.GetBytes(action.Body))!.GetType());
    });

    [Fact]
    public void The_web_UI_turns_each_operation_that_only_reads_into_a_link() => Assert.All(
        DeclaredRoutes.All.Where(route => route.Method == "GET" && FindingActions.Known.Any(known => known.Operation == route.Id)),
        route => Assert.Contains($"  {route.Id}: ", Repository.Read("Kcore.Web/src/shell/remedies.ts"), StringComparison.Ordinal));

    [Theory]
    [InlineData("kctl delete vm web")]
    [InlineData("kctl restart vm web --force")]
    [InlineData("kctl set vm web --protect=false")]
    [InlineData("kctl stop vm --help")]
    [InlineData("kctl move vm web --to a\"b")]
    [InlineData("ssh root@192.0.2.2 'kctl node retry-bridge'")]
    public void Some_commands_get_no_button(string command) => Assert.Equal(new FindingAction(command), FindingActions.Of(command));

    [Theory]
    [InlineData("""{"problem":{"next":"kctl get vms"}}""")]
    [InlineData("""{"tasks":[{"id":"1"},{"problem":{"next":"df"}},{"problem":{"next":"kctl get vms"}}]}""")]
    public void Problems_in_progress_and_in_tasks_get_their_action(string line) => Assert.Equal(
        line.Replace(
            "vms\"", """vms","action":{"command":"kctl get vms","label":"Show the VMs","operation":"listVms","arguments":{}}""", StringComparison.Ordinal),
        ProblemActions.WithActions(JsonNode.Parse(line)!, isProblem: false).ToJsonString());

    [Theory]
    [InlineData(null, "kctl-ui", true)]
    [InlineData(null, "kctl", false)]
    [InlineData("node-b", "", false)]
    public async Task Only_the_node_that_a_client_has_asked_adds_the_action(string? forwardedBy, string agent, bool hasAction)
    {
        using var body = new MemoryStream();
        var context = new DefaultHttpContext { Response = { Body = body } };
        context.SetEndpoint(new Endpoint(null, new EndpointMetadataCollection(DeclaredRoutes.All.Single(route => route.Id == "getVm")), null));
        context.Features.Set(new ApiCaller(0, 0) { ForwardedBy = forwardedBy });
        context.Request.Headers.UserAgent = agent;

        await ProblemActions.ServeAsync(context, served => served.Response.WriteAsJsonAsync(
            new Problem(ErrorCode.NotFound, "no such VM", [], "kctl get vms"), ApiJson.Default.Problem, Problem.MediaType));

        Assert.Equal(hasAction, JsonNode.Parse(body.ToArray())!["action"] is not null);
    }

    [SkippableFact]
    public async Task A_refusal_has_its_button_and_whoami_tells_who_may_press_it()
    {
        await using VmBench bench = await VmBench.StartAsync();
        var root = new TokenClient(bench.Socket);
        TokenClient viewer = await root.CreateAsync("ci", "viewer");
        async Task<string?[]> OperationsAsync(TokenClient client) =>
            [.. (await client.SendAsync("GET /v1/whoami")).Json["operations"]!.AsArray().Select(id => (string?)id)];

        Assert.Equal("listNetworks", (string?)JsonNode.Parse((await viewer.SendAsync("GET /v1/networks/none")).Text)!["action"]!["operation"]);
        Assert.Equal(DeclaredRoutes.All.Length, (await OperationsAsync(root)).Length);
        string?[] allowed = await OperationsAsync(viewer);
        Assert.Contains("listNetworks", allowed);
        Assert.DoesNotContain("startVm", allowed);
    }
}

using System.Text;
using System.Text.Json.Nodes;
using Kcore.Contracts;
using Kcore.Daemon.Api.Access;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Findings;
using Kcore.Daemon.Requests;
using Kcore.Daemon.Tests.Api;
using Kcore.Daemon.Tests.Vms.Commands;
using Kcore.TestKit;
using Kcore.TestKit.Lan;

namespace Kcore.Daemon.Tests.Operations.Health;

/// <summary>The buttons of findings and refusals.</summary>
public sealed class ActionTests
{
    private static IEnumerable<Remedy> Buttons => KnownRemedies.All.Where(remedy => remedy.Operation is not null);

    [Fact]
    public void Each_button_calls_a_route_that_takes_its_arguments_and_its_body() => Assert.All(Buttons, action =>
    {
        ApiRoute route = DeclaredRoutes.All.Single(r => r.Id == action.Operation);
        string[] inPath = [.. route.Path.Split('/').Where(part => part.StartsWith('{')).Select(part => part[1..^1])];
        string[] released = route.Id == "restoreBackup" ? ["vm"] : [];

        Assert.Empty(action.Arguments!.Keys.Except([.. inPath, .. route.Query.Select(p => p.Name), .. released], StringComparer.Ordinal));
        Assert.Empty(inPath.Except(action.Arguments.Keys, StringComparer.Ordinal));
        Assert.Equal(route.Request, action.Body is null ? null : AccessRules.Parse(route.Request!, Encoding.UTF8.GetBytes(action.Body))!.GetType());
    });

    [Fact]
    public void The_web_UI_turns_each_operation_that_only_reads_into_a_link() => Assert.All(
        DeclaredRoutes.All.Where(route => route.Method == "GET" && Buttons.Any(known => known.Operation == route.Id)),
        route => Assert.Contains($"  {route.Id}: ", Repository.Read("Kcore.Web/src/shell/remedies.ts"), StringComparison.Ordinal));

    [Fact]
    public void A_published_remedy_keeps_its_button_if_it_works_on_every_node() => Assert.All(KnownRemedies.All, remedy =>
    {
        var fact = new FindingFact(0, "vms", Severity.Failure, "", "reworded") { Action = FindingFact.ActionOf(remedy) };
        Assert.Equivalent(remedy.RunsAnywhere ? remedy with { Command = "reworded" } : Remedy.Run("reworded"), fact.ReadRemedy());
    });

    [Fact]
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

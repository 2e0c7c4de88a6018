using System.Text.Json;
using System.Text.Json.Nodes;
using Kcore.Daemon.Requests;
using Kcore.Daemon.Tests.Api;
using Kcore.Daemon.Tests.Vms.Commands;
using Kcore.TestKit.Lan;

namespace Kcore.Daemon.Tests.Requests;

public sealed class OpenApiTests
{
    [Fact]
    public async Task Real_answers_match_the_served_description()
    {
        await using VmBench bench = await VmBench.StartAsync();
        TokenClient client = await new TokenClient(bench.Socket).CreateAsync("ci", "admin");
        await bench.CreateAsync("web", "--stopped");
        JsonNode document = (await client.SendAsync("GET /v1/openapi.json")).Json;
        (string Id, string Line)[] requests =
        [
            ("createSnapshot", "POST /v1/vms/web/snapshots {}"), ("attachDisk", "POST /v1/vms/web/disks {'sizeBytes':'1G'}"),
            ("createGroup", "POST /v1/groups {'name':'all','members':['web']}"), ("getGroup", "GET /v1/groups/all"),
            ("getVm", "GET /v1/vms/web"), ("getNetwork", "GET /v1/networks/private"), ("getNode", "GET /v1/nodes/node-a"),
            ("trace", "GET /v1/trace?from=node-a&to=web:22"),
            .. DeclaredRoutes.All
                .Where(r => r.Method == "GET" && !r.Path.Contains('{', StringComparison.Ordinal) && r.Id is not ("getOpenApi" or "trace"))
                .Select(r => (r.Id, $"GET {r.Path}{(r.Query.Any(p => p.Name == "network") ? "?network=private" : "")}")),
            ("deleteVm", "DELETE /v1/vms/web"), ("getVm", "GET /v1/vms/none"),
        ];

        foreach ((string id, string line) in requests)
        {
            ApiRoute route = DeclaredRoutes.All.Single(r => r.Id == id);
            RawAnswer answer = await client.SendAsync(line);

            // Only a service of systemd has a journal.
            string status = line.EndsWith("none", StringComparison.Ordinal) || id == "getJournal" ? "4XX" : "200";
            JsonNode? content = document["paths"]![route.Path]![route.Method.ToLowerInvariant()]!["responses"]![status]!["content"]![answer.MediaType!];
            Assert.True(content is not null, $"{line}: {answer}");
            foreach (string json in answer.MediaType == "text/plain" ? [] : answer.Text.Split('\n', StringSplitOptions.RemoveEmptyEntries))
            {
                Assert.Empty(Differences(document["components"]!["schemas"]!, content["schema"], JsonNode.Parse(json), id));
            }
        }
    }

    /// <summary>Stricter than JSON Schema: a member that is not described is a difference, too.</summary>
    private static IEnumerable<string> Differences(JsonNode all, JsonNode? schema, JsonNode? value, string at)
    {
        schema = (string?)schema?["$ref"] is { } reference ? all[reference.Split('/')[^1]] : schema;
        return ((string?)schema?["type"], value?.GetValueKind()) switch
        {
            ("object", JsonValueKind.Object) => value!.AsObject()
                .SelectMany(m => Differences(all, schema!["properties"]?[m.Key] ?? schema["additionalProperties"], m.Value, $"{at}.{m.Key}"))
                .Concat((schema!["required"]?.AsArray() ?? []).Where(name => value[(string)name!] is null).Select(name => $"{at} lacks {name}")),
            ("array", JsonValueKind.Array) => value!.AsArray().SelectMany(item => Differences(all, schema!["items"], item, at)),
            ("string", JsonValueKind.String) or ("integer" or "number", JsonValueKind.Number) or ("boolean", JsonValueKind.True or JsonValueKind.False) => [],
            var mismatch => [$"{at}: {mismatch}"],
        };
    }
}

using System.Text.RegularExpressions;
using Kcore.Daemon.Api;
using Kcore.Daemon.Api.Access;
using Kcore.Daemon.Tests.Vms.Commands;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.AspNetCore.Routing;
using Microsoft.AspNetCore.Routing.Patterns;

namespace Kcore.Daemon.Tests.Api;

public sealed partial class ApiQueryTests
{
    [SkippableFact]
    public async Task Every_route_obeys_a_query_parameter_or_refuses_it()
    {
        await using VmBench bench = await VmBench.StartAsync();
        var root = new TokenClient(bench.Socket);
        await bench.CreateAsync("web", "--stopped");
        await bench.CreateAsync("db", "--stopped");
        string[] refused =
        [
            .. RouteTable.All.Select(r => $"{r.Method} {string.Concat(r.Path.Split('{', '}'))}?other=1"),
            "DELETE /v1/vms/web?dryRun=true", "DELETE /v1/vms/web?keepDisk", "DELETE /v1/vms/web?keepDisk=1", "DELETE /v1/vms/web?keep-disk=true",
            "DELETE /v1/vms/web?keepDisk=true&keepdisk=true", "POST /v1/vms?plannedDisk=true&dryRun=false", "GET /v1/disks/new?id=1&bytes=1G",
        ];

        foreach (string line in refused)
        {
            RawAnswer answer = await root.SendAsync(line);
            Assert.True(answer.Status == 400 && answer.Text.Contains("query parameter", StringComparison.Ordinal), $"{line}: {answer}");
        }

        Assert.Equal("web", (string?)Assert.Single((await root.SendAsync("GET /v1/disks?local=yes&vm=web")).Json["disks"]!.AsArray())!["vm"]);
        Assert.Equal(200, (await root.SendAsync("DELETE /v1/vms/web?keepDisk=True")).Status);
        Assert.Single(await bench.DisksAsync(null), disk => disk.Vm is null);
    }

    [Fact]
    public async Task An_older_node_gets_flags_in_the_spelling_that_it_knows()
    {
        var context = new DefaultHttpContext();
        IHttpRequestFeature request = context.Features.GetRequiredFeature<IHttpRequestFeature>();
        (request.Method, request.QueryString) = ("DELETE", "?KeepDisk=True&force=off");
        request.RawTarget = "/v1/vms/web%40a" + request.QueryString;
        context.SetEndpoint(new RouteEndpoint(_ => Task.CompletedTask, RoutePatternFactory.Parse("/v1/vms/{name}"), 0, null, null));

        await ApiQuery.CheckAsync(context, _ => Task.CompletedTask);

        Assert.Equal(("/v1/vms/web%40a?keepDisk=true&force=false", "?keepDisk=true&force=false"), (request.RawTarget, context.Request.QueryString.Value));
    }

    [Fact]
    public void The_handlers_read_the_flags_of_the_table_and_only_as_flags()
    {
        string[] flags =
            [.. RouteTable.All.SelectMany(r => r.Query).Where(p => p.IsFlag).Select(p => p.Name)
                .Distinct(StringComparer.Ordinal).Order(StringComparer.Ordinal)];
        ILookup<string, string> read = Repository.Sources("Kcore.Daemon").SelectMany(path => Reading().Matches(Repository.Read(path)))
            .ToLookup(m => m.Groups["way"].Value, m => m.Groups["name"].Value, StringComparer.OrdinalIgnoreCase);

        Assert.Equal(flags, read[".Flag("].Distinct(StringComparer.Ordinal).Order(StringComparer.Ordinal));
        Assert.Empty(read["Query["].Intersect(flags, StringComparer.Ordinal));
    }

    [GeneratedRegex("""(?<way>\.Flag\(|[Qq]uery\[)"(?<name>\w+)""", RegexOptions.ExplicitCapture, matchTimeoutMilliseconds: 5000)]
    private static partial Regex Reading();
}

using System.Text.RegularExpressions;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Requests;
using Kcore.Daemon.Tests.Api;
using Kcore.Daemon.Tests.Vms.Commands;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;

namespace Kcore.Daemon.Tests.Requests;

public sealed partial class ApiQueryTests
{
    [Fact]
    public async Task Every_route_obeys_a_query_parameter_or_refuses_it()
    {
        await using VmBench bench = await VmBench.StartAsync();
        var root = new TokenClient(bench.Socket);
        await bench.CreateAsync("web", "--stopped");
        await bench.CreateAsync("db", "--stopped");
        string[] refused =
        [
            .. DeclaredRoutes.All.Select(r => $"{r.Method} {string.Concat(r.Path.Split('{', '}'))}?other=1"),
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

    /// <summary>A shell writes a flag without a value, or as a number. Ansible and Python write it with a capital letter.</summary>
    [Theory]
    [InlineData("=True", true)]
    [InlineData("=TRUE", true)]
    [InlineData("=yes", true)]
    [InlineData("=on", true)]
    [InlineData("=False", false)]
    [InlineData("=no", false)]
    [InlineData("=1", null)]
    [InlineData("=0", null)]
    [InlineData("=None", null)]
    [InlineData("=", null)]
    [InlineData("", null)]
    public async Task Every_flag_of_every_route_is_obeyed_or_refused(string spelling, bool? meaning)
    {
        foreach ((ApiRoute route, string flag) in DeclaredRoutes.All.SelectMany(r => r.Query.Where(p => p.IsFlag), (r, p) => (r, p.Name)))
        {
            string needed = string.Concat(route.Needs.Where(n => n.Parameter == flag).Select(n => $"&{n.Other}=true"));
            var context = new DefaultHttpContext { Request = { QueryString = new QueryString($"?{flag}{spelling}{needed}") } };
            context.SetEndpoint(new Endpoint(null, new EndpointMetadataCollection(route), null));
            bool? seen = null;

            Exception? refusal = await Record.ExceptionAsync(() => ApiQuery.CheckAsync(context, HandleAsync));

            Assert.Equal((route.Id, flag, meaning, meaning is null), (route.Id, flag, seen, refusal is RefusedException));

            Task HandleAsync(HttpContext served)
            {
                seen = served.Flag(flag);
                return Task.CompletedTask;
            }
        }
    }

    [Fact]
    public async Task Flags_are_passed_on_in_one_spelling()
    {
        var context = new DefaultHttpContext();
        IHttpRequestFeature request = context.Features.GetRequiredFeature<IHttpRequestFeature>();
        (request.Method, request.QueryString) = ("DELETE", "?KeepDisk=True&force=off");
        request.RawTarget = "/v1/vms/web%40a" + request.QueryString;
        context.SetEndpoint(new Endpoint(null, new EndpointMetadataCollection(DeclaredRoutes.All.Single(r => r.Id == "deleteVm")), null));

        await ApiQuery.CheckAsync(context, _ => Task.CompletedTask);

        Assert.Equal(("/v1/vms/web%40a?keepDisk=true&force=false", "?keepDisk=true&force=false"), (request.RawTarget, context.Request.QueryString.Value));
    }

    [Fact]
    public void The_handlers_read_the_flags_of_the_table_and_only_as_flags()
    {
        string[] flags =
            [.. DeclaredRoutes.All.SelectMany(r => r.Query).Where(p => p.IsFlag).Select(p => p.Name)
                .Distinct(StringComparer.Ordinal).Order(StringComparer.Ordinal)];
        ILookup<string, string> read = Repository.Sources("Kcore.Daemon").SelectMany(path => Reading().Matches(Repository.Read(path)))
            .ToLookup(m => m.Groups["way"].Value, m => m.Groups["name"].Value, StringComparer.OrdinalIgnoreCase);

        Assert.Equal(flags, read[".Flag("].Distinct(StringComparer.Ordinal).Order(StringComparer.Ordinal));
        Assert.Empty(read["Query["].Concat(read[".Text("]).Intersect(flags, StringComparer.Ordinal));
    }

    [GeneratedRegex("""(?<way>\.Flag\(|\.Text\(|[Qq]uery\[)"(?<name>\w+)""", RegexOptions.ExplicitCapture, matchTimeoutMilliseconds: 5000)]
    private static partial Regex Reading();
}

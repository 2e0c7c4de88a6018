using Kcore.Contracts;
using Kcore.Daemon.Accounts;
using Kcore.Daemon.Api.Access;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Requests;
using Kcore.Daemon.Tests.Catalog;
using Kcore.Daemon.Tests.Vms.Commands;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;
using Microsoft.Extensions.DependencyInjection;

namespace Kcore.Daemon.Tests.Api.Access;

public sealed class RoleTests
{
    /// <summary>The operations of each role, written down independently of <see cref="RouteTable"/>. All others are for admins.</summary>
    private const string Viewing = """
        logIn logOut whoAmI listVms listVmSpecs
        getVm pingVm listDisks listSnapshots listImages listSchedules listBackups listGroups getGroup listNetworks getNetwork
        listAddresses listNics listNodes getNode getCluster getVersion getOpenApi getStatus getDoctor getDigest getUsage getUsageHistory streamEvents
        listEvents getTimeline listPorts listStorages diagnoseVm listTasks listFindings setPassword listLogins deleteLogin
        offerTotp setTotp
        """;

    private const string Operating = """
        createVm setVm deleteVm startVm stopVm restartVm renameVm copyVm moveVm failOverVm attachVmNic detachVmNic openConsole openScreen getVmLog
        attachDisk setDisk detachDisk createSnapshot deleteSnapshot rollBackVm readDisk getUefiVariables getTpm readSnapshotDisk getSnapshotUefiVariables
        getSnapshotTpm moveDisk abandonVm runSchedule restoreBackup followTask cancelTask
        """;

    private const string ViewingAll = "getPlan getMetrics", OperatingAll = "deleteKeptDisk createGroup setGroup deleteGroup trace";

    /// <summary>Requests of the operator of <c>shop-*</c> for the VM <c>bank</c>, or for the host.</summary>
    private const string Forbidden = """
        GET /v1/vms/BANK
        GET /V1/VMS/bank/
        GET /v1/vms/bank@node-a
        GET /v1/vms/bank@shop-1
        GET /v1/disks?vm=shop-1&VM=bank
        GET /v1/snapshots?vm=bank
        GET /v1/events/recent?vm=bank
        GET /v1/usage/history?guest=bank
        GET /v1/backups/nightly/vms/bank
        POST /v1/vms?update=true {'name':' bank '}
        POST /v1/vms {'n\u0061me':'bank'}
        POST /v1/vms {'name':'shop-2','after':'bank'}
        POST /v1/vms {'name':'shop-2','disks':[{'image':' /nowhere/disk0.raw'}]}
        POST /v1/vms {'name':'shop-2','isos':[{'image':'https://images.invalid/a.iso'}]}
        POST /v1/vms {'name':'shop-2','nics':[{'allowSpoofing':true}]}
        POST /v1/vms {'name':'shop-2','hardware':{}}
        POST /v1/vms {'name':'shop-2','devices':[{'id':'10c4:ea60'}]}
        POST /v1/vms/shop-1/copy {'name':'shop-2','settings':{'name':'shop-2','devices':[{'id':'10c4:ea60'}]}}
        PATCH /v1/vms/shop-1 {'after':'bank'}
        PATCH /v1/vms/shop-1 {'allowSpoofing':true}
        POST /v1/vms {'name':'shop-2','nics':[{'vlans':'10'}]}
        PATCH /v1/vms/shop-1 {'vlans':'all'}
        POST /v1/vms/shop-1/nics {'network':'lan','vlans':'10'}
        POST /v1/vms/shop-1/copy {'name':'shop-2','settings':{'name':'shop-2','nics':[{'vlans':'10'}]}}
        PATCH /v1/vms/shop-1 {'isos':[{'image':'/nowhere/a.iso'}]}
        POST /v1/vms/shop-1/nics {'macAddress':'52:54:00:00:00:01'}
        POST /v1/vms/shop-1/rename {'name':'bank-2'}
        POST /v1/vms/shop-1/copy {'name':'bank-2'}
        POST /v1/vms/bank/copy {'name':'shop-2'}
        POST /v1/vms/bank/abandon
        POST /v1/vms/bank/snapshots/first/rollback {}
        POST /v1/vms/shop-1/disks {'from':'bank-data'}
        POST /v1/vms/shop-1/disks {'backupFile':'/nowhere/bank/a.qcow2','sizeBytes':1048576}
        POST /v1/vms/bank/disks/data/move {'storageName':'fast'}
        DELETE /v1/kept-disks/bank-data
        POST /v1/backups/nightly/run {}
        POST /v1/backups/nightly/run {'vms':['shop-1','bank']}
        POST /v1/backups/nightly/restore {'vm':'bank','as':'shop-2'}
        POST /v1/backups/nightly/restore {'vm':'shop-1','as':'bank','replace':true}
        POST /v1/backups/nightly/restore {'vm':'shop-1','disk':'disk0','attachTo':'bank'}
        POST /v1/groups {'name':'shop-all','members':['bank']}
        POST /v1/networks/private {'publish':['2222:bank:22']}
        """;

    private const string Invalid = """
        POST /v1/vms {'name':'shop-2','name':'bank'}
        POST /v1/vms {'name':'shop-2','Name':'bank'}
        GET /v1/vms/shop-1%2F..%2Fbank
        POST /v1/vms/shop-1/copy {'name':'shop-2','snapshot':'../bank'}
        POST /v1/backups/nightly/restore {'vm':'shop-1/../bank'}
        POST /v1/backups/nightly/restore {'vm':'shop-1','disk':'../bank/disk0'}
        """;

    [Fact]
    public async Task Every_route_names_its_role_and_refuses_lower_ones()
    {
        await using VmBench bench = await VmBench.StartAsync();
        TokenClient root = new(bench.Socket), admin = await root.CreateAsync("admin", "admin"), stranger = root with { Token = "wrong" };
        (TokenClient Client, string Allowed)[] roles =
        [
            (await root.CreateAsync("some-viewer", "viewer", "shop-*"), Viewing),
            (await root.CreateAsync("viewer", "viewer"), $"{Viewing} {ViewingAll}"),
            (await root.CreateAsync("some-operator", "operator", "shop-*"), $"{Viewing} {Operating}"),
            (await root.CreateAsync("operator", "operator"), $"{Viewing} {ViewingAll} {Operating} {OperatingAll}"),
            (admin, string.Join(' ', DeclaredRoutes.All.Select(r => r.Id))),
        ];
        ILookup<bool, string> betweenNodes = (
            from endpoint in bench.Services.GetRequiredService<EndpointDataSource>().Endpoints.OfType<RouteEndpoint>()
            from method in endpoint.Metadata.GetMetadata<IHttpMethodMetadata>()?.HttpMethods ?? []
            select $"{method} {endpoint.RoutePattern.RawText}")
            .ToLookup(route => route.Split('/')
                is [_, _, "arrivals" or "copies" or "copying-nodes" or "offered-images" or "code-attempts" or "timeline-nodes"
                    or "trace-nodes" or "usage-of-vms", ..]);
        Assert.Equal(betweenNodes[false].Order(StringComparer.Ordinal), DeclaredRoutes.All.Select(r => $"{r.Method} {r.Path}").Order(StringComparer.Ordinal));
        await AllAsync(admin, 404, betweenNodes[true].Select(route => Filled(route, "1")));

        // No object has this name, and no request has a body, so the permitted requests change nothing.
        foreach (ApiRoute route in DeclaredRoutes.All.OrderBy(r => r.Id == "logOut"))
        {
            string line = route.Line("shop-none");
            await AllAsync(stranger, route.Id == "logIn" ? 400 : 401, [line]);
            foreach ((TokenClient client, string allowed) in roles)
            {
                RawAnswer answer = await client.SendAsync(line);
                bool isRight = allowed.Split(' ', '\n').Contains(route.Id) ? answer.Status is not (401 or 403 or 500) : answer.Status == 403;
                Assert.True(isRight, $"{client.Token}: {line}: {answer}");
            }
        }
    }

    [Trait("Category", "long")]
    [Fact]
    public async Task An_operator_reaches_no_other_VM_and_a_viewer_no_secret()
    {
        await using VmBench bench = await VmBench.StartAsync();
        TokenClient root = new(bench.Socket), shop = await root.CreateAsync("shop", "operator", "Shop-*"), viewer = await root.CreateAsync("look", "viewer");
        await bench.RunAsync($"pull image {bench.Image}");
        await bench.CreateAsync("bank", "--stopped");
        await bench.RunAsync("snapshot vm bank");
        await AllAsync(shop, 200,
        [
            "POST /v1/vms {'name':'shop-1','disks':[{'image':'guest.raw'}],'nics':[{'network':'private'}],'desiredState':'stopped','cpu':1,"
                + "'memoryBytes':'160M','storageSizeBytes':'16M','firmware':'bios','userData':'#cloud-config\\nfqdn: secret'}",
            "POST /v1/vms/shop-1@node-a/snapshots {}",
        ]);
        await AllAsync(root, 200, ["PATCH /v1/vms/bank {'password':'opens the bank'}"]);
        string task = (string)(await root.SendAsync("GET /v1/tasks")).Json["tasks"]![0]!["id"]!;

        await AllAsync(shop, 403, [.. Forbidden.Split('\n'), $"GET /v1/tasks/{task}", $"DELETE /v1/tasks/{task}"]);
        await AllAsync(shop, 400, Invalid.Split('\n'));
        await Until.SeenAsync("events name the operator", async () =>
            (await shop.SendAsync("GET /v1/events")).Text is var text && text.Contains("\"user\":\"shop\"", StringComparison.Ordinal) ? null : text);
        foreach (string list in (string[])
            ["vms", "vm-specs", "nics", "disks", "disks?local=true", "snapshots", "tasks", "events", "events/recent?all=true"])
        {
            string text = (await shop.SendAsync($"GET /v1/{list}")).Text;
            Assert.Contains("shop-1", text, StringComparison.Ordinal);
            Assert.DoesNotContain("bank", text, StringComparison.Ordinal);
        }

        foreach ((string vm, string secret) in ((string, string)[])[("shop-1", "userData"), ("bank", "passwordHash")])
        {
            Assert.NotNull((await root.SendAsync($"GET /v1/vms/{vm}")).Json["spec"]![secret]);
            Assert.Null((await viewer.SendAsync($"GET /v1/vms/{vm}")).Json["spec"]![secret]);
            Assert.Contains(secret, (await root.SendAsync("GET /v1/vm-specs")).Text, StringComparison.Ordinal);
            Assert.DoesNotContain(secret, (await viewer.SendAsync("GET /v1/vm-specs")).Text, StringComparison.Ordinal);
        }
    }

    [Fact]
    public async Task A_team_sees_and_gets_nothing_of_another_one()
    {
        await using VmBench bench = await VmBench.StartAsync();
        TokenClient root = new(bench.Socket), shop = await root.CreateAsync("shop", "operator", "shop-*") with { Accept = "application/json" };
        await bench.CreateAsync("bank");
        await bench.CreateAsync("Shop-1", "--stopped");
        await bench.CreateAsync("shop", "--stopped");
        await bench.RunAsync("create token bank-ci --role viewer --expires 1h");
        await bench.RunAsync("create group all --member bank --member shop-*");
        await bench.RunAsync("attach disk shop --name 1-data --size 16M");
        await bench.RunAsync("detach disk shop 1-data");

        foreach (ApiRoute route in DeclaredRoutes.All.Where(r => r is { Method: "GET", Audience: Audience.Viewer, NamesVm: false } && r.Id != "getOpenApi"))
        {
            string name = route.Id switch { "getGroup" => "all", "getNode" => "node-a", _ => VmBench.Network };
            string text = (await shop.SendAsync(route.Line(name) + (route.Id == "listAddresses" ? $"?network={name}" : ""))).Text;
            Assert.False(text.Contains("bank", StringComparison.Ordinal) || text.Contains("1-data", StringComparison.Ordinal), $"{route.Id}: {text}");
        }

        Assert.Equal("Shop-1", (string?)(await shop.SendAsync("GET /v1/groups/all")).Json["members"]!.AsArray().Single()!["name"]);
        Assert.DoesNotContain("guest.raw", (await shop.SendAsync("GET /v1/images")).Text, StringComparison.Ordinal);
        await AllAsync(shop, 400, ["POST /v1/vms {'name':'shop-2','disks':[{'image':'guest.raw'}],'nics':[{'network':'private'}]}"]);
        await AllAsync(shop, 403, ["POST /v1/vms/Shop-1/disks {'from':'shop-1-data'}", "DELETE /v1/kept-disks/shop-1-data"]);
    }

    [Fact]
    public async Task A_team_sees_less_of_groups_and_of_the_timeline_but_nothing_false()
    {
        await using VmBench bench = await VmBench.StartAsync();
        TokenClient root = new(bench.Socket), shop = await root.CreateAsync("shop", "operator", "shop-*");
        await bench.CreateAsync("shop-db", "--stopped");
        await bench.CreateAsync("web", "--stopped");
        await bench.RunAsync("create group web --member web");
        await bench.RunAsync("create group db --member shop-db --allow web:5432");
        await bench.RunAsync("create group bank --member shop-db --allow vault:22");
        await bench.RunAsync("set vm web --description later");

        Assert.Equal("web:5432", (string?)(await shop.SendAsync("GET /v1/groups/db")).Json["rules"]![0]!["rule"]);
        Assert.Equal("(hidden):22", (string?)(await shop.SendAsync("GET /v1/groups/bank")).Json["spec"]!["allow"]![0]);
        Assert.DoesNotContain("vault", (await shop.SendAsync("GET /v1/vms/shop-db")).Text, StringComparison.Ordinal);
        Assert.Equal(1, (int?)(await shop.SendAsync("GET /v1/groups/web")).Json["hiddenNics"]);
        foreach (string list in (string[])["timeline?limit=1", "events/recent?limit=1", "events/recent?limit=1&all=true"])
        {
            await Until.SeenAsync(list, async () =>
                (await shop.SendAsync($"GET /v1/{list}")).Text is var text && text.Contains("shop-db", StringComparison.Ordinal)
                    ? null : text);
        }
    }

    [Fact]
    public void An_operator_gets_the_lines_and_commands_for_its_VMs_of_a_dead_node()
    {
        var shop = new Account("shop", Role.Operator, ["shop-*"], null, "", []);
        var sight = new Sight(shop, TestFacts.Snapshot([TestFacts.Node(TestFacts.A), TestFacts.Vm(TestFacts.A, TestFacts.VmFact(1, "bank"))]).View);
        var findings = System.Text.Json.Nodes.JsonNode.Parse("""
            [{"details":["VMs bank, shop-1 are down","Also: VM bank is not protected","Also: VM shop-2 is not protected"],
              "consequences":["VM bank is not protected","VM shop-2 is not protected"],
              "vms":[{"name":"bank","text":"VM bank is down"},{"name":"shop-1","text":"VM shop-1 is down","action":{"command":"kctl top"}}]}]
            """);

        System.Text.Json.Nodes.JsonNode shown = Shown.Findings(sight, findings!)![0]!;

        Assert.Equal("""["VM shop-1 is down: kctl top","Also: VM shop-2 is not protected"]""", shown["details"]!.ToJsonString());
        Assert.Equal("""["VM shop-2 is not protected"]""", shown["consequences"]!.ToJsonString());
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void The_restore_of_an_operator_carries_spoofing_to_no_other_network(bool changesNetworks)
    {
        var request = new CreateVmRequest { Name = "shop-1", Nics = [new VmNicRequest { Network = "private", AllowSpoofing = true }] };

        Assert.Equal(changesNetworks, Record.Exception(() => AccessRules.CheckJob("shop", request, changesNetworks)) is RefusedException);
    }

    [Fact]
    public void A_viewer_sees_no_credentials_in_URLs()
    {
        var viewer = new Account("look", Role.Viewer, null, null, "", []);
        var sight = new Sight(viewer, TestFacts.Snapshot([]).View);
        var pulled = System.Text.Json.Nodes.JsonNode.Parse("""{"message":"from https://me:secret@images.invalid/a.raw?key=secret today"}""");

        Assert.Equal("from https://images.invalid/a.raw today", (string?)Shown.Event(sight, pulled!)!["message"]);
    }

    [Theory]
    [InlineData("GET", Routes.Networks, false)]
    [InlineData("POST", Routes.Vms, false)]
    [InlineData("POST", Routes.Networks, true)]
    [InlineData("POST", Routes.Groups, true)]
    [InlineData("POST", Routes.Backups, true)]
    public void The_restore_of_an_operator_changes_only_VMs(string method, string path, bool isRefused)
    {
        var context = new DefaultHttpContext { Request = { Method = method, Path = path } };

        Assert.Equal(isRefused, Record.Exception(() => AccessRules.CheckJob("shop", ["shop-1"], context.Request)) is RefusedException);
    }

    [Theory]
    [InlineData("GET", Routes.Vms, "db", true)]
    [InlineData("POST", Routes.Disks, "db", true)]
    [InlineData("POST", Routes.Disks, "shop-1", false)]
    public void The_job_of_an_operator_uses_only_the_VMs_of_its_request(string method, string route, string vm, bool isRefused)
    {
        var context = new DefaultHttpContext { Request = { Method = method, Path = $"{route}/{vm}", RouteValues = { ["name"] = vm } } };

        Assert.Equal(isRefused, Record.Exception(() => AccessRules.CheckJob("shop", ["shop-1"], context.Request)) is RefusedException);
    }

    private static string Filled(string route, string name) => string.Join('/', route.Split('/').Select(part => part.StartsWith('{') ? name : part));

    private static async Task AllAsync(TokenClient client, int status, IEnumerable<string> lines)
    {
        foreach (string line in lines)
        {
            RawAnswer answer = await client.SendAsync(line);
            Assert.True(answer.Status == status, $"{line}: {answer}");
        }
    }
}

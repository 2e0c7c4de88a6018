using Kcore.Daemon.Accounts;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Vms;

namespace Kcore.SystemTests.Vms;

public sealed class ForwardedRoleTests(VmNodes nodes, ITestOutputHelper output) : VmTest(nodes, output)
{
    [Fact]
    public async Task Roles_also_hold_for_a_VM_on_another_node()
    {
        await ReadyAsync();
        await TestVm.CreateAsync(Nodes.B, "shop-1", VmNodes.Network, Nodes.Sector);
        TokenClient root = new(Nodes.A.Socket), viewer = await root.CreateAsync("look", "viewer");
        TokenClient owner = await root.CreateAsync("shop", "operator", "shop-*"), other = await root.CreateAsync("bank", "operator", "bank-*");
        await AnswersAsync(owner, "GET /v1/vms/shop-1", 200);
        Assert.Equal(200, (await owner.SendAsync("PATCH /v1/vms/shop-1 {'password':'opens the shop'}")).Status);
        Assert.NotNull((await owner.SendAsync("GET /v1/vms/shop-1")).Json["spec"]!["passwordHash"]);
        Assert.Null((await viewer.SendAsync("GET /v1/vms/shop-1")).Json["spec"]!["passwordHash"]);

        Assert.Contains("\"created\"", (await owner.SendAsync("POST /v1/vms/shop-1/copy {'name':'shop-2','stopped':true}")).Text, StringComparison.Ordinal);
        string task = $"GET /v1/tasks/{(await owner.SendAsync("GET /v1/tasks")).Json["tasks"]![0]!["id"]}";
        Assert.Equal((200, 403), ((await owner.SendAsync(task)).Status, (await other.SendAsync(task)).Status));
        string events = $"GET /v1/events?targetNode={Nodes.B.Name}";
        await Until.SeenAsync("events name the operator", async () =>
            (await owner.SendAsync(events)).Text is var text && text.Contains("\"user\":\"shop\"", StringComparison.Ordinal) ? null : text);
        Assert.Empty((await other.SendAsync(events)).Text);

        var routes =
            from path in (await root.SendAsync("GET /v1/openapi.json")).Json["paths"]!.AsObject()
            where path.Key.StartsWith("/v1/vms/", StringComparison.Ordinal)
            from method in path.Value!.AsObject()
            let id = (string)method.Value!["operationId"]!
            let role = (string)method.Value!["security"]![0]!["token"]![0]!
            orderby id == "deleteVm"
            select (Id: id, Method: method.Key.ToUpperInvariant(), Path: path.Key, Role: Enum.Parse<Role>(role, ignoreCase: true));
        foreach ((string id, string method, string path, Role role) in routes)
        {
            string line = $"{method} {string.Join('/', path.Split('/').Select(p => p.StartsWith('{') ? "shop-1" : p))}";
            line += id == "deleteVm" ? "?force=true" : id is "stopVm" or "restartVm" ? " {'force':true}" : "";
            Assert.Equal(
                (line, true, role > Role.Viewer, role > Role.Operator),
                (line, await IsDeniedAsync(other, line), await IsDeniedAsync(viewer, line), await IsDeniedAsync(owner, line)));
        }

        TokenClient elsewhere = owner with { SocketPath = Nodes.C.Socket };
        await AnswersAsync(elsewhere, "DELETE /v1/vms/shop-2", 200);
        await AnswersAsync(root, "DELETE /v1/tokens/shop", 200);
        await AnswersAsync(elsewhere, "GET /v1/vms", 401);
    }

    private static async Task<bool> IsDeniedAsync(TokenClient client, string line) => (await client.SendAsync(line)).Status is 401 or 403;

    private static async Task AnswersAsync(TokenClient client, string line, int status) =>
        await Until.SeenAsync(line, async () => await client.SendAsync(line) is var answer && answer.Status == status ? null : answer.ToString());
}

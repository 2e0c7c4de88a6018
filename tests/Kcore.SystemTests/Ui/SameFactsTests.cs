using System.Text.Json.Nodes;
using Kcore.SystemTests.Lab;
using Kcore.SystemTests.Vms;
using Kcore.TestKit;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Vms;

namespace Kcore.SystemTests.Ui;

/// <summary>After each random change, the web UI must show what <c>kctl -o json</c> says.</summary>
public sealed class SameFactsTests(ITestOutputHelper output)
{
    private const int Steps = 10;

    private static readonly string[] Vms = ["shop-db", "payroll"];

    /// <summary>VM stands for one of the VMs, and CAPITALS for its name in capitals. A refusal is a step too.</summary>
    private static readonly string[][] Changes =
    [
        ["set group closed --member CAPITALS"], ["set group closed --remove-member CAPITALS"], ["set group closed --allow VM:22"],
        ["set group closed --allow none"], ["set group closed --lift-allow"], ["set schedule nightly --vm VM"],
        ["backup vm VM --schedule nightly --wait"], ["set network inner --publish 8080:CAPITALS:80"],
        ["delete vm VM", "create vm VM --network inner --image DIR/a.raw --memory 192M --disk 16M --stopped"],
    ];

    [Fact]
    public Task The_pages_of_VMs_groups_networks_and_backups_have_the_facts_of_kctl() => OwnLan.OnAsync(2, output, async lan =>
    {
        Chromium.Require();
        RequiresVms.Hypervisor();
        int seed = TestSeed();
        var random = new Random(seed);
        output.WriteLine($"seed {seed}");
        await PrepareAsync(lan);
        LanNode node = lan.Nodes[0];
        await using Browser page = await WebCluster.EnterAsync(lan);
        for (int step = 0; step < Steps; step++)
        {
            await ChangeAsync(lan, random.GetItems(Changes, 1)[0], random.GetItems(Vms, 1)[0]);
            await CompareAsync(page, words => JsonAsync(node, words));
        }

        await ChangeAsync(lan, ["backup vm VM --schedule nightly --wait", .. Changes[^1]], "shop-db");
        await page.GoAsync("backups");
        await page.SeesAsync("shop-db.", "#schedule-nightly");
        await page.UntilAsync("the earlier VM can be restored", "return all('[aria-label^=\"Restore shop-db.\"]').length > 0");

        await lan.Nodes[1].KillAsync();
        await Until.SeenAsync(Browser.Timeout, "the network lacks a node", async () =>
            (int?)(await JsonAsync(node, "describe network inner"))["readyNodes"] == 1 ? null : "it has both");
        await CompareAsync(page, words => JsonAsync(node, words));

        await CompareAsOperatorAsync(page, node);
    });

    private static int TestSeed() => int.TryParse(Environment.GetEnvironmentVariable("KCORE_UI_SEED"), out int seed) ? seed : 1;

    private static async Task<JsonNode> JsonAsync(LanNode node, string words) =>
        JsonNode.Parse((await node.KctlAsync([.. words.Split(' '), "-o", "json"])).OrThrow().Stdout)!;

    /// <summary>kctl takes a token only over HTTPS, so the test sends its requests by curl.</summary>
    private static async Task CompareAsOperatorAsync(Browser page, LanNode node)
    {
        string link = (string)(await JsonAsync(node, "create user tom --role operator --vms shop-*"))["link"]!;
        page.Run("localStorage.clear()");
        await page.VisitAsync(link);
        await page.FillAsync(("password", WebCluster.Password));
        await page.PressAsync("Set password");
        await page.SeesAsync("tom via", ".sidebar");
        string token = (string)page.Run("return localStorage.getItem('kcore-token')")!;
        await CompareAsync(page, async words =>
        {
            string path = words.Split(' ') switch
            {
                ["get", "schedules"] => "backups",
                ["get", var kinds] => kinds,
                [_, var kind, var name] => $"{kind}s/{name}",
                _ => throw new ArgumentException(words, nameof(words)),
            };
            string[] curl = ["curl", "-fsS", "--unix-socket", node.Socket, "--oauth2-bearer", token, $"http://kcore/v1/{path}"];
            return JsonNode.Parse((await Netns.ExecAsync(node.Namespace, curl)).OrThrow().Stdout)!;
        });
        await page.SeesAsync("Other guests are hidden", "#hidden");
        await page.MissesAsync("payroll");
    }

    private static async Task CompareAsync(Browser page, Func<string, Task<JsonNode>> read)
    {
        foreach (JsonNode vm in ItemsOf(await read("get vms")))
        {
            JsonNode[] groups = ItemsOf((await read($"describe vm {vm["name"]}"))["groups"]);
            await page.GoAsync($"vms/{vm["name"]}/firewall");
            await ShowsIfAsync(page, groups.All(group => group["allow"] is null), "everybody who reaches its networks", "main");
            await ShowsIfAsync(page, groups is [], "in no firewall group", "#reach");
            await page.GoAsync($"vms/{vm["name"]}");
            await ShowsIfAsync(page, ItemsOf(vm["backup"]!["schedules"]) is [], "No schedule backs up this VM", "#last-backup");
            await ShowsIfAsync(page, vm["backup"]!["latest"] is null, "None", "#last-backup b");
        }

        JsonNode closed = await read("describe group closed");
        await page.GoAsync("groups/closed");
        await ShowsIfAsync(page, closed["spec"]!["allow"] is null, "does not limit", "#rules");
        await ShowsIfAsync(page, ItemsOf(closed["ports"]) is not [], "of the hosts leads to", "#rules");
        await page.SeesAsync(
            string.Concat(ItemsOf(closed["patterns"]).Take(1).Select(one => $"{one["member"]} {one["guests"]}")), "#members");
        await Task.WhenAll(ItemsOf(closed["rules"]).Select(rule => page.SeesAsync($"{rule["rule"]}", "#rules")));

        JsonNode inner = await read("describe network inner");
        await page.GoAsync("networks/inner");
        await page.SeesAsync($"inner {inner["state"]} Private, on all nodes · ready on {inner["readyNodes"]} of 2", ".page-head");
        await ShowsIfAsync(page, ItemsOf(inner["published"]) is [], "No port is forwarded", "#ports");
        await page.MissesAsync("Matches no guest", "#ports");

        JsonNode[] series = ItemsOf(ItemsOf(await read("get schedules"))[0]["vms"]);
        await page.GoAsync("backups");
        await ShowsIfAsync(page, series.Any(vm => (string?)vm["state"] == "Unscheduled"), "Not in the schedule", "#schedule-nightly");
        await Task.WhenAll(series.Select(vm => page.SeesAsync($"{vm["vm"]}", "#schedule-nightly")));
    }

    private static JsonNode[] ItemsOf(JsonNode? list) => [.. list?.AsArray().OfType<JsonNode>() ?? []];

    private static Task ShowsIfAsync(Browser page, bool isTrue, string text, string within) =>
        isTrue ? page.SeesAsync(text, within) : page.MissesAsync(text, within);

    private async Task PrepareAsync(NodeLan lan)
    {
        foreach (LanNode node in lan.Nodes)
        {
            node.Start(VmNodes.BiosSettings);
        }

        await NodeLan.OneClusterAsync(lan.Nodes, Browser.Timeout);
        await TestNetwork.CreateAsync(lan, lan.Nodes, "inner", "10.97.0");
        BootSector.WriteImage(Path.Combine(lan.Directory, "a.raw"));
        Directory.CreateDirectory(Path.Combine(lan.Directory, "share"));
        foreach (string vm in Vms)
        {
            await ChangeAsync(lan, [Changes[^1][1]], vm);
        }

        await ChangeAsync(
            lan, ["create group closed --member CAPITALS --allow none", "create schedule nightly --to DIR/share --new"], "payroll");
    }

    private async Task ChangeAsync(NodeLan lan, string[] commands, string vm)
    {
        foreach (string command in commands)
        {
            IEnumerable<string> words = command.Split(' ').Select(word => word.Replace("VM", vm, StringComparison.Ordinal)
                .Replace("CAPITALS", vm.ToUpperInvariant(), StringComparison.Ordinal)
                .Replace("DIR", lan.Directory, StringComparison.Ordinal));
            output.WriteLine($"{await lan.Nodes[0].KctlAsync([.. words], Browser.Timeout)}");
        }
    }
}

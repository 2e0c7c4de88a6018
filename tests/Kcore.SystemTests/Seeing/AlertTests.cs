using System.Text.Json.Nodes;
using Kcore.Contracts;
using Kcore.SystemTests.Lab;
using Kcore.SystemTests.Vms;
using Kcore.TestKit;
using Kcore.TestKit.Faults;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Vms;

namespace Kcore.SystemTests.Seeing;

/// <summary>Alerts of real daemons. The tests mostly wait, because a problem must last 20 s.</summary>
public sealed class AlertTests(ITestOutputHelper output)
{
    /// <summary>The node that fails is the sender of the webhook, but not of the mail.</summary>
    [Trait("Category", "slow")]
    [Fact]
    public Task The_power_cut_of_one_of_three_nodes_gives_one_alert_and_one_end() => OwnLan.OnAsync(3, output, async lan =>
    {
        await using var receivers = new AlertReceivers(lan);
        await StartAsync(lan, await receivers.StartAsync());

        // Until all nodes vote, the loss of the first one would also end the quorum, which is a second problem.
        await FaultCourse.VotersAsync(lan, 3);
        LanNode a = lan.Nodes[0], b = lan.Nodes[1], c = lan.Nodes[2];
        await using TestNetwork network = await TestNetwork.CreateAsync(lan, lan.Nodes, "watched", "10.69.0");
        await RunAsync(a, $"create alert hook --to {AlertReceivers.UrlOf("hook")}");
        await RunAsync(c, "create alert mail --to ops@example.org");
        await NodeLan.OneClusterAsync(lan.Nodes, Until.Timeout);

        await lan.PartitionAsync(a);
        await a.KillAsync();
        await receivers.ReceivedAsync("hook", 2);
        await receivers.ReceivedAsync("mail", 2);
        await lan.HealAsync();
        a.Start();
        await receivers.ReceivedAsync("hook", 3);
        await Until.SeenAsync("all problems have ended", async () => await b.KctlAsync("get", "alerts", "-o", "json") is var list
            && list.Read(ApiJson.Default.ImmutableArrayAlertSummary).All(s => s is { Open: 0, Waiting: 0 }) ? null : list.Stdout);

        string dead = $"node {a.Name} is dead";
        string[] titles = ["Kcore: test message", $"Kcore failure: {dead}", $"Kcore solved: {dead}"], mails = await receivers.ReceivedAsync("mail", 3);
        JsonNode[] posts = [.. (await receivers.ReceivedAsync("hook", 3)).Select(post => JsonNode.Parse(post)!)];
        output.WriteLine($"{posts[1]}\n{mails[1]}");
        Assert.Equal(titles, posts.Select(p => (string)p["title"]!));
        Assert.Equal([a.Name, b.Name, a.Name], posts.Select(p => (string)p["sender"]!));
        Assert.Equal((string?)posts[1]["id"], (string?)posts[2]["id"]);
        Assert.Equal(titles, mails.Select(m => m.Split('|')[1]));
        Assert.Matches($@"^ops@example.org\|.*\|Next: kctl describe node {a.Name}\|", mails[1]);
    });

    [Fact]
    public Task The_power_cut_of_a_host_with_a_protected_and_a_plain_VM_gives_one_alert_that_names_both() => ProtectedCluster.RunAsync(output, async c =>
    {
        await using var receivers = new AlertReceivers(c.Lan);
        await receivers.StartAsync();
        await c.CreateAsync("db");
        await TestVm.CreateAsync(c.A, "web", ProtectedCluster.Network, c.Image, "--firmware", "bios");
        await RunAsync(c.C, $"create alert hook --to {AlertReceivers.UrlOf("hook")}");
        await ProtectedCluster.IsAsync(c.A, "web", "Running");
        await NodeLan.OneClusterAsync(c.Lan.Nodes, Until.Timeout);

        await c.PowerOffAsync(c.A, "db", "web");
        await ProtectedCluster.IsAsync(c.B, "db", "Running");
        await ReceivedAsync(posts => posts.Any(p => $"{p["text"]}".Contains($"VM db has restarted on node {c.B.Name}", StringComparison.Ordinal)));
        output.WriteLine((await c.C.KctlAsync("status")).Stdout);
        await c.Lan.HealAsync();
        c.A.Start();
        JsonNode[] posts = await ReceivedAsync(posts => posts.Any(p => (string?)p["type"] == "ProblemSolved"));

        output.WriteLine(string.Join("\n\n", posts.Select(p => p["text"])));
        Assert.Matches("^ProblemFound (ProblemChanged )?ProblemSolved$", string.Join(' ', posts.Select(p => p["type"])));
        Assert.Matches($"^Kcore failure: node {c.A.Name} is dead\nVM web is down\nVM db ", (string)posts[0]["text"]!);

        // A machine without KVM has this problem as well.
        async Task<JsonNode[]> ReceivedAsync(Func<JsonNode[], bool> isComplete)
        {
            for (int count = 1; ; count++)
            {
                IEnumerable<JsonNode> all = (await receivers.ReceivedAsync("hook", count)).Select(post => JsonNode.Parse(post)!);
                if (all.Where(p => (string?)p["finding"]?["check"] is not (null or "kvm")).ToArray() is var found && isComplete(found))
                {
                    return found;
                }
            }
        }
    });

    [Trait("Category", "slow")]
    [Fact]
    public Task A_message_for_a_receiver_that_is_down_outlasts_a_restart_and_delays_no_other() => OwnLan.OnAsync(2, output, async lan =>
    {
        await using var receivers = new AlertReceivers(lan);
        await StartAsync(lan, await receivers.StartAsync());
        LanNode a = lan.Nodes[0], b = lan.Nodes[1];
        string create = $"create alert down --to {AlertReceivers.UrlOf("down")} --plain";
        await RunAsync(a, create);
        await RunAsync(a, $"create alert up --to {AlertReceivers.UrlOf("up")} --heartbeat {AlertReceivers.UrlOf("beat")}");
        await receivers.RefuseAsync("down");
        KctlResult refused = await a.KctlAsync(create.Split(' '));
        Assert.Contains("http://127.0.0.1:8025: the server answers with status 503", refused.Stderr, StringComparison.Ordinal);

        await b.KillAsync();
        await receivers.ReceivedAsync("up", 2);
        Assert.Equal($"Basic {Convert.ToBase64String("me:secret"u8)}", (await receivers.ReceivedAsync("beat", 2))[1]);
        await Until.SeenAsync("the status names the receiver", async () => (await a.KctlAsync("status")).Stdout is var status
            && status.Contains("Alert 'down' cannot be delivered to http://127.0.0.1:8025: ", StringComparison.Ordinal) ? null : status);
        string shown = await RunAsync(a, "get alerts") + (await a.KctlAsync("events", "-o", "json")).Stdout + a.LogTail(1000);
        Assert.DoesNotContain("secret", shown, StringComparison.Ordinal);

        await a.KillAsync();
        receivers.Accept("down");
        a.Start();
        b.Start();
        await NodeLan.OneClusterAsync(lan.Nodes, Until.Timeout);

        Assert.StartsWith($"Kcore failure: node {b.Name} is dead|", (await receivers.ReceivedAsync("down", 2))[1], StringComparison.Ordinal);
        await RunAsync(b, "delete alert down");
        Assert.Equal("up\n", await RunAsync(b, "get alerts -o name"));
    });

    private static async Task StartAsync(NodeLan lan, DaemonSettings settings)
    {
        lan.Nodes[0].Start(settings);
        await NodeLan.OneClusterAsync([lan.Nodes[0]], Until.Timeout);
        foreach (LanNode node in lan.Nodes.Skip(1))
        {
            node.Start(settings);
        }

        await NodeLan.OneClusterAsync(lan.Nodes, Until.Timeout);
    }

    private async Task<string> RunAsync(LanNode node, string command)
    {
        string said = (await node.KctlAsync(command.Split(' '))).OrThrow().Stdout;
        output.WriteLine($"$ kctl {command}\n{said}");
        return said;
    }
}

using Kcore.Contracts;
using Kcore.SystemTests.Ui;
using Kcore.SystemTests.Vms;
using Kcore.TestKit.Processes;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Vms;
using static Kcore.SystemTests.Seeing.TraceBench;

namespace Kcore.SystemTests.Seeing;

/// <summary>The guests are on the first two nodes, and the third one is asked.</summary>
public sealed class TraceTests(ITestOutputHelper output)
{
    private const string Usual = "web db:5432";

    [Fact]
    public Task A_trace_names_each_way_in_which_a_connection_is_broken() => ProtectedCluster.RunAsync(output, async cluster =>
    {
        using TraceBench bench = new(cluster.C, output);
        await bench.RunAsync("set network private --ipv6");
        Guest web = await cluster.Lan.AttachAsync(cluster.A, "private", "web");
        Guest db = await cluster.Lan.AttachAsync(cluster.B, "private", "db");
        bench.Listen(db.Namespace, 5432);
        TraceReport working = await bench.SaysAsync(Usual, Works);
        Assert.Equal(
            ["name", "name", "nic", "arp", "groups", "tunnel", "nic", "arp", "groups", "mtu", "port"],
            working.Steps.Select(step => step.Name));
        await bench.SaysAsync($"{Usual} --ipv6", Works);
        await bench.SaysAsync($"{cluster.C.Name} DB.private.kcore.internal:5432", Works);
        await bench.SaysAsync($"{cluster.C.Name} db:5432 --ipv6", Works);
        await bench.SaysAsync($"{web.Address} {NodeLan.Outside}", Works);

        await InGuestsAsync(bench, db);
        await InGroupsAsync(bench, cluster);
        await BetweenHostsAsync(bench, cluster);
        await InHostsAsync(bench, cluster);
        await InOtherNetworksAsync(bench, cluster);
        await InLanAsync(bench, cluster);
        await InVmsAsync(bench, cluster);

        // Guests need no daemon.
        await cluster.B.KillAsync();
        await bench.SaysAsync(Usual, Works);
        await cluster.Lan.SetCableAsync(cluster.B, isPluggedIn: false);
        await bench.SaysAsync(Usual, $"node {cluster.B.Name} is dead");
        await bench.SaysAsync("db web", $"node {cluster.B.Name} is dead");
        Assert.DoesNotContain(await Link.AllAsync(cluster.A.Namespace), link => link.Name.StartsWith("kprobe", StringComparison.Ordinal));
    });

    private static async Task InGuestsAsync(TraceBench bench, Guest db)
    {
        await bench.SaysAsync("web dbb:5432", "no guest and no node is called 'dbb'");
        await bench.SaysAsync("web 10.92.0.77", "no guest of network private has the address 10.92.0.77");
        await bench.SaysAsync("web db:80", "no program listens on port 80/tcp");
        await bench.SaysAsync("web db:53/udp --ipv6", "no program listens on port 53/udp");
        await WithRuleAsync(
            db.Namespace, "inet", "input", "tcp dport 5432 drop", () => bench.SaysAsync(Usual, "a firewall in the guest drops"));
        await WithRuleAsync(
            db.Namespace, "inet", "input", "tcp dport 5432 reject", () => bench.SaysAsync($"{Usual} -6", "guest db rejects"));

        // Kcore would restore the address of a namespace, so the guest only denies having it.
        await WithRuleAsync(db.Namespace, "arp", "input", $"arp daddr ip {db.Address} drop", async () =>
        {
            await bench.SaysAsync(Usual, "the guest db does not answer ARP");
            await Command.OutputAsync("ip", "-n", db.Namespace, "address", "add", "10.92.0.99/32", "dev", "lo");
            await bench.SaysAsync(Usual, $"the guest db uses 10.92.0.99 instead of {db.Address}");
            await Command.OutputAsync("ip", "-n", db.Namespace, "address", "del", "10.92.0.99/32", "dev", "lo");
        });

        // The answers to the search are not counted as spoofing.
        string counted = (await Netns.ExecAsync(db.Node.Namespace, "nft", "list", "set", "bridge", "kcore", "not_arp")).OrThrow().Stdout;
        Assert.Contains($"\"{db.Nic.Device}\" counter packets 0 ", counted, StringComparison.Ordinal);
    }

    private static async Task InGroupsAsync(TraceBench bench, ProtectedCluster cluster)
    {
        await bench.RunAsync("create group data --member db --allow any:22");
        await LookAtPathAsync(cluster);
        await bench.SaysAsync($"{cluster.A.Name} db:5432", Works);
        await bench.IsRepairedAsync($"{Usual} --ipv6", "no rule of firewall group data allows web to connect to db on port 5432/tcp");
        await bench.RunAsync("create group front --member web --outgoing any:443");
        await bench.IsRepairedAsync(Usual, "no outgoing rule of firewall group front allows web");
        string steps = Text(await bench.TraceAsync(Usual));
        Assert.Contains("the outgoing rule data:5432 of firewall group front allows it", steps, StringComparison.Ordinal);
        await bench.RunAsync("delete group front");
        await bench.RunAsync("delete group data");
    }

    private static async Task LookAtPathAsync(ProtectedCluster cluster)
    {
        await using Browser page = await Browser.OpenAsync(cluster.C.Socket, cluster.Lan.Directory);
        await page.GoAsync("trace");
        await page.FillAsync(("from", "web"), ("to", "db:5432"));
        await page.PressAsync("Send probes");
        await page.SeesAsync("no rule of firewall group data", "#path .on-node.failed");
        await page.SeesAsync("through a VXLAN tunnel", "#path .between");
        Appearance.Desktop.Show(page, "trace-path");
        page.AssertNoErrors();
    }

    private static async Task BetweenHostsAsync(TraceBench bench, ProtectedCluster cluster)
    {
        string lost = $"are lost on the way from node {cluster.A.Name} to node {cluster.B.Name}";
        await cluster.Lan.FaultAsync($"ip saddr {cluster.A.Address} udp dport 4789 drop");
        await bench.SaysAsync(Usual, $"packets {lost}");
        await bench.SaysAsync("db web", $"answers {lost}");
        await cluster.Lan.FaultAsync("udp dport 4789 meta length > 1400 drop");
        await bench.SaysAsync(Usual, "small packets reach db, but packets of 1450 bytes are lost");
        await cluster.Lan.HealAsync();
    }

    private static async Task InHostsAsync(TraceBench bench, ProtectedCluster cluster)
    {
        (string host, string name) = (cluster.B.Namespace, cluster.B.Name);
        await WithRuleAsync(
            host, "inet", "input", "udp dport 4789 drop", () => bench.SaysAsync(Usual, $"the firewall of node {name} blocks UDP 4789"));
        await WithRuleAsync(
            host, "inet", "forward", "tcp dport 5432 drop",
            () => bench.SaysAsync($"{cluster.A.Name} db:5432", "of chain rules in table inet other"));
        bench.Listen(host, 2222);
        await WithRuleAsync(host, "inet", "input", "tcp dport 2222 drop", async () =>
        {
            // For a guest of another host, the advice is a rule that opens the port to nobody else.
            await bench.SaysAsync($"web {name}:2222", "because no outgoing rule names it");
            TraceReport blocked = await bench.SaysAsync(
                $"{cluster.A.Name} {name}:2222", $"the firewall of node {name} blocks port 2222/tcp");
            (await Netns.ExecAsync(host, "sh", "-c", blocked.Verdict.Action!.Command)).OrThrow();
            await bench.SaysAsync($"web {name}:2222", Works);
        });

        string outside = $"10.77.0.254 {cluster.A.Name}:8080";
        await bench.SaysAsync(outside, "is not forwarded to a guest");
        await bench.RunAsync("publish 8080:db:5432 --network private");
        await bench.SaysAsync(outside, $"{Works}: db accepts connections on port 5432/tcp");
        await bench.SaysAsync($"{cluster.A.Name} {cluster.A.Name}:8080", Works);
        await bench.SaysAsync("10.77.0.254 db:5432", "a routed LAN needs public access");
        await bench.RunAsync("set network private --public-access");
        await bench.SaysAsync("10.77.0.254 db:5432", "also needs a route to network private");
        await bench.SaysAsync("web 10.77.0.222:80", "10.77.0.222 does not answer ARP");
        await WithRuleAsync(host, "inet", "input", "tcp sport 2222 drop", () => bench.SaysAsync($"{name} {name}:2222", "drops them"));
        await bench.RunAsync("set cluster --address 10.77.0.50");
        foreach (LanNode node in cluster.Lan.Nodes)
        {
            await bench.SaysAsync($"{node.Name} 10.77.0.50:8080", $"{Works}: db accepts");
        }

        await bench.SaysAsync($"web http://{cluster.C.Address}:8080/", Works);
    }

    private static async Task InOtherNetworksAsync(TraceBench bench, ProtectedCluster cluster)
    {
        await bench.RunAsync("create network closed --type vxlan --gateway-ip 10.93.0.1 --isolated --wait");
        await cluster.Lan.AttachAsync(cluster.A, "closed", "lab");
        await bench.SaysAsync("lab db:5432", "network closed is isolated");
        await bench.RunAsync("set network closed --isolated=false");
        await bench.SaysAsync("lab db:5432", Works);

        await bench.RunAsync($"create network home --gateway-ip 10.94.0.1 --target-node {cluster.B.Name} --wait");
        bench.Listen((await cluster.Lan.AttachAsync(cluster.B, "home", "shop")).Namespace, 8081);
        TraceReport closed = await bench.SaysAsync("web shop:8081", "only through forwarded ports");
        await bench.RunAsync(closed.Verdict.Action!.Command["kctl ".Length..]);
        await bench.SaysAsync($"web {cluster.B.Name}:8081", $"{Works}: shop accepts");
    }

    private static async Task InLanAsync(TraceBench bench, ProtectedCluster cluster)
    {
        await Task.WhenAll(cluster.Lan.Nodes.Select(node => cluster.Lan.AddCardAsync(node, "lan1")));
        await bench.RunAsync("create network site --type bridge --all-nodes --uplink lan1 --gateway-ip 10.77.0.254/24 --wait");
        await AttachAsync(cluster.A, "pc", "10.77.0.81");
        bench.Listen((await AttachAsync(cluster.B, "nas", "10.77.0.82")).Namespace, 445);
        await bench.SaysAsync("pc nas:445", Works);
        await bench.SaysAsync("10.77.0.254 nas:445", Works);
        await bench.SaysAsync($"pc {NodeLan.Outside}", Works);
        await cluster.Lan.FaultAsync("ip daddr 10.77.0.82 drop");
        await bench.SaysAsync("pc nas:445", "a switch or a router drops them");
        await cluster.Lan.FaultAsync("arp daddr ip 10.77.0.82 drop");
        await bench.SaysAsync("pc nas:445", "pc gets no MAC for 10.77.0.82");
        await cluster.Lan.HealAsync();

        async Task<Guest> AttachAsync(LanNode node, string name, string address)
        {
            Guest guest = await cluster.Lan.AttachAsync(node, "site", name);
            await Command.OutputAsync("ip", "-n", guest.Namespace, "address", "add", $"{address}/24", "dev", "eth0");
            await guest.PingAsync("10.77.0.254");
            return guest;
        }
    }

    private static async Task InVmsAsync(TraceBench bench, ProtectedCluster cluster)
    {
        await bench.RunAsync("attach nic spare --network private");
        await bench.SaysAsync("web spare", "has no carrier");
        await TestVm.CreateAsync(cluster.A, "wiki", "private", cluster.Image, "--firmware", "bios");
        await bench.RunAsync("set vm wiki --link down");
        TraceReport down = await bench.SaysAsync("web wiki:80", "the link of the NIC of wiki is set down");
        await bench.RunAsync(down.Verdict.Action!.Command["kctl ".Length..]);
        await bench.SaysAsync("web wiki:80", "the guest wiki does not answer ARP");
        await bench.RunAsync("stop vm wiki --force");
        await bench.SaysAsync("web wiki:80", "the VM wiki is stopped");
    }

    private static async Task WithRuleAsync(string netns, string family, string hook, string rule, Func<Task> check)
    {
        await Netns.NftAsync(netns, $"table {family} other {{ chain rules {{ type filter hook {hook} priority 0; {rule}; }}; }}");
        await check();
        await Netns.NftAsync(netns, $"delete table {family} other");
    }
}
